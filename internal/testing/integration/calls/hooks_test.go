package calls_test

import (
	"context"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// Close returns although a hook of the program does not, because it ignores its context or calls Close itself. The
// error names the hook.
func TestCloseReturnsAlthoughAHookDoesNot(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	nodes, closed, leave := make(chan *fleet.Node, 1), make(chan error, 1), make(chan struct{})
	cfg := testConfig(t, "n")
	cfg.Types = []group.Type{group.WithHooks(counterType, group.Hooks{
		WhileLeading: func(_ context.Context, _ group.Caller, name string, _ uint64) {
			switch name {
			case "closes":
				closed <- (<-nodes).Close()
			case "ignores":
				<-leave
			}
		},
	})}
	n, err := fleet.Activate(t.Context(), "z", cfg)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"ignores", "closes"} {
		if err := n.AddConsensusGroup(t.Context(), name, 1, counterType); err != nil {
			t.Fatal(err)
		}
	}
	nodes <- n
	err = <-closed
	for _, name := range []string{`WhileLeading of group "ignores"`, `WhileLeading of group "closes"`} {
		if err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("closed with %v, want it to name %s", err, name)
		}
	}
	close(leave)
	cfg.Types = []group.Type{counterType}
	if again := activate(t, "z", cfg); again.ID() != n.ID() {
		t.Error("its folder was not let go")
	}
}
