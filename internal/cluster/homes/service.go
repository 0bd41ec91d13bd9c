package homes

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/events"
	"github.com/raftfleet/raftfleet/internal/cluster/planner"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

const (
	// parallelReports is to how many judges a node reports at a time.
	parallelReports = 32
	// sweepRounds is after how many rounds a node looks for homes to remove, even if no rule has changed.
	sweepRounds = 60
	// If more than maxEvents homes change in a round, they share one event, so that they push no others out of the log.
	maxEvents = 10
)

// A Service does the work of one node. Its exported fields are required. It starts by itself when it is needed, and ends with Exec.
type Service struct {
	*Policy
	ID     ident.NodeID
	Limits planner.Limits // where the catalog's settings have none
	Log    *slog.Logger
	Exec   *scheduler.Scope
	Client *rpc.Client
	Router *router.Router
	Events *events.Log

	started atomic.Bool
	tally   tally

	mu       sync.Mutex
	evidence map[ident.GroupID]*evidence

	// Only run uses these.
	swept      catalog.FollowRules // those of the last sweep
	untilSweep int                 // rounds
}

// A Report has the calls that have entered the fleet at one node in a round, for the groups of one judge.
type Report struct {
	Zone   string
	Counts []Count
}

// Count is the number of calls of a group.
type Count struct {
	_msgpack struct{} `msgpack:",as_array"` //lint:ignore U1000 package msgpack reads the tag
	Group    ident.GroupID
	Calls    uint32
}

// Count counts a call that a group's leader has answered, if the group follows its callers. typeName may be empty.
func (s *Service) Count(name, typeName string) {
	if s.mayFollow(name, typeName) {
		s.start()
		s.tally.add(name)
	}
}

// Receive takes the report of a node, which may be this one.
func (s *Service) Receive(_ context.Context, r Report) error {
	s.start()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.evidence == nil {
		s.evidence = make(map[ident.GroupID]*evidence)
	}
	for _, count := range r.Counts {
		e := s.evidence[count.Group]
		if e == nil && len(s.evidence) < maxGroups {
			e = new(evidence)
			s.evidence[count.Group] = e
		}
		if e != nil {
			e.add(r.Zone, count.Calls)
		}
	}
	return nil
}

// Notice takes a change of the catalog. Groups that no longer follow their callers must lose their homes, even if nobody calls them.
func (s *Service) Notice(c *catalog.Machine) {
	if !s.started.Load() && c.HasHomes() {
		s.start()
	}
}

func (s *Service) start() {
	if !s.started.Load() && s.started.CompareAndSwap(false, true) {
		s.Exec.Background(s.run)
	}
}

func (s *Service) run(ctx context.Context) {
	for next := s.Exec.Now().Add(Round); s.Exec.Sleep(ctx, min(max(next.Sub(s.Exec.Now()), Round/2), Round)); {
		next = s.Exec.Now().Add(Round) // a judge that does not answer must not stretch the rounds
		calls := s.tally.take()
		if c := s.Catalog.CurrentView(); c != nil && s.Router.Versions.FleetHas(feature.Homes) {
			nodes := nodesOf(c)
			s.report(ctx, c, nodes, calls)
			if whole := s.Catalog.Current(); whole != nil {
				s.decide(ctx, whole, nodes)
				s.sweep(ctx, whole, nodes)
			}
		}
	}
}

// nodes are those of the catalog in one round.
type nodes struct {
	zones  map[ident.NodeID]string
	active []ident.NodeID // sorted
}

func nodesOf(c catalog.View) nodes {
	all := nodes{zones: make(map[ident.NodeID]string)}
	for _, n := range c.Nodes() {
		all.zones[n.ID] = n.Zone
		if n.State == placement.Active && !n.Subscribes { // a judge needs the records of all groups
			all.active = append(all.active, n.ID)
		}
	}
	slices.Sort(all.active)
	return all
}

func (all nodes) zone(id ident.NodeID) string { return all.zones[id] }

// judge returns the node that decides the home of a group, 0 if there is none. All nodes must choose the same one, so that it sees the calls of all
// zones. So the choice does not depend on which nodes are reachable. Nor does it depend on where the group is, because each move would lose the evidence.
func (all nodes) judge(g *catalog.Group) ident.NodeID {
	if len(all.active) == 0 {
		return 0
	}
	return all.active[uint64(g.ID)%uint64(len(all.active))]
}

// isCooling reports whether a group has moved so recently that it needs stronger evidence. A new group has not moved yet, and it does not count if
// the balancer has moved it within a zone.
func (all nodes) isCooling(g *catalog.Group, now time.Time, cooldown time.Duration) bool {
	withinZone := !g.Cause.ByOperator && g.Cause.From != 0 && all.zone(g.Cause.From) == all.zone(g.Cause.To)
	return g.Epoch > 1 && !withinZone && now.Sub(time.Unix(0, g.Since)) < cooldown
}

