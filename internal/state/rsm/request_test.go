package rsm

import (
	"bytes"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// FuzzRequest has an object serve two requests of any bytes. Its leader must be able to evaluate them, members to apply the result, and a snapshot
// must bring the same ledger back.
func FuzzRequest(f *testing.F) {
	d := group.DefineObject("t", func() *int { return new(int) })
	group.Command0(d, "c", func(n *int) (int, error) { *n++; return *n, nil })
	command := []byte("\x01c\x80")
	steps := typedef.StepsFormat.Append(nil, typedef.Steps{{Group: "g", Type: "t", Body: command}, {Group: "h", Type: "t", Body: command}})
	var seeds [][]byte
	for kind := range protocol.RequestHistory + 1 {
		r := protocol.Deliver{
			Stream: protocol.ID{1}, Number: 1, Stamp: 1, Sender: "h", SenderType: "t", ReplyTo: "c", Command: command,
		}.Request()
		r.Kind = kind // a message fills the slots that the other kinds use
		if r.Locks() {
			r.Body = steps
		}
		chores := protocol.Chores([]protocol.Request{r})
		seeds = append(seeds, r.Encode(), chores.Encode())
	}
	for i, seed := range seeds {
		f.Add(seed, seeds[(i+4)%len(seeds)])
	}
	f.Fuzz(func(t *testing.T, first, second []byte) {
		var s State
		s.Init(program.Identity{Group: 2, Name: "g", Type: d, KnownRules: feature.Newest}, group.Config{}, 1, 1)
		s.Begin()
		for _, request := range [][]byte{first, second} {
			e, err := s.Evaluate(2, []protocol.Item{{Kind: protocol.ItemRequest, Body: protocol.TermsOf(s.Build.Definition(), 0, 0).Item(request)}}, false)
			if err == nil && e.Entry != nil {
				err = s.Apply(s.Index+1, e.Entry, nil)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		head, summary := s.Head(), s.Summary()
		if err := s.Restore(bytes.NewReader(head), s.Index); err != nil {
			t.Fatal(err)
		}
		if again := s.Summary(); again.Holder != summary.Holder || again.Errands != summary.Errands {
			t.Errorf("%+v has become %+v", summary, again)
		}
	})
}
