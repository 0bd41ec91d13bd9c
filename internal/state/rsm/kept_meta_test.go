package rsm

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// Evaluations of all objects use the same memory, one after another.
func TestAKeptMetaCannotReachAnotherObject(t *testing.T) {
	var kept group.Meta
	d := group.DefineObject("careless", func() *int { return new(int) })
	do := group.CommandWithMeta(d, "do", func(m group.Meta, n *int, what string) (int, error) {
		switch *n++; what {
		case "keep":
			kept = m
		case "end":
			group.End(kept)
		case "ask":
			if name, _ := group.TokenName(kept); name != "" {
				return 0, errors.New("it has the token " + name)
			}
		}
		return *n, nil
	})
	run := func(what string) error {
		var e encoder
		_, _ = do.Call(context.Background(), &e, "", what)
		return evaluate(t, newState(d), 1, protocol.Item{Body: e.command}).Runs[0].Err
	}
	if err := errors.Join(run("keep"), run("ask")); err != nil {
		t.Fatal(err)
	}
	if err := run("end"); !errors.Is(err, group.ErrPanicked) || !strings.Contains(err.Error(), "a command that runs now") {
		t.Errorf("the Meta of another object's command ends this one: %v", err)
	}
}
