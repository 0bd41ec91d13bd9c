package diagnostics

import (
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
)

// slowProblems says why a node has stepped back, if it is much slower than its peers.
func slowProblems(node, folder string, s liveness.Slowness) []view.Problem {
	var cause, remedy string
	switch s.Cause {
	case liveness.SlowDisk:
		cause, remedy = "a sync of its log takes", "check for other programs that use the volume of "+folder+", for I/O throttling, and for errors in the kernel log"
	case liveness.SlowNetwork:
		cause, remedy = "most of its links lose or delay packets", "check the network of that node or its zone"
	case liveness.SlowCPU:
		cause, remedy = "its process keeps waiting for a CPU for", "raise its CPU quota, or move other work off its machine"
	default:
		return nil
	}
	const unit = 100 * time.Microsecond
	reason := "it is much slower than its peers, so it hands over its leaderships and gets no new ones: " + cause
	past := "network, lost or delayed packets" // the median round trip of a lossy link says nothing
	if s.Cause != liveness.SlowNetwork {
		reason += fmt.Sprintf(" %s", s.Own.Round(unit))
		past = fmt.Sprintf("%s, delays of %s", s.Cause, s.Own.Round(unit))
	}
	if s.Peers > 0 {
		reason += fmt.Sprintf(" (peers: %s)", max(unit, s.Peers.Round(unit)))
	}
	if s.WellIn > 0 {
		reason = fmt.Sprintf("it was much slower than its peers (%s), and gets no leaderships yet", past)
		remedy = fmt.Sprintf("wait: it leads again if it stays fast for another %s. If it is slow whenever it leads, %s", max(time.Second, s.WellIn.Round(time.Second)), remedy)
	} else {
		remedy += "; it leads groups again automatically once it is fast again. If it stays slow, drain and replace it"
	}
	return []view.Problem{{Kind: "node_slow", Thing: node, Reason: reason, Remedy: remedy}}
}
