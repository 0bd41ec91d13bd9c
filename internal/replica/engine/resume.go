package engine

import (
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/replica/engine/routes"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// leaveOnDisk begins the members that have nothing to do as unloaded ones. It returns the records of the others. There may be a million of
// them, and the node answers nobody before that. So it allocates little: fresh memory costs a new process more than the work. The catalog's record usually
// comes first. Its member starts at once, so that its state is read meanwhile. It removes from logs those that have a record.
func (h *Lifecycle) leaveOnDisk(logs map[wal.Member]bool) (others []store.MemberRecord, err error) {
	var newest ident.GroupID
	w := resumer{host: h, types: make(map[string]restingType), configs: make(map[string]knownConfig)}
	h.members.Listing(true, 0)
	for page, err := range h.store.MemberPages() {
		for i := 0; i < len(page) && err == nil; i++ {
			r := &page[i]
			hasLog := logs[durable.LogKey(r.Key)]
			delete(logs, durable.LogKey(r.Key))
			if !r.Key.Group.IsCatalog() {
				newest = max(newest, r.Key.Group)
			}
			if r.Key.Group == ident.Catalog {
				err = h.resume(r, 0)
			} else if !w.leave(r, hasLog) {
				others = append(others, r.Clone())
			}
		}
		if err != nil {
			return nil, err
		}
	}
	h.members.Listing(false, w.latest-int64(liveness.ClockTolerance))
	h.tellWitness(newest)
	return others, nil
}

// A start may load tens of thousands of members, which know no leader. If all of them asked for one at once, the fleet would serve nobody for a minute.
// So beyond the first startsAtOnce, one begins to tick in each startInterval. A call, a message, an effect or a timer lets a member begin at once.
const (
	startsAtOnce  = 2048
	startInterval = time.Millisecond
)

// turnOf returns the monotonic time at which the i-th member of a start begins to tick, 0 for now.
func (h *Lifecycle) turnOf(i int) int64 {
	if i < h.startsAtOnce {
		return 0
	}
	return h.exec.Monotonic() + int64(i-h.startsAtOnce+1)*int64(h.startInterval)
}

// takeTurn lets a member begin now. The caller touches it.
func (m *member) takeTurn() { m.turnAt = min(m.turnAt, 1) }

// awaitsTurn reports whether a member that has a turn still waits for it.
func (m *member) awaitsTurn() bool {
	idle := m.applier.UnloadAfter() > 0 && !m.applier.Leadership.HasEffects() && (!m.applier.HasDue() || m.nap() > 0)
	if idle && m.loop.now() < m.turnAt && m.core.Role() == consensus.Follower && m.core.Leader() == 0 {
		return true
	}
	m.turnAt = 0
	m.publish()
	return false
}

// A resumer keeps what most groups share with others.
type resumer struct {
	host    *Lifecycle
	types   map[string]restingType
	configs map[string]knownConfig
	latest  int64 // time of any group: the clocks may have been set back

	stays  residency.Unloaded // this and common are used again for each member
	common residency.Common
}

type restingType struct {
	mayRest     bool
	removeAfter time.Duration
}

type knownConfig struct {
	nodes  string
	others []ident.NodeID
}

// leave lists a member that has nothing to do as unloaded, or else returns false. The member knows no leader, so the next call makes the
// group elect one.
func (w *resumer) leave(stored *store.MemberRecord, hasLog bool) bool {
	h, s := w.host, &stored.Snapshot
	if s.Index == 0 {
		return false
	}
	r, err := durable.ReadSummary(stored.Record)
	if err != nil || r.Group != stored.Key.Group || r.Member != stored.Key.Member {
		return false // Resume says what is wrong
	}
	if _, aside := h.config.Deaths.Aside(r.Group); aside || r.Fenced != 0 || r.Differs != nil || r.Group.IsCatalog() {
		return false
	}
	typ, known := w.types[r.Type]
	if !known {
		if t := h.types[r.Type]; t != nil && h.hooks[r.Type] == nil {
			typ = restingType{true, program.RemoveAfter(t.NewMachine())}
		}
		w.types[r.Type] = typ
	}
	mark := durable.NewerMark(durable.IdleMark{Index: r.Idle, Due: r.Due}, s)
	if !typ.mayRest || typ.removeAfter != 0 && mark.Due.Time == 0 { // the build that wrote the mark had no RemoveAfter
		return false
	}
	logged, ok := wal.Recovered{}, hasLog
	if ok {
		logged, ok = h.wal.Load(durable.LogKey(stored.Key))
	}
	if !ok {
		logged.State.Term, logged.Last = s.VoteTerm, s.Index
	}
	tail, short := residency.TailOf(mark.Index, logged.Last)
	idleToTheEnd := logged.Last == mark.Index || short && logged.State.Idle
	if !idleToTheEnd || mark.Index < s.Index || logged.Base > s.Index { // as after a rollback of node.db
		return false
	}
	if logged.Last > s.Index && logged.State.Commit < logged.Last {
		return false // reload would apply them. Release 2 also recorded members as idle whose last entries were not committed
	}
	config, known := w.configs[string(s.Config)]
	if !known {
		decoded, err := consensus.DecodeConfiguration(s.Config)
		if err != nil {
			return false
		}
		config = knownConfig{residency.NodesOf(&decoded), routes.Others(&decoded, h.node)}
		w.configs[string(s.Config)] = config
	}
	h.health.peers.Count(config.others, nil, h.exec.Monotonic)
	w.latest = max(w.latest, mark.Due.Time)
	numbers := residency.Numbers{
		Index: logged.Last, ConfigIndex: s.ConfigIndex, Size: s.Size, Due: applier.DueAfterStart(mark.Due, typ.removeAfter), Timers: residency.CountTimers(int64(mark.Due.Timers)),
		Tail: tail,
	}
	w.common = residency.Common{Type: r.Type, Member: r.Member, Term: logged.State.Term, Unlogged: !ok}
	w.stays = residency.Unloaded{Numbers: numbers, Name: r.Name, Nodes: config.nodes, Common: &w.common}
	h.members.AddUnloaded(r.Group, &w.stays)
	return true
}
