package sim

import (
	"bytes"
	"encoding/binary"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/bufpool"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// receive gives a message to the engine. A message for a former member on the node must not
// change the current one.
func (n *node) receive(e *event) {
	memory := bufpool.New(len(e.body))
	n.bodies[0] = append(memory.Bytes, e.body...)
	core, before := n.notFor(e)
	n.host.Messages(e.from.id, e.from.known(e.as), n.bodies[:], memory)
	memory.Release()
	if core != nil {
		n.turnLoops()
		if now := n.coreOf(e); now == core && !n.disk.dying && !bytes.Equal(n.fingerprint(now), before) {
			n.w.violate(Apart, "node %d: what is meant for a member of group %d that was here before changes the one that is", n.id, binary.LittleEndian.Uint64(e.body))
		}
	}
	n.busy()
}

// notFor returns the core on this node, and its state, if the message is for another member
// of the same group. Otherwise it returns nil.
func (n *node) notFor(e *event) (core *consensus.Core, knows []byte) {
	if !n.w.readded {
		return nil, nil
	}
	if err := n.w.net.msg.Decode(e.body[8:]); err != nil {
		return nil, nil
	}
	info, ok := n.host.Directory.Info(ident.GroupID(binary.LittleEndian.Uint64(e.body)))
	if !ok || consensus.MemberID(info.Member) == n.w.net.msg.To {
		return nil, nil
	}
	n.turnLoops() // so that nothing else is processed with the message
	if core = n.coreOf(e); core == nil || n.disk.dying {
		return nil, nil
	}
	n.w.result.Checked++
	n.w.result.Counts["to a former member"]++
	return core, n.fingerprint(core)
}

// fingerprint returns the state that a core has once it knows the present time. While the log is blocked, every turn of
// an event loop tells the time to the members whose proposals wait, whatever has caused that turn.
func (n *node) fingerprint(core *consensus.Core) []byte {
	current := core.Clone(nil)
	current.SetTime(n.clock.monotonic(n.w.now))
	return current.AppendFingerprint(nil)
}

func (n *node) coreOf(e *event) *consensus.Core {
	return n.host.Core(ident.GroupID(binary.LittleEndian.Uint64(e.body)))
}

// turnLoops runs every event loop until it has nothing to do.
func (n *node) turnLoops() {
	for turned := true; turned && !n.disk.dying; {
		turned = false
		for i := range n.host.Loops() {
			if n.host.StepLoop(i) {
				turned = true
				n.inspect()
			}
		}
	}
	n.expectApply()
	n.expectJobs()
}
