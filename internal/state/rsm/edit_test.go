package rsm

import (
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/edit"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

func TestAnEditNeedsItsRulesAndItsMark(t *testing.T) {
	d := group.DefineObject("t", func() *int { return new(int) })
	command, err := (&edit.Command{Columns: []relation.Column{{Type: relation.Integer}}, Mode: relation.Replace, Rows: 1, Cells: relation.IntegerOf(7).Append(nil)}).Encode()
	if err != nil {
		t.Fatal(err)
	}
	marked, _ := protocol.CommandRequest(command, &calloption.Options{Edit: true})
	for name, c := range map[string]struct {
		request protocol.Request
		rules   uint8
		applied bool
	}{
		"an edit":           {marked, feature.Release5, true},
		"during an upgrade": {marked, feature.Release5 - 1, false},
		"a command":         {protocol.Command{Body: command}.Request(), feature.Release5, false},
		"a message": {protocol.Deliver{
			Stream: protocol.ID{1}, Number: 2, Previous: 1, Stamp: 5, Sender: "h", SenderType: "t", Command: command,
		}.Request(), feature.Release5, false},
		"a first message": {protocol.Deliver{
			Stream: protocol.ID{1}, Number: 1, Stamp: 5, Sender: "h", SenderType: "t", Command: command,
		}.Request(), feature.Release5, false},
	} {
		var s State
		s.Init(program.Identity{Group: 2, Name: "g", Type: d, KnownRules: feature.Newest}, group.Config{}, 1, 1)
		s.Begin()
		e, err := s.EvaluateAs(trial.Leader{Rules: c.rules}, 2, []protocol.Item{{Kind: protocol.ItemRequest, Body: protocol.TermsOf(s.Build.Definition(), 0, 0).Item(c.request.Encode())}}, false)
		if err == nil {
			err = s.Apply(s.Index+1, e.Entry, nil)
		}
		if err != nil || s.Object.Blank() == c.applied {
			t.Errorf("%s: the state is %q, %v", name, s.Object.Data(), err)
		}
	}
}
