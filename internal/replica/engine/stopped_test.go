package engine

import (
	"encoding/binary"
	"errors"
	"testing"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine/damage"
	"github.com/raftfleet/raftfleet/internal/replica/engine/traffic"
)

// After a damaged log, that is every member of a node, and there may be a million.
func TestAMemberThatWasSetBackIsNotKeptInMemory(t *testing.T) {
	h := newByHand(t)
	h.threeEntries(oneOfThree)
	if marked, err := h.Lifecycle.MarkSetBack(scheduler.NewScope(h.time), true); marked != 1 || err != nil {
		t.Fatalf("%d members were marked: %v", marked, err)
	}
	h.boot()
	if h.member(g1) != nil {
		t.Fatal("it starts as a whole member")
	}

	b := binary.LittleEndian.AppendUint64(nil, uint64(g1))
	h.Messages(8, 1, [][]byte{consensus.AppendMessage(b, &consensus.Message{Kind: consensus.MsgHeartbeat, From: 2, To: 1, Term: 5})}, nil)
	refusals := map[string]error{"info": h.failure()}
	_, refusals["command"] = h.Calls.leading(g1)
	_, _, refusals["state"] = h.Snapshots.OpenState(t.Context(), g1)
	_, _, refusals["applied"] = h.Calls.Applied(g1)
	h.loader.load(g1, false, 0, func(err error) { refusals["load"] = err })
	for _, name := range []string{"info", "command", "state", "applied", "load"} {
		if err := refusals[name]; !errors.Is(err, group.ErrMemberFailed) || !errors.Is(err, damage.ErrSetBack) {
			t.Errorf("%s: %v", name, err)
		}
	}
	damaged := h.Directory.ActiveIf(func(i *Info) bool { return damage.Is(i.Failed) })
	spec, _ := h.Directory.Spec(g1)
	if len(damaged) != 1 || len(h.Directory.Hosted()) != 1 || h.Directory.Usage(traffic.Heavy{}).Members != 1 || len(spec.InitialVoters) != 3 {
		t.Errorf("it is listed as %+v, and started as %+v", damaged, spec)
	}
	other := oneOfThree
	other.Member++
	if err := h.Lifecycle.Start(other); !errors.Is(err, ErrGroupExists) {
		t.Errorf("another member of its group starts: %v", err)
	}
	if h.member(g1) != nil {
		t.Error("a whole member is in memory")
	}

	if err := h.Lifecycle.Destroy(g1); err != nil {
		t.Fatal(err)
	}
	h.settle()
	if err := h.Lifecycle.Start(other); err != nil || h.failure() != nil {
		t.Errorf("its successor: %v, %v", err, h.failure())
	}
}
