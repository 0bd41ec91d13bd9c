package sim

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/backup/series"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// The checks here compare the moves that the catalog decides with what operators asked
// for: pauses and limits.

// Keys of the catalog's settings.
const (
	pauseKey   = "pause"
	limitKey   = "limit."
	restoreKey = "restore."
)

// held is what keeps moves from starting, according to the catalog.
type held struct {
	groups    []groupSetting          // that the catalog recorded, in order
	relabeled map[ident.GroupID]since // when the labels of a group changed
	settings  map[string]string
	decided   []wish // what the catalog has set, in order
	paused    since
	safety    since
	moves     int // that may run at a time
	before    int // the same before the last change
	changed   since
	began     map[ident.GroupID]beginning // start of each move
	departed  map[departure]since         // when the catalog last showed each departure
}

// A departure says that a node drains itself with a deadline.
type departure struct {
	node ident.NodeID
	how  catalog.Departure
}

// departs reports whether the planner may have seen such a departure of one of a group's nodes.
func (l *catalogModel) departs(g *catalog.Group, how catalog.Departure, log int64) bool {
	return slices.ContainsFunc(slices.Concat(g.Target, g.Configured()), func(m catalog.Member) bool {
		node, _ := l.machine.Node(m.Node)
		last := l.held.departed[departure{m.Node, how}]
		return node.Departure() == how || last.holds && !last.longer(l.f.onItsWay(), l.f.now, log)
	})
}

// beginning is when a move was decided, and by which entry of the log.
type beginning struct {
	// since is when a condition began, in true time and in that of the log.
	since
	index uint64
}

// since is when something began to hold: in true time, and in that of the log.
type since struct {
	holds    bool
	now, log int64
}

// mark records whether the condition holds.
func (s *since) mark(holds bool, now, log int64) {
	switch {
	case !holds:
		*s = since{}
	case !s.holds:
		*s = since{true, now, log}
	}
}

// longer reports whether the condition has held for so long that whoever proposed the
// current entry must have known it.
func (s *since) longer(than time.Duration, now, log int64) bool {
	return s.holds && now-s.now > int64(than) && log-s.log > int64(than)
}

// holdLag is the same for the safety hold, which begins by what the planner itself proposes.
const holdLag = 2 * time.Second

// onItsWay is how long a proposal of the planner may take to reach the log.
func (f *fleetRun) onItsWay() time.Duration { return f.plan.callTimeout + 2*time.Second }

// settingsDecided checks that operators asked for every changed setting.
func (l *catalogModel) settingsDecided(log int64) {
	f, h := l.f, &l.held
	settings := l.machine.Settings()
	if !maps.Equal(settings, h.settings) {
		f.result.Checked++
		keys := slices.Sorted(maps.Keys(settings))
		for key := range h.settings {
			if _, still := settings[key]; !still {
				keys = append(keys, key)
			}
		}
		slices.Sort(keys)
		for _, key := range slices.Compact(keys) {
			if settings[key] != h.settings[key] {
				l.settingDecided(key, settings[key])
			}
		}
		h.settings = settings
	}
	_, paused := settings[pauseKey]
	h.paused.mark(paused, f.now, log)
	nodes := l.machine.Nodes()
	if h.departed == nil {
		h.departed = make(map[departure]since)
	}
	for i := range nodes {
		h.departed[departure{nodes[i].ID, nodes[i].Departure()}] = since{true, f.now, log}
	}
	percent, err := strconv.Atoi(settings[limitKey+"safety_hold_percent"])
	if err != nil {
		percent = 20
	}
	counted := slices.DeleteFunc(slices.Clone(nodes), func(n catalog.Node) bool { return n.State == placement.Suspect && l.machine.NumHosted(n.ID) == 0 })
	h.safety.mark(tooManyGone(counted, percent), f.now, log)
	moves, _ := strconv.Atoi(settings[limitKey+"moves"])
	if moves == 0 {
		anySize := min(64, max(4, len(nodes)/2))
		moves = anySize + 1024 // small groups move beside them
	}
	if moves != h.moves {
		h.before, h.moves, h.changed = max(h.moves, moves), moves, since{true, f.now, log}
	}
}

func (l *catalogModel) settingDecided(key, value string) {
	f, is := l.f, wish{key: key, value: value}
	switch {
	case strings.HasPrefix(key, restoreKey):
		l.restoreDecided(value)
	case strings.HasPrefix(key, "erase/") && (f.plan.Faults&Erase != 0 || f.plan.caseErases):
	case strings.HasPrefix(key, catalog.UsagePrefix), strings.HasPrefix(key, "index."), key == "ended/wait":
	case strings.HasPrefix(key, "visit."): // the progress of a new consumer
	case key == series.SettingKey && f.backupsOf != nil:
	case key == catalog.DefaultPartnersKey && value != "":
	case strings.HasPrefix(key, catalog.FollowPrefix) && f.plan.follows:
	case key == pauseKey && value == "":
	case key == pauseKey:
		var told struct{ By string }
		if err := json.Unmarshal([]byte(value), &told); err != nil {
			f.violate(Limited, "the catalog has a pause that nobody can read: %q: %v", value, err)
		}
		is.by, is.value = told.By, "pause"
		fallthrough
	default:
		if !slices.Contains(f.balancing.asked, is) {
			f.violate(Limited, "the catalog's setting %s becomes %q, for which nobody asked", key, value)
		}
		if name := strings.TrimPrefix(key, limitKey); key != pauseKey && !slices.ContainsFunc(rules, func(r rule) bool { return r.name == name }) {
			f.violate(Limited, "the catalog has a setting %s, which is no limit", key)
		}
	}
	l.held.decided = append(l.held.decided, is)
}

