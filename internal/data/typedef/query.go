package typedef

import (
	"encoding/binary"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/appversion"
)

// The fleet's own reads travel as queries, so that they take the same path. Only this file knows how they are marked.
// No operation has an empty name, or the name of an inquiry.
//
//	past       = pastHead time(8) query(rest)
//	trial      = trialHead Trial
//	index read = indexReadHead globalindex.Read
//	inquiry    = inquiryHead purpose(1) globalindex.Inquiry
const (
	pastHead      = "\x00raftfleet as of\x00" // release 4 takes it for an unknown operation
	trialHead     = "\x00raftfleet trial\x00"
	indexReadHead = "\x00raftfleet index\x00"
	inquiryHead   = string(rune(len(appversion.IndexOperation))) + appversion.IndexOperation
)

// A QueryKind says who answers a query.
type QueryKind uint8

const (
	PlainQuery     QueryKind = iota // the program answers from the current state
	PastQuery                       // the program answers from an earlier state
	TrialQuery                      // the leader runs the calls of a transaction function
	IndexReadQuery                  // a node reads a global index, if the query is sent to globalindex.Reserved
	InquiryQuery                    // an object reports on its entries in a global index, or on a consumer
)

// A Purpose says for whom an inquiry is made. Nodes exchange it, so only append to the list.
type Purpose uint8

const (
	ForCaller Purpose = iota
	ForUpkeep         // it does not count as a use of the object
	ForWriter         // likewise, and it waits for no lock
	ForVisit          // like ForUpkeep, but it asks about a consumer, see upkeep.VisitQuery
)

// A Query is a query that has been decoded. The zero value is an empty, plain one.
type Query struct {
	Encoded []byte // the form in which it travels
	Trial   *Trial // of a TrialQuery; nil if no transaction function would send it
	At      int64  // the time that a PastQuery reads, in ns since 1970
	Kind    QueryKind
	Purpose Purpose // of an InquiryQuery
}

// ReadQuery decodes a query where it enters a node. The result aliases b.
func ReadQuery(b []byte) Query {
	q := Query{Encoded: b, Kind: kindOf(b)}
	switch q.Kind {
	case PastQuery:
		q.At = Moment(time.Unix(0, int64(binary.BigEndian.Uint64(b[len(pastHead):]))))
	case TrialQuery:
		if t, err := trialFormat.Decode(b[len(trialHead):]); err == nil && t.isValid() {
			q.Trial = &t
		}
	case InquiryQuery:
		if len(b) > len(inquiryHead) {
			q.Purpose = Purpose(b[len(inquiryHead)])
		}
	}
	return q
}

func kindOf(b []byte) QueryKind {
	has := func(head string) bool { return len(b) >= len(head) && string(b[:len(head)]) == head }
	switch {
	case has(pastHead) && len(b) >= len(pastHead)+8:
		return PastQuery
	case has(trialHead):
		return TrialQuery
	case has(indexReadHead):
		return IndexReadQuery
	case has(inquiryHead):
		return InquiryQuery
	}
	return PlainQuery
}

// Timeless returns the encoded query without the time of a PastQuery.
func (q Query) Timeless() []byte {
	if q.Kind == PastQuery {
		return q.Encoded[len(pastHead)+8:]
	}
	return q.Encoded
}

// Inquiry returns the encoded globalindex.Inquiry of an InquiryQuery.
func (q Query) Inquiry() []byte { return q.Encoded[min(len(inquiryHead)+1, len(q.Encoded)):] }

// IndexRead returns the encoded globalindex.Read of an IndexReadQuery.
func (q Query) IndexRead() []byte { return q.Encoded[len(indexReadHead):] }

// AsOf returns the query that reads at a time, which must not be 0.
func (q Query) AsOf(at int64) Query {
	return Query{Encoded: AsOf(q.Timeless(), at), Kind: PastQuery, At: Moment(time.Unix(0, at))}
}

// AsOf encodes a query of the past. For the time 0, it returns the query itself.
func AsOf(query []byte, at int64) []byte {
	if at == 0 {
		return query
	}
	return append(binary.BigEndian.AppendUint64([]byte(pastHead), uint64(at)), query...)
}

// Query encodes the trial as a query.
func (t Trial) Query() []byte {
	return trialFormat.Append(append(make([]byte, 0, 64+96*len(t.Steps)), trialHead...), t)
}

// BeginIndexRead returns the buffer to which a globalindex.Read is appended.
func BeginIndexRead() []byte { return append(make([]byte, 0, 192), indexReadHead...) }

// BeginInquiry returns the buffer to which a globalindex.Inquiry is appended.
func BeginInquiry(p Purpose) []byte {
	return append(append(make([]byte, 0, 192), inquiryHead...), byte(p))
}

// OperationBytes is Operation without a copy.
func OperationBytes(b []byte) []byte {
	if len(b) > 0 && b[0] == 0 {
		b = Query{Encoded: b, Kind: kindOf(b)}.Timeless()
	}
	if len(b) == 0 || int(b[0]) >= len(b) {
		return nil
	}
	return b[1 : 1+int(b[0])]
}
