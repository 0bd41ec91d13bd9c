package logentry

import (
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// IsOrdinary reports whether an entry can be applied much later, and without the program. That is true for the results
// of an object, whatever timers, effects, messages or locks they hold. It is false for a malformed entry, and for one
// that a replica must act on at once: a change of the settings or the seal, or the consistency point of a backup.
func IsOrdinary(entry []byte) bool {
	batch, err := ReadBatch(entry)
	if err != nil || !batch.Evaluated && !batch.Cleanup || Derives(entry) {
		return false
	}
	var it protocol.Item
	for {
		more, err := batch.Next(&it)
		if !more {
			return err == nil
		}
		switch it.Kind {
		case protocol.ItemCommand, protocol.ItemRequest: // an object only looks up their sessions
		case protocol.ItemRegister, protocol.ItemReceipts, protocol.ItemRules, protocol.ItemTime, protocol.ItemEffectDone:
		case protocol.ItemResult:
			if movesCut(it.Body) {
				return false
			}
		default:
			return false
		}
	}
}

// movesCut reads the body of an ItemResult. A requestCut is always the only request of its result.
func movesCut(body []byte) bool {
	r := binfmt.Reader{Rest: body}
	r.Next()
	return len(r.Rest) > 0 && r.Uvarint() == requestCut
}
