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

// AnswerVisit answers the inquiry in a VisitQuery.
func AnswerVisit(stored rows.Reader, inquiry []byte) ([]byte, error) {
	in := binfmt.Reader{Rest: inquiry}
	stream, consumer := in.Text(), in.Text()
	if in.Failed {
		return nil, protocol.ErrBadRequest
	}
	lacks, err := tables.LacksConsumer(stored, stream, consumer)
	return []byte{binfmt.ByteOf(lacks)}, err
}

// LacksConsumer reads the answer to a VisitQuery.
func LacksConsumer(answer []byte) bool { return len(answer) != 1 || answer[0] != 0 }
