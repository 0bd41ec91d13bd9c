package rsm

import (
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/data/edit"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

func TestAnEditNeedsItsRulesAndItsMark(t *testing.T) {
	d := group.DefineObject("t", func() *int { return new(int) })
	command, err := (&edit.Command{Columns: []relation.Column{{Type: relation.Integer}}, Mode: relation.Replace, Rows: 1, Cells: relation.IntegerOf(7).Append(nil)}).Encode()
	if err != nil {
		t.Fatal(err)
	}
	marked, _ := CommandRequest(command, &calloption.Options{Edit: true})
	for name, c := range map[string]struct {
		request Request
		rules   uint8
		applied bool
	}{
		"an edit":           {marked, EditRules, true},
		"during an upgrade": {marked, EditRules - 1, false},
		"a command":         {Request{Kind: RequestCommand, Body: command}, EditRules, false},
		"a message":         {Request{Kind: RequestDeliver, ID: ID{1}, Number: 2, Previous: 1, Stamp: 5, Name: "h", Type: "t", Body: command}, EditRules, false},
		"a first message":   {Request{Kind: RequestDeliver, ID: ID{1}, Number: 1, Stamp: 5, Name: "h", Type: "t", Body: command}, EditRules, false},
	} {
		var s State
		s.Init(Identity{Group: 2, Name: "g", Type: d, KnownRules: NewestRules}, group.Config{}, 1, 1)
		s.Begin()
		e, err := s.EvaluateAs(Leader{Rules: c.rules}, 2, []Item{{Kind: ItemRequest, Body: TermsOf(s.Build.Definition(), 0, 0).Item(c.request.Encode())}}, false)
		if err == nil {
			err = s.Apply(s.Index+1, e.Entry, nil)
		}
		if err != nil || s.Object.Blank() == c.applied {
			t.Errorf("%s: the state is %q, %v", name, s.Object.Data(), err)
		}
	}
}
