package nodes_test

import (
	"maps"
	"testing"
)

// A service on any node finds the address that the leader of a group has for it. A restart can change the address.
func TestLabelsOfTheLeader(t *testing.T) {
	t.Parallel()
	here := activate(t, "z", testConfig(t, "n1"))
	cfg := testConfig(t, "n2", here.GossipAddr())
	cfg.Labels = map[string]string{"http": "http://old"}
	there := activate(t, "z", cfg)
	if err := there.AddConsensusGroup(t.Context(), "g", 2, counterType); err != nil {
		t.Fatal(err)
	}
	if err := there.TransferLeader(t.Context(), "g", "n2"); err != nil {
		t.Fatal(err)
	}
	leader, _, err := here.Leader(t.Context(), "g")
	if err != nil {
		t.Fatal(err)
	}
	if got := here.Labels(leader); !maps.Equal(got, cfg.Labels) {
		t.Errorf("the leader has labels %q, want %q", got, cfg.Labels)
	}
	if got := here.Labels(here.ID()); got != nil {
		t.Errorf("a node without labels has %q", got)
	}

	if err := there.Close(); err != nil {
		t.Fatal(err)
	}
	cfg.Labels = map[string]string{"http": "http://new"}
	there = activate(t, "z", cfg)
	d, err := there.NodeDetail(t.Context(), "n2")
	if err != nil || !maps.Equal(d.Labels, cfg.Labels) {
		t.Errorf("after the restart, the labels are %q, want %q: %v", d.Labels, cfg.Labels, err)
	}
}
