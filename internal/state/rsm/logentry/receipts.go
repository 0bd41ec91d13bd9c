package logentry

import (
	"encoding/binary"
	"iter"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// A receipt says that the caller of a command has its answer. Any batch may end with an ItemReceipts, whose body is:
//
//	(session(8) sequence(8))*
const receiptBytes = 16

// AppendCleanup begins a batch that only drops answers: those of its receipts, and those of the sessions that have
// expired by now. It does not count as a use of the group, and leaves the group's time alone.
func AppendCleanup(dst []byte, now int64) []byte {
	return binary.AppendVarint(append(dst, cleanupVersion), now)
}

// AppendReceipts ends a batch with some receipts.
func AppendReceipts(batch []byte, ids []group.CommandID) []byte {
	if len(ids) == 0 {
		return batch
	}
	body := make([]byte, 0, len(ids)*receiptBytes)
	for _, id := range ids {
		body = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(body, id.Session), id.Sequence)
	}
	return AppendItem(batch, &protocol.Item{Kind: protocol.ItemReceipts, Body: body})
}

// Receipts returns the commands in an ItemReceipts that Batch.Next has read.
func Receipts(it *protocol.Item) iter.Seq[group.CommandID] {
	return func(yield func(group.CommandID) bool) {
		for b := it.Body; len(b) >= receiptBytes; b = b[receiptBytes:] {
			session, sequence := binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:])
			if !yield(group.CommandID{Session: session, Sequence: sequence}) {
				return
			}
		}
	}
}

// allows reports whether an item is well formed as far as receipts are concerned.
func (r *Batch) allows(it *protocol.Item) bool {
	if it.Kind == protocol.ItemReceipts {
		return len(it.Body)%receiptBytes == 0 && len(r.Rest) == 0
	}
	return !r.Cleanup
}
