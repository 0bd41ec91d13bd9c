package engine

import (
	"context"
	"encoding/binary"
	"testing"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// A member that could not start has no core. All calls and messages for it are refused, and nothing ends the process or
// another group.
func TestHazard49_MemberThatCouldNotStartHarmsNobody(t *testing.T) {
	inBubble(t, testMemberThatCouldNotStartHarmsNobody)
}

func testMemberThatCouldNotStartHarmsNobody(t *testing.T) {
	c := newCluster(t, 1, sumType)
	h := c.host(1)
	c.add(8, "sum", quick, 1)
	spec := oneOfThree
	spec.Config = []byte("not a configuration")
	if err := h.Lifecycle.Start(spec); err != nil {
		t.Fatal(err)
	}
	c.eventually("the member is shown as failed", func() bool {
		info, ok := h.Directory.Info(g1)
		return ok && info.Failed != nil
	})

	sendSum(t, h, spec, 10, 100)
	for _, kind := range []consensus.MessageKind{consensus.MsgAppend, consensus.MsgVote, consensus.MsgHeartbeat} {
		b := binary.LittleEndian.AppendUint64(nil, uint64(g1))
		h.Messages(8, 1, [][]byte{consensus.AppendMessage(b, &consensus.Message{Kind: kind, From: 2, To: 1, Term: 5})}, nil)
	}
	h.Lifecycle.Campaign(g1)
	if _, err := h.Directory.Status(context.Background(), g1); err != nil {
		t.Errorf("its status is to be shown: %v", err)
	}
	ctx := context.Background()
	for name, call := range map[string]func(done func(error)){
		"a command": func(done func(error)) {
			h.Calls.Propose(g1, Proposal{Body: number(1)}, func(_ []byte, err error) { done(err) })
		},
		"a session":         func(done func(error)) { h.Calls.Register(g1, func(_ uint64, err error) { done(err) }) },
		"a configuration":   func(done func(error)) { h.Calls.Configure(g1, quick, done) },
		"a read":            func(done func(error)) { h.Calls.Grant(g1, func(_ ReadGrant, err error) { done(err) }) },
		"a query":           func(done func(error)) { _, err := h.Calls.QueryLocal(ctx, g1, typedef.Query{}); done(err) },
		"an index":          func(done func(error)) { done(h.Calls.AwaitApplied(ctx, g1, 5)) },
		"a change":          func(done func(error)) { h.Lifecycle.Change(g1, consensus.Change{}, 0, done) },
		"a transfer":        func(done func(error)) { h.Lifecycle.Transfer(g1, 8, done) },
		"its state":         func(done func(error)) { _, _, err := h.Snapshots.OpenState(ctx, g1); done(err) },
		"its state and log": func(done func(error)) { _, _, err := h.Snapshots.ExportUnsafe(ctx, g1, 1); done(err) },
	} {
		answered := make(chan error, 1)
		call(func(err error) { answered <- err })
		if err := <-answered; err == nil {
			t.Errorf("%s was not refused", name)
		}
	}
	c.command(8, Proposal{Body: number(1)})
	if err := h.Lifecycle.Destroy(ident.GroupID(g1)); err != nil {
		t.Error(err)
	}
}
