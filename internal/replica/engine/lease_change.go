package engine

import (
	"time"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
)

// A core starts before its state is restored, and that state may be older than the promises that it has made. So it starts with the lease in the member's
// record, and the record always promises at least as much as the core: it is written before the core promises more, and after it has come to promise less.

// leaseChange is the progress of a member toward the lease of its group's configuration. The member stays in memory until it is done.
type leaseChange struct {
	saving  bool // its record is being written
	waiting bool // a timer will call adoptTiming again
}

// leaseRetry is how soon a member writes its record again after an error.
const leaseRetry = time.Second

// adoptTiming takes the next step toward the timeouts and the lease that the member has applied.
func (m *member) adoptTiming() error {
	h, config := m.host, *m.applier.Config()
	cc := h.coreConfig(m.spec.Member, config)
	if !feature.LeaseChanges.In(m.applier.Rules()) && m.disk.ChangedLease() == nil {
		return m.core.SetTiming(cc)
	}
	if m.leaseChange.saving {
		return nil
	}
	first, err := h.loader.decodeConfig(m.spec.Config)
	if err != nil {
		return err
	}
	stored, wanted := durable.LeaseOf(m.disk.WithLease(first)), durable.LeaseOf(config)
	if wanted.Election > stored.Election {
		m.saveLease(wanted, true)
		return nil
	}
	wait, err := m.core.ChangeLease(cc, h.exec.Monotonic())
	m.reads.CheckStanding(m.core)
	switch {
	case err != nil:
		return err
	case wait > 0:
		m.adoptAfter(time.Duration(wait))
	case wanted != stored:
		m.saveLease(wanted, false)
	}
	return nil
}

// saveLease writes a lease into the member's record. After an error the disk may have either lease, so the one that promises less counts.
func (m *member) saveLease(l durable.Lease, promisesMore bool) {
	before := m.disk.ChangedLease()
	m.disk.SetChangedLease(&l)
	m.leaseChange.saving = true
	m.host.snapshotWorkers.Push(func() {
		err := m.saveRecord()
		m.loop.call(func() {
			if m.leaseChange.saving = false; err != nil && promisesMore {
				m.disk.SetChangedLease(before)
				m.adoptAfter(leaseRetry)
				return
			}
			m.adoptSettings()
		})
	})
}

// adoptAfter calls adoptSettings later, unless that is planned already.
func (m *member) adoptAfter(d time.Duration) {
	if m.leaseChange.waiting {
		return
	}
	m.leaseChange.waiting = true
	m.host.exec.AfterFunc(d, func() {
		m.loop.call(func() {
			m.leaseChange.waiting = false
			m.adoptSettings()
		})
	})
}
