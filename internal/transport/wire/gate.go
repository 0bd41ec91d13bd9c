package wire

import "github.com/raftfleet/raftfleet/internal/base/ident"

// A Gate refuses processes for what their heartbeats say, which the handshake does not show. Its methods must be fast and safe for
// concurrent use, and must not call the Transport.
type Gate interface {
	// Inspect sees each heartbeat before the Handler does. If it returns an error, Refusal must return one for that process from then on.
	// The Handler still gets that heartbeat, because it replaces what an earlier process of the node has said.
	Inspect(node ident.NodeID, boot uint64, name string, heartbeat []byte) error

	// Refusal returns why a process is refused, or nil. The process gets the text of the error in each handshake.
	Refusal(node ident.NodeID, boot uint64) error
}

type openGate struct{}

func (openGate) Inspect(ident.NodeID, uint64, string, []byte) error { return nil }
func (openGate) Refusal(ident.NodeID, uint64) error                 { return nil }

// inspect shows a heartbeat to the gate. If the gate refuses the sender, inspect closes the connections to it.
func (t *Transport) inspect(h *hello, heartbeat []byte) error {
	err := t.cfg.Gate.Inspect(h.node, h.boot, h.name, heartbeat)
	if err != nil {
		t.Expel(h.node, h.boot)
	}
	return err
}

// Expel closes the connections to a process that Config.Gate refuses. Call it if the gate has learned of the process by other means
// than Inspect.
func (t *Transport) Expel(node ident.NodeID, boot uint64) {
	if err := t.cfg.Gate.Refusal(node, boot); err != nil {
		t.cfg.Logger.Error("refused another node", "peer", node, "reason", err)
		t.met(process{node, boot}, nil)
	}
}
