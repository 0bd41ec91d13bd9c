package httpapi

import (
	"context"
	"log/slog"
	"net/http/httptest"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// notingNode keeps the last event.
type notingNode struct {
	Node
	last view.Event
}

func (n *notingNode) Note(e view.Event) { n.last = e }

func TestTheEventOfAnEditSaysIfItHasFailed(t *testing.T) {
	node := new(notingNode)
	s := &Server{node: node, log: slog.New(slog.DiscardHandler)}
	r := httptest.NewRequestWithContext(context.WithValue(t.Context(), callerKey{}, &caller{name: "ed"}), "POST", "/", nil)
	e := relation.Edit{Table: relation.Table{Type: "blog"}, Mode: relation.Update, Changes: []relation.Change{{Object: "b", Rows: 1}}}
	for want, outcome := range map[string]relation.Outcome{
		"update in the states of type blog, by ed":                                           {},
		"update in the states of type blog, by ed; it has failed, or its outcome is unknown": {Problems: make([]relation.Problem, 1)},
	} {
		if s.auditEdit(r, &e, []relation.Outcome{outcome}); node.last.Detail != want {
			t.Errorf("got  %s\nwant %s", node.last.Detail, want)
		}
	}
}
