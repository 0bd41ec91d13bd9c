package durable

import (
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
)

// Lease has the settings on which a lease depends. It is zero for a group without a lease.
type Lease struct {
	Heartbeat time.Duration `msgpack:"h,omitempty"`
	Election  time.Duration `msgpack:"e,omitempty"` // for so long the member promises not to vote
	Drift     time.Duration `msgpack:"d,omitempty"`
}

// LongestLease promises as much as any valid configuration. It replaces the lease of a damaged record, until the member has outlasted what it may have promised.
var LongestLease = LeaseOf(group.Config{ElectionTimeout: time.Minute, LeaseDrift: time.Second})

// LeaseOf returns the lease of a configuration.
func LeaseOf(c group.Config) Lease {
	if c.LeaseDrift == 0 {
		return Lease{}
	}
	c = c.WithDefaults()
	return Lease{c.HeartbeatInterval, c.ElectionTimeout, c.LeaseDrift}
}

// ChangedLease returns Record.Lease.
func (m *Member) ChangedLease() *Lease { return atomics.Load(&m.lease) }

// SetChangedLease sets Record.Lease for the next SaveRecord.
func (m *Member) SetChangedLease(l *Lease) { atomics.Store(&m.lease, l) }

// WithLease returns the configuration with which the member's core starts: the group's first one, with the lease that the record has.
func (m *Member) WithLease(first group.Config) group.Config {
	switch l := atomics.Load(&m.lease); {
	case l == nil:
	case l.Drift == 0:
		first.LeaseDrift = 0
	default:
		first.HeartbeatInterval, first.ElectionTimeout, first.LeaseDrift = l.Heartbeat, l.Election, l.Drift
	}
	return first
}

// CheckLeaseChange returns an error if a group cannot go from one configuration to another. Both have their defaults.
// upgraded says that all nodes know feature.LeaseChanges.
func CheckLeaseChange(name string, now, next group.Config, upgraded bool) error {
	if !upgraded && LeaseOf(now) != LeaseOf(next) {
		return fmt.Errorf("group %q: its lease, and the timeouts of a group with a lease, cannot be changed while the fleet has nodes of release 5: "+
			"finish the upgrade first: %w", name, group.ErrInvalidArgument)
	}
	return nil
}
