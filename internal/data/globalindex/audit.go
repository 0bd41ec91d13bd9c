package globalindex

import (
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// An Audit asks an object what an index should have, computed from its rows. Only nodes may send it.
type Audit struct {
	Shape Shape  `msgpack:"s"`
	From  []byte `msgpack:"f"` // the Next of the previous answer
	// Own goes through the object's own entries of a unique index, and not through its rows. The answer has no Places.
	Own bool `msgpack:"o,omitempty"`
	// Places asks only about these. The answer has those that have rows, and no Next.
	Places []Place `msgpack:"p,omitempty"`
}

// Audited answers an Audit.
type Audited struct {
	// Behind says that the object has not indexed all its rows, or is being rewound. The other fields are then empty.
	Behind bool    `msgpack:"b,omitempty"`
	Places []Place `msgpack:"p"` // with their rows, also in a unique index
	// Queued has the Places of the question that have rows, but whose changes wait to be sent. They are not among the Places of the answer.
	Queued []Place `msgpack:"q,omitempty"`
	// Wrong has the differences between the rows and the object's own entries. Twice has the keys that two of those entries have.
	Wrong []Place  `msgpack:"w,omitempty"`
	Twice [][]byte `msgpack:"t,omitempty"`
	Next  []byte   `msgpack:"n"` // empty at the end
	Mark  Mark     `msgpack:"m"`
}

// A Mark changes whenever an object forgets changes that it has sent. So between two equal marks, all changes of its keys are still in its queue.
type Mark struct {
	Group  ident.GroupID `msgpack:"g"`
	Life   uint64        `msgpack:"l"`
	Effect uint64        `msgpack:"e"` // the position that the effect has, or would get next
}

// AuditedFormat is that of the answer.
var AuditedFormat = typedef.NewFormat[Audited]()
