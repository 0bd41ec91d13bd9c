package group

import (
	"fmt"
	"time"
)

// LeaseDrift gives the new groups of the type a leader lease, including those that are created on demand. The leader then answers linearizable
// queries without asking its followers. drift is how far two clocks may drift apart during one election timeout, and 100 ms is ample for real
// machines. If they drift further, a query may return an old state, so do not use leases on virtual machines that may be paused.
//
// The drift becomes the [Config].LeaseDrift of a group when the group is created, and all its replicas take it from there, whichever build
// they run. So adding, changing or removing this call does not affect existing groups: change their configuration instead. A group that is
// added with a configuration of its own, or restored, has the LeaseDrift of that configuration.
//
// Call it in package variables. It panics unless drift is positive and below one minute. A node does not start unless drift is also more than
// 150 ms below the default ElectionTimeout of its groups, since no time would be left for a lease. It returns d.
func (d *Definition[S]) LeaseDrift(drift time.Duration) *Definition[S] {
	d.core.setLeaseDrift(drift)
	return d
}

func (d *definition) setLeaseDrift(drift time.Duration) {
	d.mustBeOpen()
	if drift <= 0 || drift >= maxElectionTimeout {
		panic(fmt.Sprintf("group: type %q: LeaseDrift is %v: give more than 0 and less than %v, such as 100ms", d.name, drift, maxElectionTimeout))
	}
	d.leaseDrift = drift
}

func (d *definition) Lease() time.Duration { return d.leaseDrift }
