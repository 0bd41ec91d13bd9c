package fleet

import (
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// A node whose member of the catalog has failed names it, with the reason. To start other nodes would not help.
func TestAFailedMemberOfTheCatalogIsNamed(t *testing.T) {
	t.Parallel()
	n, err := Open(t.Context(), inMemory(nil))
	if err != nil {
		t.Fatal(err)
	}
	closeAtEnd(t, n)
	spec := engine.Spec{
		Group: n.catalog.Group(), Member: 1, Name: catalog.GroupName, Type: catalog.TypeName,
		Config: []byte("of another version"),
	}
	if err := n.host.Lifecycle.Start(spec); err != nil {
		t.Fatal(err)
	}
	for info, _ := n.host.Directory.Info(n.catalog.Group()); info.Failed == nil; info, _ = n.host.Directory.Info(n.catalog.Group()) {
		time.Sleep(time.Millisecond)
	}
	s, err := n.Status(t.Context())
	if err != nil || len(s.Problems) == 0 {
		t.Fatalf("%+v, %v", s, err)
	}
	p := s.Problems[0]
	if p.Kind != "member_failed" || p.Thing != catalog.GroupName || !strings.Contains(p.Reason, "config") || !strings.Contains(p.Remedy, "restart node n1") {
		t.Errorf("%+v", p)
	}
	if err := n.Ready(); err == nil || !strings.Contains(err.Error(), p.Reason) {
		t.Errorf("ready: %v", err)
	}
}

// A program that serves /metrics itself needs no admin API.
func TestMetricsWithoutTheAdminAPI(t *testing.T) {
	t.Parallel()
	r := prometheus.NewRegistry()
	cfg := inMemory(nil)
	cfg.Registerer = r
	n, err := Activate(t.Context(), "z", cfg)
	if err != nil {
		t.Fatal(err)
	}
	names := func() map[string]bool {
		found := make(map[string]bool)
		families, err := r.Gather()
		if err != nil {
			t.Error(err)
		}
		for _, f := range families {
			found[f.GetName()] = true
		}
		return found
	}
	if now := names(); !now["raftfleet_nodes"] || !now["raftfleet_hosted_members"] {
		t.Errorf("%v", now)
	}
	if addr := n.AdminAddr(); addr != "" {
		t.Errorf("the admin API listens on %s", addr)
	}
	if err := n.Close(); err != nil {
		t.Error(err)
	}
	if left := names(); len(left) > 0 {
		t.Errorf("after Close: %v", left)
	}
}
