package engine

import (
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/reserve"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

func TestALargeDecisionPassesAFullDisk(t *testing.T) {
	inBubble(t, testALargeDecisionPassesAFullDisk)
}

func testALargeDecisionPassesAFullDisk(t *testing.T) {
	const g2 = g1 + 1
	d := group.DefineObject("cell", func() *int { return new(int) })
	group.Command0(d, "add", func(n *int) (int, error) { *n++; return *n, nil })
	c := newCluster(t, 1, attic{}, d)
	c.add(g1, "attic", quick, 1)
	c.add(g2, "cell", quick, 1)
	m := c.host(1).member(g2)
	send := func(r protocol.Request) bool {
		_, err := c.try(1, g2, Proposal{Request: true, Body: r.Encode()})
		return err == nil
	}
	steps := typedef.Steps{{Group: m.spec.Name, Type: "cell", Body: []byte("\x03add\x80")}, {Group: "~ the last one"}}
	holder := func() protocol.ID { return m.applier.Ledger().Holder }
	c.eventually("the object is locked", func() bool {
		return holder() != protocol.ID{} ||
			send(protocol.Begin{Steps: typedef.StepsFormat.Append(nil, steps)}.Request()) && holder() != protocol.ID{}
	})
	c.fillDisks(1)
	decision := transaction.Decision{Outcome: typedef.Outcome{Results: [][]byte{make([]byte, 2*reserve.MaxDrawn)}}}.Request(holder())
	c.eventually("the transaction ends", func() bool { return send(decision) && holder() == protocol.ID{} })
}
