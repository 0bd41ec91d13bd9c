package rpc

import (
	"encoding/binary"

	"github.com/raftfleet/raftfleet/internal/base/cancellation"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

const ticketBytes = 16

// QueryHead is the most that AppendQuery adds to a query.
const QueryHead = GroupHead + ticketBytes

// AppendQuery appends an OpTicketQuery request.
func AppendQuery(dst []byte, g ident.GroupID, t cancellation.Ticket, query []byte) []byte {
	return append(appendTicket(AppendGroup(dst, OpTicketQuery, g, nil), t), query...)
}

// DecodeQuery reads what AppendQuery wrote. The query aliases b.
func DecodeQuery(b []byte) (g ident.GroupID, t cancellation.Ticket, query []byte, err error) {
	if g, query, err = DecodeGroup(b); err != nil {
		return 0, t, nil, err
	}
	if len(query) < ticketBytes {
		return 0, t, nil, ErrMalformedRequest
	}
	return g, ticketIn(query), query[ticketBytes:], nil
}

// AppendCancelQuery appends an OpCancelQuery request.
func AppendCancelQuery(dst []byte, t cancellation.Ticket) []byte {
	return appendTicket(append(dst, byte(OpCancelQuery)), t)
}

// DecodeCancelQuery reads what AppendCancelQuery wrote.
func DecodeCancelQuery(b []byte) (cancellation.Ticket, error) {
	if len(b) != 1+ticketBytes {
		return cancellation.Ticket{}, ErrMalformedRequest
	}
	return ticketIn(b[1:]), nil
}

func appendTicket(dst []byte, t cancellation.Ticket) []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(dst, t.Sender), t.Number)
}

func ticketIn(b []byte) cancellation.Ticket {
	return cancellation.Ticket{Sender: binary.LittleEndian.Uint64(b), Number: binary.LittleEndian.Uint64(b[8:])}
}

const probeByte = 2

// AppendProbe appends an OpReadIndex request for engine.Calls.Probe.
func AppendProbe(dst []byte, g ident.GroupID) []byte {
	return AppendGroup(dst, OpReadIndex, g, []byte{probeByte})
}

// IsProbe reports whether the body of an OpReadIndex request is that of AppendProbe.
func IsProbe(body []byte) bool { return len(body) == 1 && body[0] == probeByte }
