package queue

import (
	"hash/maphash"

	"github.com/raftfleet/raftfleet/internal/base/timing"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/replica/engine/inflight"
	"github.com/raftfleet/raftfleet/internal/replica/engine/parked"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// A Proposal is an item on its way into the log, with its caller.
type Proposal struct {
	Item        protocol.Item
	Done        func(result []byte, err error)
	Trace       func(*timing.Call) // nil unless the caller is traced
	Evaluated   *inflight.Evaluated
	Direct      *parked.Transaction   // nil unless it has come as a protocol.RequestDirect
	Verdicts    *globalindex.Verdicts // nil unless it has stepped aside
	Received    int64                 // monotonic; 0 for an item that manages the group
	Deadline    int64                 // monotonic; 0 for none
	Expires     int64                 // the fleet's time at which a transaction no longer wants the lock, or 0
	Request     protocol.Head         // must be set if Item is a request, see Describe
	Checked     bool                  // the builds of all members can run it
	HasTerms    bool                  // the leader has added its protocol.Terms
	Locked      bool                  // it has waited for a transaction
	HoldsOthers bool                  // its transaction has locked other groups

	overtaken uint8  // by other transactions that want the lock
	putOff    uint8  // by entries that had no room for it
	series    uint64 // a hash of protocol.Request.SeriesOf, or 0; the evaluation compares the names themselves
}

var seriesSeed = maphash.MakeSeed()

// Describe notes what the queue needs to know about the request in the item, so that searches need not decode it.
func (p *Proposal) Describe(r *protocol.Request) {
	p.Request, p.Expires, p.HoldsOthers, p.series = r.Head(), r.Expires(), r.HoldsOthers(), 0
	if name := r.SeriesOf(); name != "" {
		p.series = maphash.String(seriesSeed, name)
	}
}

// Size returns about how many bytes the proposal takes in an entry.
func (p *Proposal) Size() int { return len(p.Item.Body) + logentry.ItemOverhead }

// IsCall reports whether a proposal is a command or a request, and not one of the items that manage a group.
func (p *Proposal) IsCall() bool {
	return p.Item.Kind == protocol.ItemCommand || p.Item.Kind == protocol.ItemRequest
}

// Decline makes a proposal tell its caller that nothing was done.
func (p *Proposal) Decline(terms protocol.Terms) {
	r := protocol.Decline{Status: protocol.StatusDeclined}.Request()
	p.Item.Body = terms.Item(r.Encode())
	p.Describe(&r)
}

// Fitting returns how many proposals, at least one, fit into an entry, and about how large it is.
func Fitting(proposals []Proposal) (n, size int) {
	for size = 16; n < len(proposals) && (n == 0 || size+proposals[n].Size() <= logentry.BatchBytes); n++ {
		size += proposals[n].Size()
	}
	return n, size
}
