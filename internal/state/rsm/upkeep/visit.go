package upkeep

import (
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// VisitQuery returns the query that asks an object whether one of its streams still lacks a consumer. Like any query,
// it makes the leader begin what the builds have added, but it does not count as a use of the object. It needs
// feature.ConsumerVisits.
func VisitQuery(stream, consumer string) []byte {
	return binfmt.AppendStrings(typedef.BeginInquiry(typedef.ForVisit), stream, consumer)
}

// AnswerVisit answers the inquiry in a VisitQuery from the rows at an index of the log.
func AnswerVisit(stored rows.Reader, index uint64, inquiry []byte) ([]byte, error) {
	in := binfmt.Reader{Rest: inquiry}
	stream, consumer := in.Text(), in.Text()
	if in.Failed {
		return nil, protocol.ErrBadRequest
	}
	lacks, err := tables.LacksConsumer(stored, stream, consumer)
	return binfmt.AppendNumbers(nil, uint64(binfmt.ByteOf(lacks)), index), err
}

// ReadVisit reads the answer to a VisitQuery. If that is malformed, the consumer counts as lacking.
func ReadVisit(answer []byte) (lacks bool, index uint64) {
	in := binfmt.Reader{Rest: answer}
	flag, index := in.Uvarint(), in.Uvarint()
	return flag != 0 || in.Failed, index
}
