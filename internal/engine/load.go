package engine

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/rsm"
	"github.com/raftfleet/raftfleet/internal/store"
)

// initialMeta is the state from which every member of a group starts.
func (s *Spec) initialMeta() consensus.SnapshotMeta {
	meta := consensus.SnapshotMeta{Index: 1, Term: 1, ConfigIndex: 1}
	for _, p := range s.InitialVoters {
		meta.Config.Voters = append(meta.Config.Voters, consensus.Member{ID: consensus.MemberID(p.Member), Node: uint64(p.Node)})
	}
	slices.SortFunc(meta.Config.Voters, func(a, b consensus.Member) int { return cmp.Compare(a.ID, b.ID) })
	return meta
}

// firstLeader returns the member that leads the group's first term without an election, 0 if there is none.
func (s *Spec) firstLeader() consensus.MemberID {
	voters := s.initialMeta().Config.Voters
	if s.Loaded || !slices.ContainsFunc(voters, func(v consensus.Member) bool { return v.ID == consensus.MemberID(s.Member) }) {
		return 0
	}
	return voters[0].ID
}

// load builds the core from what is on disk, and from what only the caller knows: the first leader, see firstLeader, or what stayed in
// memory since the member was unloaded. The caller applies the log up to start.Applied, if that is not in the snapshot. If unlogged is
// true, the member's log was deleted, see unloadedCommon. fresh says that the disk has neither a snapshot nor a log of the member.
func (m *member) load(start consensus.Start, unlogged bool) (fresh bool, err error) {
	h, spec := m.host, &m.spec
	config, err := h.decodeConfig(spec.Config)
	if err != nil {
		return false, err
	}
	m.typ = h.types[spec.Type]
	if m.typ == nil {
		return false, fmt.Errorf("type %q: %w", spec.Type, group.ErrUnknownType)
	}
	m.hooks = h.hooks[spec.Type]
	if why := m.differs.Load(); why != nil {
		return false, markedError(*why)
	}
	s, found, err := m.newestSnapshot()
	if err != nil {
		return false, err
	}
	if found {
		c, err := consensus.DecodeConfiguration(s.Config)
		if err != nil {
			return false, fmt.Errorf("snapshot at %d: %w", s.Index, err)
		}
		start.Snapshot = consensus.SnapshotMeta{Index: s.Index, Term: s.Term, Config: c, ConfigIndex: s.ConfigIndex}
		start.State = consensus.HardState{Term: s.VoteTerm, Vote: consensus.MemberID(s.Vote), Commit: s.Index}
		start.LastIndex, m.storedUpTo = s.Index, s.Index
		m.savedVote.Store(sharedVotes.of(vote{s.VoteTerm, consensus.MemberID(s.Vote)}))
		m.mark.Store(new(newerMark(m.mark.Load().idleMark, &s)))
	} else if !spec.Loaded { // else it has nothing until it gets a snapshot
		start.Snapshot, start.State, start.LastIndex = spec.initialMeta(), consensus.HardState{Term: 1, Commit: 1}, 1
	}
	logged, ok := h.wal.Load(m.walKey())
	if ok = ok && !unlogged; ok {
		start.State = consensus.HardState{Term: logged.State.Term, Vote: consensus.MemberID(logged.State.Vote), Commit: logged.State.Commit}
		start.LastIndex = logged.Last
		if logged.Base > start.Snapshot.Index {
			return false, fmt.Errorf("the log begins after %d and the newest snapshot is at %d: the entries between are lost: %w", logged.Base, start.Snapshot.Index, store.ErrCorrupt)
		}
	}
	m.noteVote(start.State)
	if err := m.inline.core.Init(m.coreConfig(config), m, start); err != nil {
		return false, err
	}
	m.core = &m.inline.core
	m.applyState.init(m.identity(), config, start.Snapshot, spec.Created)
	m.appliedAt = m.core.AppliedIndex()
	m.unlogged = !ok
	return !ok && !found, m.checkAside()
}

func (m *member) newestSnapshot() (store.Snapshot, bool, error) {
	if o := m.opened; o != nil {
		return o.Snapshot, true, nil
	}
	return m.host.store.SnapshotInfo(m.key())
}

func (m *member) coreConfig(c group.Config) consensus.Config {
	c = c.WithDefaults()
	h := m.host
	ticks := func(d time.Duration) int { return max(1, int((d+h.tick-1)/h.tick)) }
	cc := consensus.Config{
		ID:             consensus.MemberID(m.spec.Member),
		ElectionTicks:  ticks(c.ElectionTimeout),
		HeartbeatTicks: ticks(c.HeartbeatInterval),
		CacheBytes:     uint64(min(256<<10, c.SnapshotLeast)),
		Rand:           h.rand,
		Gone:           h.gone,
	}
	if c.SleepAfter > 0 {
		cc.SleepTicks = ticks(c.SleepAfter)
	}
	if c.LeaseDrift > 0 {
		// Followers count in ticks how long they elect no other leader. The first tick may come right after the
		// heartbeat, and two ticks may have been late when the heartbeat came.
		cc.LeaseNanos = max(1, int64(c.ElectionTimeout-c.LeaseDrift-3*h.tick))
	}
	if h.tune != nil {
		tuned := cc // only this copy is allocated
		h.tune(&tuned)
		return tuned
	}
	return cc
}

// begin puts a loaded member, or one that could not be loaded, on its event loop.
func (m *member) begin(fresh bool, err error) {
	if m.pace() == liveness.Destroyed {
		return
	}
	l := m.loop
	if err != nil {
		m.countPeers()
		m.awaitSuccessor(firstWakePause)
		m.setFailed(err)
		info := *m.info.Load()
		info.Failed, info.Role, info.Leader, info.Asleep = m.failed, consensus.Follower, 0, false // it may have led until it was unloaded
		m.setInfo(&info)
		return
	}
	if m.core.Asleep() {
		l.setPace(m, liveness.Asleep)
	} else {
		l.setPace(m, liveness.Ticking)
	}
	if m.core.LogDiscarded() { // after a crash between the installation of a snapshot and the reset of the log
		l.beginLog(m)
	} else {
		m.compactToSnapshot()
	}
	if !m.applyState.state.Ready() { // else it is loaded again
		m.enqueueTask(applyTask{restore: true})
		if !fresh {
			m.tellRestored()
		}
	} else {
		m.adoptSettings()
	}
	if v := m.core.Configuration().Voters; len(v) == 1 && v[0].ID == m.core.ID() && m.fenced == 0 {
		m.core.Campaign() // the only voter need not wait for a leader
	}
	m.changed()
	l.touch(m)
}

// adoptSettings lets the event loop follow settings that came through the log or a snapshot: the timing, and whether the
// group is sealed.
func (m *member) adoptSettings() {
	if !m.running() {
		return
	}
	if err := m.core.SetTiming(m.coreConfig(*m.applyState.config.Load())); err != nil {
		m.host.log.Error("a configuration cannot work and was not adopted", "group", m.spec.Name, "error", err)
	}
	if sealed := m.applyState.sealed.Load(); m.info.Load().Sealed != sealed {
		m.publish()
		m.leadingChanged()
		if sealed == rsm.EndedSeal {
			m.stopLeading() // the hook could call the name, which stands for another group now
		}
	}
}
