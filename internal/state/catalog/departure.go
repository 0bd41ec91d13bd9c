package catalog

import "github.com/raftfleet/raftfleet/placement"

// A Departure says why a node drains itself. A larger value is more urgent.
//
// It is stored as the node's Reason, so nodes of earlier releases keep it without knowing what it means.
type Departure uint8

// The departures.
const (
	Unhurried Departure = iota // the node has no deadline, or does not drain
	Stopping                   // its process ends at a deadline, and keeps its disk
	Leaving                    // its disk goes away with its process
)

// These texts are stored, and must not change. Earlier releases give the one of Stopping for every drain that a node
// begins itself.
var departureReasons = [...]string{
	Unhurried: "its program has deactivated it",
	Stopping:  "its process is stopping, or has deactivated it",
	Leaving:   "it is leaving the fleet for good",
}

// Reason returns the Node.Reason that records the departure.
func (d Departure) Reason() string { return departureReasons[min(d, Leaving)] }

// Departure returns why the node is draining or inactive.
func (n *Node) Departure() Departure {
	switch {
	case n.State != placement.Draining && n.State != placement.Inactive:
	case n.Reason == Leaving.Reason():
		return Leaving
	case n.Reason == Stopping.Reason():
		return Stopping
	}
	return Unhurried
}