// report sends the counts of a round to the judges. One that is lost is not repeated.
func (s *Service) report(ctx context.Context, c catalog.View, all nodes, calls map[string]uint32) {
	zone := all.zone(s.ID)
	if zone == "" {
		return
	}
	counts := make(map[ident.NodeID][]Count)
	for _, name := range slices.Sorted(maps.Keys(calls)) { // sorted for the simulator
		g, ok := c.Group(name)
		if route, known := s.Router.Known(name); !ok && known { // the judge looks at its labels
			g, ok = &catalog.Group{ID: route.Group, Spec: &catalog.Spec{Type: route.Type}}, true
		}
		if ok && g.Labels.PreferLeader == "" && s.Follows(name, g.Type) {
			judge := all.judge(g)
			counts[judge] = append(counts[judge], Count{Group: g.ID, Calls: calls[name]})
		}
	}
	delete(counts, 0)
	judges := slices.Sorted(maps.Keys(counts))
	_ = s.Exec.Each(len(judges), parallelReports, func(i int) error {
		if _, err := s.Client.Ask(ctx, judges[i], rpc.EncodeRequest(rpc.OpCallers, Report{zone, counts[judges[i]]})); err != nil {
			s.Log.Debug("the calls of a round were not reported", "to", judges[i], "error", err)
		}
		return nil
	})
}

// decide ends the round for the groups that this node judges. If the catalog does not take a new home, the next round proposes it again.
func (s *Service) decide(ctx context.Context, c *catalog.Machine, all nodes) {
	homes := s.newHomes(c, all)
	if !s.propose(ctx, c, homes) {
		return
	}
	if len(homes) > maxEvents {
		s.Events.Add(view.Event{Kind: "home_changed", Detail: fmt.Sprintf("%d groups follow their callers to other zones", len(homes))})
		return
	}
	for _, h := range homes {
		if g, ok := c.GroupByID(h.Group); ok {
			s.Events.Add(view.Event{Kind: "home_changed", Group: g.Name, Detail: "most of its calls come from zone " + h.Zone})
		}
	}
}

func (s *Service) newHomes(c *catalog.Machine, all nodes) (homes []catalog.Home) {
	limits, _ := planner.FromSettings(c.Settings(), s.Limits)
	now := s.Router.Clock.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	crowded := len(s.evidence) > maxGroups/2
	for _, id := range slices.Sorted(maps.Keys(s.evidence)) {
		g, ok := c.GroupByID(id)
		e := s.evidence[id]
		if !ok || all.judge(g) != s.ID || !s.Follows(g.Name, g.Type) || e.isStale(crowded) {
			delete(s.evidence, id)
			continue
		}
		cooldown := all.isCooling(g, now, limits.Cooldown)
		zone := e.judge(situation{home: g.Home, leader: all.zone(g.Preferred), cooldown: cooldown})
		if zone != "" && g.Labels.PreferLeader == "" && !(cooldown && g.Cause.ByOperator) {
			homes = append(homes, catalog.Home{Group: id, Was: g.Home, Zone: zone})
		}
	}
	if len(s.evidence) == 0 {
		s.evidence = nil // a map never shrinks
	}
	return homes
}

// sweep removes the homes of the groups that this node judges, if a rule or a deploy has ended their following.
func (s *Service) sweep(ctx context.Context, c *catalog.Machine, all nodes) {
	rules := c.FollowRules()
	if s.untilSweep--; s.untilSweep > 0 && slices.Equal(rules, s.swept) || !c.HasHomes() {
		return
	}
	var homes []catalog.Home
	for g := range c.EachGroup() {
		if g.Home != "" && !s.Follows(g.Name, g.Type) && all.judge(g) == s.ID {
			homes = append(homes, catalog.Home{Group: g.ID, Was: g.Home})
		}
	}
	s.swept, s.untilSweep = rules, sweepRounds
	if !s.propose(ctx, c, homes) {
		s.untilSweep = 0
	}
}

// propose reports whether the catalog has taken all the homes.
func (s *Service) propose(ctx context.Context, c *catalog.Machine, homes []catalog.Home) bool {
	for batch := range slices.Chunk(homes, catalog.MaxChanges) {
		if _, err := s.Router.ProposeTo(ctx, c.ID(), &catalog.SetHomes{Homes: batch}); err != nil {
			s.Log.Debug("homes of groups are not recorded yet", "groups", len(batch), "error", err)
			return false
		}
	}
	return true
}
