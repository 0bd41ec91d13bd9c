package diagnostics

import (
	"fmt"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
)

const moreMemory = "add nodes or memory, raise --member-memory (Config.MemberMemory) if the machine has room, or let more groups sleep and unload; see docs/operations/capacity.md"

// namedShares is how many users of the memory a problem names.
const namedShares = 3

// memoryCauses completes the phrase "groups of type T".
var memoryCauses = map[residency.Cause]string{
	residency.Called:   "in use",
	residency.Messages: "with undelivered messages or open transactions",
	residency.Effects:  "with pending effects or batches of consumers",
	residency.Outgrown: "with tables that do not fit",
	residency.Kept:     "with settings or hooks that prevent unloading",
}

// memoryProblems says if unloading does not keep this node's groups within their memory.
func (in *Inspector) memoryProblems() []view.Problem {
	s, short := in.Reports.Memory().Shortage()
	if !short {
		return nil
	}
	p := describeShortage(s)
	p.Thing, p.Since = in.name(), in.ago(s.For)
	return []view.Problem{p}
}

func describeShortage(s residency.Shortage) view.Problem {
	p := view.Problem{Kind: memoryShort, Remedy: moreMemory}
	p.Reason = fmt.Sprintf("its groups need %d MiB and may use %d MiB", s.Used>>20, s.Allowed>>20)
	if s.Heap {
		p.Reason += ", since the process is near its memory limit"
	}
	var users []string
	for i, share := range s.Shares[:min(len(s.Shares), namedShares)] {
		if i == 0 || share.Bytes >= 1<<20 {
			users = append(users, fmt.Sprintf("%d MiB for %s of type %s %s",
				share.Bytes>>20, count(share.Groups, "group"), share.Type, memoryCauses[share.Cause]))
		}
	}
	if len(users) > 0 {
		p.Reason += " (" + strings.Join(users, ", ") + ")"
		advise(&p, s.Shares[0].Holder)
	}
	p.Reason += "; calls that need more memory may be rejected, and timers may be late"
	return p
}

// advise puts the remedy for the largest user of the memory first.
func advise(p *view.Problem, largest residency.Holder) {
	switch largest.Cause {
	case residency.Effects:
		p.Command = "fleetctl effect ls --type " + quote.Shell(largest.Type)
		p.Remedy = "find out why the effects do not finish: " + p.Command + "; otherwise " + p.Remedy
	case residency.Messages:
		p.Command = "fleetctl message ls"
		p.Remedy = "find out why the messages are not delivered: " + p.Command + "; otherwise " + p.Remedy
	case residency.Outgrown:
		p.Remedy = "delete rows; otherwise " + p.Remedy
	}
}
