package view

// The values of ZoneLink.State, and of the label state of the metric raftfleet_links.
const (
	LinkOK         = "ok"
	LinkRecovering = "recovering" // it works again, but calls and leaders avoid it until it has worked for a while
	LinkSilent     = "silent"     // no heartbeats get through: a node is down or cut off, or the link has only just failed
	LinkLossy      = "lossy"      // it loses or delays packets
	LinkBroken     = "broken"     // no heartbeats get through in one or both directions, although other nodes reach both ends
)

// ZoneLink sums up the links between the nodes of two zones, or within one zone. Nodes measure their links with
// heartbeats.
type ZoneLink struct {
	From string `json:"from"` // the zone whose name sorts first
	To   string `json:"to"`
	// State is broken, lossy or recovering if any of the links is, in that order. It is silent only if all of them are, and otherwise ok.
	State string `json:"state"`
	// RoundTrip is the median round-trip time of the last few seconds, in seconds. It is 0 if no link has a current measurement.
	RoundTrip float64 `json:"round_trip_seconds"`
}
