package engine

import (
	"time"

	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/reads"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
)

// ReadGrant allows one linearizable query to be answered from the local state.
type ReadGrant = reads.Grant

// grantor returns the member that gave a grant, or nil.
func grantor(g ReadGrant) *member { return asMember(g.Member) }

// reader is a member as its reads.Rounds see it.
type reader member

func (r *reader) Grantor() any                   { return (*member)(r) }
func (r *reader) Name() string                   { return r.spec.Name }
func (r *reader) IsCatalog() bool                { return r.spec.Group.IsCatalog() }
func (r *reader) Core() reads.Core               { return r.core }
func (r *reader) Now() int64                     { return r.loop.now() }
func (r *reader) ElectionTimeout() time.Duration { return r.applier.Config().ElectionTimeout }
func (r *reader) Applied() uint64                { return r.appliedAt }
func (r *reader) Ledger() *applier.Ledger        { return r.applier.Ledger() }
func (r *reader) Busy() error                    { return r.applier.Busy() }
func (r *reader) Stuck() *watchdog.Call          { return r.applier.Stuck() }
func (r *reader) Refusal(err error) error        { return (*member)(r).refusal(err) }

// startQueries counts the queries of this iteration as a use of the group, and starts their round.
func (m *member) startQueries() {
	if n := m.reads.Arrived(); n > 0 {
		m.traffic.Add(m.loop.now(), 0, n)
		m.upkeep.noteUse(m)
		m.reads.StartArrived((*reader)(m))
	}
}

// grantAtOnce returns the standing grant, if there is one that serves a kind of read. Any goroutine may call it.
func (m *member) grantAtOnce(kind reads.Kind) (ReadGrant, bool) {
	s := m.reads.Standing(kind)
	if s == nil {
		return ReadGrant{}, false
	}
	now := m.host.exec.Monotonic()
	if now >= s.Lapses || m.published().Fenced != 0 || m.applier.Ledger().ReadsWait {
		return ReadGrant{}, false
	}
	m.traffic.Add(now, 0, 1)
	grant := s.Grant
	grant.Waits.At = now
	return grant, true
}

// tellTime gives the core of a group with leases the time, which it gets from no tick while it is quiet.
func (m *member) tellTime() {
	if m.core.UsesLeases() {
		m.core.SetTime(m.host.exec.Monotonic())
	}
}
