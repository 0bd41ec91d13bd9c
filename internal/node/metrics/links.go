package metrics

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/diagnostics"
)

// The labels name zones and not peers, so that the number of series does not grow with the square of the fleet.
var (
	linkStates    = describe("raftfleet_links", "Links from this node to its peers in a zone. The state is ok, recovering, silent, lossy or broken.", "peer_zone", "state")
	linkRoundTrip = describe("raftfleet_link_round_trip_seconds", "Median round-trip time of the heartbeats between this node and its peers in a zone. Missing while none of them is heard.", "peer_zone")
)

func collectLinks(zones []diagnostics.PeerZone, to chan<- prometheus.Metric) {
	for _, z := range zones {
		zone := strings.ToValidUTF8(z.Zone, "?") // Prometheus takes no other label
		for _, state := range []string{view.LinkOK, view.LinkRecovering, view.LinkSilent, view.LinkLossy, view.LinkBroken} {
			to <- gauge(linkStates, float64(z.States[state]), zone, state)
		}
		if z.RoundTrip > 0 {
			to <- gauge(linkRoundTrip, z.RoundTrip.Seconds(), zone)
		}
	}
}
