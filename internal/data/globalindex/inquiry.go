package globalindex

import (
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// An Inquiry is what a node asks an object. It travels as a query, or as a request if it must get an entry of the object's log. One field is set.
type Inquiry struct {
	Probe *Probe `msgpack:"p,omitempty"` // answered with a Probed
	Fetch bool   `msgpack:"f,omitempty"` // only in a query; answered with a Batch
	Audit *Audit `msgpack:"a,omitempty"` // only in a query
	Step  *Step  `msgpack:"s,omitempty"` // only in a request

	// For goes with Fetch. It names the one index whose pass the batch may advance, so that an index that cannot be built does not stop the others. Empty means all.
	For string `msgpack:"i,omitempty"`
}

// A Probe asks which of some entries have rows.
type Probe struct {
	Shape  Shape   `msgpack:"s"`
	Places []Place `msgpack:"p"`
	Rows   bool    `msgpack:"r,omitempty"` // the answer has the rows themselves
	// Pending asks which writes are about to take or free the keys. Passes says that the query waits for none of them.
	Pending bool `msgpack:"w,omitempty"`
	Passes  bool `msgpack:"a,omitempty"`
}

// Probed answers a Probe.
type Probed struct {
	Stamp Stamp `msgpack:"s"` // for proofs. It is zero inside a transaction function
	// Behind says that the object cannot answer until it has indexed its rows, or has finished a rewind.
	Behind bool      `msgpack:"b,omitempty"`
	Holder [16]byte  `msgpack:"h"` // the transaction that has locked the object, unless that is only a hold
	Found  []Finding `msgpack:"f"` // for the first places. It has at least one, and ends early if the rows are large
}

// A Finding is the answer for one place.
type Finding struct {
	Rows []Row `msgpack:"r"` // several if a unique key has duplicates
	// Unsettled says that an absence is no proof, because a lock or a rewind may still add the row.
	Unsettled bool `msgpack:"u,omitempty"`

	// These answer Probe.Pending.
	Changer []byte `msgpack:"c,omitempty"` // the first transaction whose lock takes or frees the key
	Leaving bool   `msgpack:"l,omitempty"` // the object's next entry frees the key, and may have taken effect already
}

// A Row is one that was found.
type Row struct {
	Key   []byte `msgpack:"k"`
	Value []byte `msgpack:"v"`
}

// A Batch is the next part of what an object has not sent to its indexes yet.
type Batch struct {
	Group   ident.GroupID `msgpack:"g"`           // the only one that may get Done
	Policy  Version       `msgpack:"v"`           // that the object follows
	Waits   bool          `msgpack:"w,omitempty"` // the object needs a Step before it has more to send
	More    bool          `msgpack:"m,omitempty"` // it has more to send than this
	Changes []Changes     `msgpack:"c"`
	Done    Step          `msgpack:"d"` // acknowledges the batch
}

// Changes are those of one index.
type Changes struct {
	Shape  Shape    `msgpack:"s"`
	Add    []Entry  `msgpack:"a"`
	Remove []Entry  `msgpack:"r"` // proofs
	Twice  [][]byte `msgpack:"t"` // unique keys that several rows of the object have
}

// A Step makes an object follow a policy, forget what it has sent, and index some more of its rows. It can be repeated at any time.
type Step struct {
	Policy []byte `msgpack:"p"` // may be empty
	Queue  []byte `msgpack:"q"` // the key of the last change that was sent
	Pass   *Pass  `msgpack:"s,omitempty"`
	// Visit says that the sender goes on until the object has sent everything, so the object's own effect can wait.
	Visit  bool   `msgpack:"v,omitempty"`
	Repair string `msgpack:"r,omitempty"` // a unique index for which the object makes its own entries anew
	For    string `msgpack:"i,omitempty"` // as in Inquiry
}

// A Pass moves the scan of an index's rows forward, if that is still where it was.
type Pass struct {
	Index string `msgpack:"i"`
	From  []byte `msgpack:"f"`
	To    []byte `msgpack:"t"` // empty if the scan is complete
}

// The formats of inquiries and their answers.
var (
	InquiryFormat = typedef.NewFormat[Inquiry]()
	ProbedFormat  = typedef.NewFormat[Probed]()
	BatchFormat   = typedef.NewFormat[Batch]()
)

// Query returns the inquiry as a query.
func (q Inquiry) Query() []byte {
	purpose := typedef.ForUpkeep
	if q.Probe != nil && q.Probe.Rows {
		purpose = typedef.ForCaller
	} else if q.Probe != nil && q.Probe.Passes {
		purpose = typedef.ForWriter
	}
	return InquiryFormat.Append(typedef.BeginInquiry(purpose), q)
}
