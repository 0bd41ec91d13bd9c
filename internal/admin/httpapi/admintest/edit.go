package admintest

import (
	"context"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// Edit implements relation.Sink. Every change succeeds.
func (n *Node) Edit(_ context.Context, e relation.Edit) ([]relation.Outcome, error) {
	return make([]relation.Outcome, len(e.Changes)), nil
}
