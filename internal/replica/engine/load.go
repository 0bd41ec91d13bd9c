package engine

import (
	"bytes"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/damage"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
)

// load builds the core from what is on disk, and from what only the caller knows: the first leader, see Spec.FirstLeader, or what stayed in
// memory since the member was unloaded. The caller applies the log up to start.Applied, if that is not in the snapshot. If unlogged is
// true, the member's log was deleted, see residency.Common. fresh says that the disk has neither a snapshot nor a log of the member.
func (m *member) load(start consensus.Start, small *durable.SmallSnapshot, unlogged bool) (fresh bool, err error) {
	h, spec := m.host, &m.spec
	config, err := h.loader.decodeConfig(spec.Config)
	if err != nil {
		return false, err
	}
	if m.applier.Type() == nil {
		return false, fmt.Errorf("type %q: %w", spec.Type, group.ErrUnknownType)
	}
	if why := m.disk.Differs(); why != nil {
		return false, damage.MarkedError(*why)
	}
	found, ok, err := m.disk.Recover(&start, small, unlogged)
	if err != nil {
		return false, err
	}
	if err := m.inline.core.Init(h.coreConfig(spec.Member, m.disk.WithLease(config)), &m.disk, start); err != nil {
		return false, err
	}
	m.core = &m.inline.core
	m.applier.Begin(config, start.Snapshot)
	m.appliedAt = m.core.AppliedIndex()
	m.log.unlogged = !ok
	return !ok && !found, h.loader.checkAside(spec.Group)
}

// coreConfig returns the settings of a core on this host.
func (h *Host) coreConfig(id ident.MemberID, c group.Config) consensus.Config {
	c = c.WithDefaults()
	ticks := func(d time.Duration) int { return max(1, int((d+h.tick-1)/h.tick)) }
	cc := consensus.Config{
		ID:             consensus.MemberID(id),
		ElectionTicks:  ticks(c.ElectionTimeout),
		HeartbeatTicks: ticks(c.HeartbeatInterval),
		CacheBytes:     uint64(min(256<<10, c.SnapshotLeast)),
		ThriftyReads:   true,
		Rand:           h.config.Rand,
		Gone:           h.Health.gone,
	}
	if c.SleepAfter > 0 {
		cc.SleepTicks = ticks(c.SleepAfter)
	}
	if c.LeaseDrift > 0 {
		cc.LeaseNanos = max(1, int64(c.ElectionTimeout-c.LeaseDrift-leaseMarginTicks*h.tick))
		cc.TickNanos = int64(h.tick)
	}
	if h.config.Tune != nil {
		tuned := cc // only this copy is allocated
		h.config.Tune(&tuned)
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
		m.peers.count(m)
		m.succession().awaitSuccessor(m, firstWakePause)
		m.setFailed(err)
		info := *m.published()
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
		m.log.compactToSnapshot(m)
	}
	if m.applier.Kind() == nil { // else it is loaded again
		m.applier.Restore()
		if !fresh {
			m.applier.TellRestored()
		}
	} else {
		m.adoptSettings()
	}
	m.fenceIfRetired()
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
	if err := m.adoptTiming(); err != nil {
		m.host.log.Error("a configuration cannot work and was not adopted", "group", m.spec.Name, "error", err)
	}
	if sealed := m.applier.Sealed(); m.published().Sealed != sealed {
		m.publish()
		m.leadingChanged()
		if sealed == lifecycle.EndedSeal {
			m.applier.Leadership.StopLeading() // the hook could call the name, which stands for another group now
		}
	}
}

// decodedConfig is a configuration and its encoded form.
type decodedConfig struct {
	encoded []byte
	config  group.Config
}

// decodeConfig is rsm.DecodeConfig for members that are loaded. Most have the same configuration as the one before.
func (h *loader) decodeConfig(b []byte) (group.Config, error) {
	if last := atomics.Load(&h.lastConfig); last != nil && bytes.Equal(last.encoded, b) {
		return last.config, nil
	}
	c, err := rsm.DecodeConfig(b)
	if err == nil {
		atomics.Store(&h.lastConfig, &decodedConfig{b, c})
	}
	return c, err
}