// mustHaveDecided checks that the catalog had the settings that it acknowledged, at least
// for a moment.
func (f *fleetRun) mustHaveDecided(wished ...wish) {
	h := &f.catalog.held
	for _, w := range wished {
		f.result.Checked++
		if (w.by != "" || h.settings[w.key] != w.value) && !slices.Contains(h.decided, w) && !f.rivals.had(w) {
			f.violate(Kept, "%s was acknowledged to be %q for %q, and the catalog never said so", w.key, w.value, w.by)
		}
	}
}

// tooManyGone tells whether so much of the fleet is gone at once that nothing may move by itself.
func tooManyGone(nodes []catalog.Node, percent int) bool {
	all, gone := make(map[string]int), make(map[string]int)
	total, missing, suspects := 0, 0, 0
	suspect := make(map[string]bool) // zones with one
	for i := range nodes {
		n := &nodes[i]
		switch n.State {
		case placement.Dead:
			if n.Forgotten {
				gone[n.Zone]++
				all[n.Zone]++
				missing++
				total++
			}
		case placement.Suspect:
			suspect[n.Zone] = true
			suspects++
			gone[n.Zone]++
			missing++
			fallthrough
		case placement.Active, placement.Draining:
			all[n.Zone]++
			total++
		}
	}
	if missing > 1 && suspects > 0 && missing*100 > total*percent {
		return true
	}
	for zone, n := range all {
		if len(all) > 1 && n > 1 && gone[zone] == n && suspect[zone] {
			return true
		}
	}
	return false
}

// byOperator reports whether a target only changes the leader, as an operator asked for.
func byOperator(was, g *catalog.Group) bool {
	return slices.Equal(was.Target, g.Target) && (g.Cause == was.Cause || g.Cause.ByOperator)
}

// begun checks a target that the planner has set: it must respect pauses, safety holds and
// limits.
func (l *catalogModel) begun(was, g *catalog.Group, log int64) {
	f, h := l.f, &l.held
	kind := g.Cause.Kind
	if delete(h.began, g.ID); byOperator(was, g) {
		return
	}
	f.result.Checked++
	most := f.onItsWay()
	switch {
	case l.departs(was, catalog.Leaving, log):
		return // no pause, hold or limit applies to a node that leaves for good
	case h.paused.longer(most, f.now, log):
		f.violate(Limited, "group %d gets the target %v (%+v), moves are paused since %.3f s", g.ID, g.Target, g.Cause, float64(h.paused.now)/1e9)
	case h.safety.longer(holdLag, f.now, log) && holdable(g) && !l.forgot(was) && !l.departs(was, catalog.Stopping, log):
		f.violate(Limited, "group %d gets the target %v (%+v), too many nodes are gone since %.3f s", g.ID, g.Target, g.Cause, float64(h.safety.now)/1e9)
	}
	if kind == placement.Lead {
		return
	}
	if h.began == nil {
		h.began = make(map[ident.GroupID]beginning)
	}
	h.began[g.ID] = beginning{since{true, f.now, log}, l.machine.Index()}
	if was.Settled != was.Epoch && was.Cause.Kind != placement.Lead {
		return // it was moving already
	}
	allowed := h.moves
	if !h.changed.longer(most, f.now, log) {
		allowed = max(h.before, h.moves)
	}
	moving := 0
	for _, other := range l.machine.AllGroups() {
		// An earlier planner may have decided something in between. A group does not count
		// while the planner does not hear most of its voters.
		if b, ok := h.began[other.ID]; ok && other.Settled != other.Epoch && (b.index == l.machine.Index() || b.longer(most, f.now, log)) && f.plannerHears(other, most) {
			moving++
		}
	}
	f.result.Counts["moves"]++
	if moving >= allowed {
		f.result.Counts["moves at the limit"]++
	}
	if moving > allowed {
		f.violate(Limited, "group %d gets the target %v (%+v), %d groups move and %d may", g.ID, g.Target, g.Cause, moving, allowed)
	}
}

// plannerHears reports whether the current planner must have heard most of a group's
// voters.
func (f *fleetRun) plannerHears(g *catalog.Group, lately time.Duration) bool {
	c := f.groupOf(f.catalog.id)
	n := c.leader()
	if n == nil || f.now-c.ledSince <= int64(lately) {
		return false
	}
	m, heard := f.machineOf(n), 0
	if m.gossip == nil {
		return false
	}
	for _, voter := range g.Configured() {
		s := m.gossip.seen[voter.Node]
		if voter.Node == n.id || s != nil && s.member.Alive && n.process.Now().Sub(s.member.Since) > lately {
			heard++
		}
	}
	return 2*heard > len(g.Configured())
}

// forgot reports whether an operator has forgotten a node of the group, which asks for its
// replacement.
func (l *catalogModel) forgot(g *catalog.Group) bool {
	return slices.ContainsFunc(g.Target, func(m catalog.Member) bool {
		n, _ := l.machine.Node(m.Node)
		return n.Forgotten
	})
}

// holdable tells whether the safety hold stops a target: neither what an operator asked
// for, nor a move taken back, nor the replacement of data that is damaged.
func holdable(g *catalog.Group) bool {
	return g.Cause.Kind != placement.Drain && g.Cause.Kind != placement.Resize && !g.Back && g.Cause.Kind != placement.Damaged
}
