package engine

import (
	"testing"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// While an entry is not committed, commands come one by one. They become few entries, and all of them go to the log as soon as the event
// loop has nothing else to do. They do not wait for the disk.
func TestHazard81_CommandsGatherOnlyWhileOthersCome(t *testing.T) {
	const commands = 1000
	h := newByHand(t)
	spec := Spec{
		Group: g1, Member: 1, Name: "g", Type: "sum",
		Config:        rsm.EncodeConfig(quick),
		InitialVoters: []Peer{{Member: 1, Node: 1}},
	}
	if err := h.Lifecycle.Start(spec); err != nil {
		t.Fatal(err)
	}
	h.settle()
	for h.Core(g1).Role() != consensus.Leader {
		h.Tick()
		h.settle()
	}
	for h.StepApply() {
		h.settle()
	}
	last := func() int { return int(h.Core(g1).Status().Last) }
	before, answered := last(), 0
	for range commands {
		h.Calls.Propose(g1, Proposal{Body: number(1)}, func(_ []byte, err error) {
			if err != nil {
				t.Error(err)
			}
			answered++
		})
		h.StepLoop(0)
	}
	busy := last()
	for h.StepLoop(0) {
	}
	if answered > 0 || busy-before < 3 || busy-before > 20 || last() != busy+1 {
		t.Fatalf("%d commands are %d entries, and %d when the event loop has nothing else to do; %d are answered", commands, busy-before, last()-before, answered)
	}
	h.settle()
	for h.StepApply() {
		h.settle()
	}
	if answered != commands {
		t.Fatalf("%d of %d commands are answered", answered, commands)
	}
}
