package engine

import (
	"errors"
	"fmt"
	"slices"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/damage"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// A Spec with its Peers describes a member for Start.
type (
	Spec = durable.Spec
	Peer = durable.Peer
)

// Resume starts every member that the store knows, and removes all others from the log. A member that cannot start is
// shown as failed. Members that have nothing to do stay on disk until they are needed.
func (h *Lifecycle) Resume() error {
	if err := h.disk.Rows.Resume(); err != nil {
		return err
	}
	logs := newLogList(h.wal.Members())
	records, err := h.leaveOnDisk(logs)
	if err != nil {
		return err
	}
	for i := range records {
		if err := h.resume(&records[i], h.turnOf(i)); err != nil {
			return err
		}
	}
	for _, d := range h.directory.Deaths() {
		h.log.Error("a call of the program has killed an earlier process of this node", "group", d.Name, "call", d.Call.String(), "cause", d.Cause, "set_aside", d.Aside, "stack", d.Stack)
	}
	h.orphans = logs.orphans()
	if h.Trust() == damage.TrustNone {
		return nil // their records may be written again
	}
	return h.DeleteOrphans()
}

// resume starts the member of a record, unless that is damaged. turnAt is for awaitsTurn.
func (h *Lifecycle) resume(r *store.MemberRecord, turnAt int64) error {
	if r.Err != nil {
		h.log.Error("a member's record is damaged; the member is not started", "group_id", r.Key.Group, "member", r.Key.Member, "error", r.Err)
		return nil
	}
	var member durable.Record
	if err := msgpack.Unmarshal(r.Record, &member); err != nil {
		return fmt.Errorf("group: read the record of member %s of group %s: %w", r.Key.Member, r.Key.Group, err)
	}
	if member.Group != r.Key.Group || member.Member != r.Key.Member {
		return fmt.Errorf("group: the record of member %s of group %s describes another member: the data folder is damaged", r.Key.Member, r.Key.Group)
	}
	return h.start(member, 0, turnAt)
}

// DeleteOrphans deletes the logs for which Resume found no record, unless they have one now. Resume calls it, except
// with damage.TrustNone.
func (h *Lifecycle) DeleteOrphans() error {
	if len(h.orphans) > 0 {
		if err := h.deleteLogs(slices.DeleteFunc(slices.Clone(h.orphans), h.disk.MayHaveRecord), false); err != nil {
			return err
		}
	}
	h.orphans = nil
	return nil
}

// Start records a member durably and runs it. It does nothing if the member runs already, and returns ErrGroupExists if
// another member of the group does.
func (h *Lifecycle) Start(spec Spec) error { return h.startWith(spec, h.TrustIn(&spec)) }

// StartSetBack is Start for a member that may have been deleted here. It stays stopped, so the fleet replaces it.
func (h *Lifecycle) StartSetBack(spec Spec) error { return h.startWith(spec, damage.TrustNone) }

func (h *Lifecycle) startWith(spec Spec, trust damage.Trust) error {
	if hosted, ok := h.directory.Info(spec.Group); ok {
		return sameMember(&spec, hosted.Member)
	}
	if h.types[spec.Type] == nil {
		return fmt.Errorf("group %q: type %q: %w", spec.Name, spec.Type, group.ErrUnknownType)
	}
	h.TellWitness(spec.Group)
	r := durable.Record{Spec: spec}
	if trust == damage.TrustNone && !spec.Group.IsCatalog() {
		r.Differs = new(damage.SetBackMark)
	}
	_, err := h.store.Member(r.Key())
	if errors.Is(err, store.ErrCorrupt) && !spec.Group.IsCatalog() {
		r.Lease = &durable.LongestLease
	}
	if err := h.disk.Save(&r); err != nil {
		return err
	}
	// It may have led the first term already.
	if !errors.Is(err, store.ErrNotFound) || trust != damage.TrustNew && r.FirstLeader() == consensus.MemberID(r.Member) {
		// Usually the group is new, and its followers are waiting for this member.
		if errors.Is(err, store.ErrNotFound) && trust != damage.TrustNone {
			h.health.noteRestart()
			defer h.Campaign(spec.Group)
		}
		return h.start(r, 0, 0)
	}
	return h.start(r, r.FirstLeader(), 0) // it is durable now that the member exists, so another start is not the first one
}

func sameMember(spec *Spec, hosted ident.MemberID) error {
	if spec.Member == hosted {
		return nil
	}
	return fmt.Errorf("group %q: member %s is hosted, not %s: %w", spec.Name, hosted, spec.Member, ErrGroupExists)
}

func (h *loader) newMember(r durable.Record) *member {
	m := &member{host: h.host, loop: h.loopOf(r.Group), spec: r.Spec, fenced: r.Fenced}
	m.disk.Init(&h.disk, &m.spec, &r)
	m.applier.Init(&h.appliers, (*applyEvents)(m), &m.spec, &m.disk, h.types[r.Type], h.hooks[r.Type])
	m.releaseMemory()
	return m
}

// start runs a member that the store knows. If only this member has a problem, it is shown as failed, and start returns
// nil. leader is for load, and turnAt for awaitsTurn.
func (h *Lifecycle) start(r durable.Record, leader consensus.MemberID, turnAt int64) error {
	if h.staysStopped(&r) {
		return h.startStopped(&r.Spec)
	}
	m := h.loader.newMember(r)
	if h.memory.Churns() {
		m.stay.probation = residency.FullProbation
	}
	if r.Fenced == 0 {
		m.turnAt = turnAt
	}
	atomics.Store(&m.info, &Info{Group: r.Group, Name: r.Name, Type: r.Type, Member: r.Member, Fenced: r.Fenced})
	h.mu.Lock()
	if !h.members.Add(r.Group, m) {
		defer h.mu.Unlock()
		return h.notAdded(&r.Spec)
	}
	if r.Group.IsCatalog() {
		h.newestCatalog.Store(max(h.newestCatalog.Load(), uint64(r.Group)))
	}
	for _, before := range h.removed {
		if before.spec.Group == r.Group {
			m.applier.Leadership.Succeed(&before.applier)
		}
	}
	h.mu.Unlock()

	h.maintenance.NoteArrival(r.Group)
	fresh, err := m.load(consensus.Start{Leader: leader}, nil, false)
	if !m.loop.call(func() { m.begin(fresh, err) }) {
		return ErrStopped
	}
	return nil
}

// notAdded returns the result of a start whose member the table has refused.
func (h *Lifecycle) notAdded(spec *Spec) error {
	if hosted, ok := h.directory.Info(spec.Group); ok && !h.closed.Load() {
		return sameMember(spec, hosted.Member)
	}
	return ErrStopped
}

// Destroy stops a member and deletes its data. It is idempotent. If it fails, call it again: the stopped member is shown
// until its record is gone.
func (h *Lifecycle) Destroy(g ident.GroupID) error {
	m, err := h.loader.onMember(g, (*member).stop)
	if errors.Is(err, group.ErrNoMember) {
		return nil
	}
	if err != nil {
		return err
	}
	m.applier.Stop()
	m.applier.Leadership.StopLeading()
	h.troubles.Forget(g)
	h.appliers.LongCut.Forget(g)
	if err := h.maintenance.UnmarkErased(g); err != nil {
		return fmt.Errorf("group %q: delete the member: %w", m.spec.Name, err)
	}
	// The record goes first: after a crash the next start deletes what is left in the log. If the log went first, the
	// member would start again without the votes that it gave.
	if err := m.disk.Destroy(); err != nil {
		return fmt.Errorf("group %q: delete the member: %w", m.spec.Name, err)
	}
	h.config.Deaths.Forget(g)
	h.mu.Lock()
	h.members.Remove(g, m, nil)
	if g.IsCatalog() {
		h.newestCatalog.Store(uint64(h.directory.NewestCatalog(0)))
	}
	h.removed = slices.DeleteFunc(append(h.removed, m), func(m *member) bool { return len(m.applier.Leadership.RunningHooks()) == 0 })
	h.mu.Unlock()
	m.loop.call(func() { m.loop.openBatch().Delete(m.disk.LogKey()) })
	return nil
}

// stop removes the member from its event loop. It cannot start again. Its data stays.
func (m *member) stop() {
	m.failWaiting(m.applier.Ended())
	m.loop.setPace(m, liveness.Destroyed)
	m.applier.Leadership.Resign()
	m.peers.count(m)
	m.host.Health.behind.Set(m.spec.Group, nil, nil)
	info := *m.published()
	info.Role, info.Leader, info.Asleep = consensus.Follower, 0, false
	m.setInfo(&info)
}

// RunningHooks names the hooks and effects that run now, and other calls of the program that have run for long. Close waits for them.
func (h *Lifecycle) RunningHooks() []string {
	var out []string
	for _, r := range h.calls.Running() {
		if r.Kind == watchdog.Hook {
			out = append(out, fmt.Sprintf("%s of group %q", r.Operation, r.Name))
		} else if r.For >= h.config.StuckAfter/2 {
			out = append(out, fmt.Sprintf("%s of group %q", r.Call, r.Name))
		}
	}
	h.mu.RLock()
	defer h.mu.RUnlock()
	for _, m := range slices.Concat(h.removed, h.membersIf(func(m *member) bool { return len(m.applier.Leadership.RunningHooks()) > 0 })) {
		for _, hook := range m.applier.Leadership.RunningHooks() {
			out = append(out, fmt.Sprintf("%s of group %q", hook, m.spec.Name))
		}
	}
	return out
}
