package diagnostics

import (
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
)

// visitPatience is how long the visits for a new consumer may fail before that is reported.
const visitPatience = time.Minute

// newConsumerProblems reports the new consumers that cannot reach some objects. now is the fleet's time.
func newConsumerProblems(all []view.NewConsumer, now time.Time) (out []view.Problem) {
	for _, c := range all {
		if c.Missed == 0 || now.Sub(c.FailingSince) < visitPatience {
			continue
		}
		out = append(out, view.Problem{
			Kind: "consumer_incomplete", Thing: c.Type + "/" + c.Name, Since: c.FailingSince, Command: "fleetctl status",
			Reason: fmt.Sprintf("the new consumer still lacks the items of %s: %s", count(c.Total-c.Done, "object"), c.Failure),
			Remedy: "nothing needs to be repeated: fix the cause, and the fleet tries again; to follow it: fleetctl status",
		})
	}
	return out
}

// removedConsumerProblems reports the consumers that a deploy has removed without dropping them. Unlike
// consumer_unknown, it does not depend on which objects are loaded.
func removedConsumerProblems(all []appversion.Consumer) (out []view.Problem) {
	for _, c := range all {
		out = append(out, view.Problem{
			Kind: "consumer_removed", Thing: c.Type + "/" + c.Name,
			Reason: fmt.Sprintf("no node has the consumer %q any more, but objects of type %q keep the items of their "+
				"stream %q for it", c.Name, c.Type, c.Stream),
			Remedy: fmt.Sprintf("deploy a build that has the consumer, or give up its items with DroppedConsumers(%q)", c.Name),
		})
	}
	return out
}
