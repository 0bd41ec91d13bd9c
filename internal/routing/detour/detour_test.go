package detour

import (
	"errors"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// lossyWire loses the answer to every request.
type lossyWire struct{ rpc.Wire }

func (lossyWire) CallAsync(_ ident.NodeID, _ []byte, _ time.Time, done func([]byte, error)) {
	done(nil, wire.ErrLost)
}

func TestARelayTellsItsSenderWhatWentWrong(t *testing.T) {
	relay := &Wire{Wire: lossyWire{}}
	for op, passesOn := range map[rpc.Operation]bool{rpc.OpTransfer: true, rpc.OpForward: true, rpc.OpRelay: false} {
		var err error
		relay.Relay(Wrap(2, []byte{byte(op)}), time.Now(), func(answer []byte) { _, err = rpc.ReadAnswer(1, "", answer) })
		if err == nil || errors.Is(err, rpc.ErrNoAnswer) != passesOn {
			t.Errorf("operation %d: %v", op, err)
		}
	}
}
