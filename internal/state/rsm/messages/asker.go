package messages

import (
	"cmp"
	"encoding/binary"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/outbox"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// A reply belongs to the object that asked. An Ask carries a tag, the reply brings it back, and an object drops a reply
// whose tag is not its own. The tag is the object's identity plus a base that tells the groups of a name apart. The
// base comes from the GroupID, and is stored with the first Ask because a restore or a recovery changes the GroupID.

func baseOf(w *ledger.Writer) uint64 {
	ofGroup := protocol.HashOf(binfmt.AppendNumbers(nil, uint64(w.Group)))
	return cmp.Or(w.Number(ledger.CounterAsker), binary.LittleEndian.Uint64(ofGroup[:]))
}

func tagOf(w *ledger.Writer) uint64 { return baseOf(w) + w.Object }

// tagged returns a message as it is stored.
func tagged(w *ledger.Writer, m outbox.Message) outbox.Message {
	if m.Reply == "" || !feature.Identities.In(w.Rules) {
		return m
	}
	if w.Number(ledger.CounterAsker) == 0 {
		w.SetNumber(ledger.CounterAsker, baseOf(w))
	}
	m.Asker = tagOf(w)
	return m
}

// answersAnother reports whether a message is the reply to an object that no longer has the name.
func answersAnother(w *ledger.Writer, r *protocol.Deliver) bool {
	return r.IsReply && r.Asker != 0 && r.Asker != tagOf(w)
}
