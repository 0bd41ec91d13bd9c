package testbed

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

func Balance(t *testing.T, n *fleet.Node) view.Balance {
	t.Helper()
	b, err := n.Balance(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func AwaitProblem(t *testing.T, n *fleet.Node, kind string) view.Problem {
	t.Helper()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		s, err := n.Status(t.Context())
		if p, ok := ProblemOf(s, kind); err == nil && ok {
			return p
		}
		select {
		case <-tick.C:
		case <-t.Context().Done():
			t.Fatalf("still no problem %q: %+v, %v", kind, s.Problems, err)
		}
	}
}

// EventsOf returns the events of one kind of all nodes.
func EventsOf(t *testing.T, nodes []*fleet.Node, kind string) []view.Event {
	t.Helper()
	var out []view.Event
	for _, n := range nodes {
		events, err := n.Events(t.Context(), 0, false)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range events {
			if e.Kind == kind {
				out = append(out, e)
			}
		}
	}
	return out
}

func ProblemOf(s view.Status, kind string) (view.Problem, bool) {
	for _, p := range s.Problems {
		if p.Kind == kind {
			return p, true
		}
	}
	return view.Problem{}, false
}

// SyncBuffer is a log that a test can read while a node writes it.
type SyncBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (s *SyncBuffer) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(b)
}

func (s *SyncBuffer) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}

func MembersOf(t *testing.T, n *fleet.Node, node string) int {
	t.Helper()
	s, err := n.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range s.Nodes {
		if v.Name == node {
			return v.Members
		}
	}
	return -1
}

func AwaitListed(ctx context.Context, t *testing.T, n *fleet.Node, lingering int, names ...string) {
	t.Helper()
	Eventually(t, fmt.Sprintf("%q are listed, and %d groups linger", names, lingering), func() bool {
		listed, err := n.GroupNames(ctx, "", group.Filter{}, 100)
		status, _ := n.Status(ctx)
		return err == nil && slices.Equal(listed, names) && status.Groups == len(names) && status.GroupsLingering == lingering
	})
}
