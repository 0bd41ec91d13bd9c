package nodes_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/offline"
)

func TestANodeThatHasNotJoinedTellsWhatItLooksFor(t *testing.T) {
	t.Parallel()
	list := append(freeAddrs(t, 2), "127.0.0.1:1", "127.0.0.1:2", "nowhere.invalid:7946")
	n := open(t, listed(t, "n1", list[0], list), "zone-0")
	open(t, listed(t, "n2", list[1], list), "zone-1")
	var s view.Status
	eventually(t, "both listed nodes and the bad addresses are known", func() bool {
		var err error
		s, err = n.Status(t.Context())
		return err == nil && s.Joining != nil && s.Joining.ListedSeen == 2 && len(s.Joining.Errors) == 3 && s.Joining.State == view.JoiningSearches
	})
	j := s.Joining
	if s.Node != "n1" || s.FleetID != 0 || j.ListedWanted != 3 || j.Zone != "zone-0" || j.Join[2] != "127.0.0.1:1" || j.Errors[0].Addr != "127.0.0.1:1" || !strings.Contains(j.Errors[0].Reason, "refused") {
		t.Errorf("%+v, %+v", s, j)
	}
	p, ok := problemOf(s, "not_joined")
	if !ok || p.Thing != "n1" || !strings.Contains(p.Reason, "2 of 5 listed nodes") || !strings.Contains(p.Reason, "127.0.0.1:1") || !strings.Contains(p.Reason, "DNS does not know") || !strings.Contains(p.Remedy, "--join") {
		t.Errorf("%+v", p)
	}

	// Requests that need a fleet all get the same error, and get it at once: these requests have no deadline.
	c := clientOf(t, n)
	_, listed := httpapi.Ask(t.Context(), c, api.Nodes, api.About{})
	_, shown := httpapi.Ask(t.Context(), c, api.GroupStatus, api.About{Group: "g"})
	_, called := c.Call(t.Context(), httpapi.Operation{Group: "g", Name: "add", Argument: []byte("1")}, "")
	_, kept := httpapi.Ask(t.Context(), c, api.Archives, api.About{})
	for what, err := range map[string]error{
		"nodes": listed, "group": shown, "call": called, "archives": kept,
		"add": c.AddGroup(t.Context(), "g", "counter", 3, false), "drain": httpapi.Drain.Send(t.Context(), c, "n1", httpapi.NothingBody{}), "drop": httpapi.DropArchive.Send(t.Context(), c, "g", httpapi.NothingBody{}),
		"ready": c.Ready(t.Context()),
	} {
		if err == nil || !strings.Contains(err.Error(), "of 5 listed nodes") || httpapi.RemedyOf(err) == "" {
			t.Errorf("%s: %v; %s", what, err, httpapi.RemedyOf(err))
		}
		if what != "ready" && httpapi.KindOf(err) != httpapi.KindUnavailable {
			t.Errorf("%s: %s", what, httpapi.KindOf(err))
		}
	}
	if _, err := n.Nodes(t.Context()); !errors.Is(err, rpc.ErrNotActive) {
		t.Errorf("nodes of a node without a fleet: %v", err)
	}
}

func TestANodeThatWasNotActivatedSaysSo(t *testing.T) {
	t.Parallel()
	s, err := open(t, testConfig(t, "n1"), "").Status(t.Context())
	if err != nil || s.Joining == nil || s.Joining.State != view.JoiningNotActivated {
		t.Fatalf("%+v, %v", s, err)
	}
	if p, ok := problemOf(s, "not_joined"); !ok || !strings.Contains(p.Remedy, "activate it") {
		t.Errorf("%+v", p)
	}
}

// A fleet refuses a node that belongs to another fleet, and both report why.
func TestANodeOfAnotherFleetIsAProblemWithBothFleets(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t, "stray")
	stray, err := fleet.Activate(t.Context(), "zone-0", cfg)
	if err != nil {
		t.Fatal(err)
	}
	own, err := stray.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := stray.Close(); err != nil {
		t.Fatal(err)
	}
	other := startFleet(t, 1, 1)[0]
	s, err := other.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	cfg.Join = []string{other.GossipAddr()}
	stray = open(t, cfg, "zone-0")
	for _, n := range []*fleet.Node{stray, other} {
		eventually(t, n.Name()+" tells of the other fleet", func() bool {
			now, err := n.Status(t.Context())
			p, ok := problemOf(now, "other_fleet")
			return err == nil && ok && strings.Contains(p.Reason, own.FleetID.String()) && strings.Contains(p.Reason, s.FleetID.String()) && strings.Contains(p.Remedy, "join addresses")
		})
	}
}

func TestWhatIsNotThereIsAnsweredWithWhatIs(t *testing.T) {
	t.Parallel()
	n := startFleet(t, 1, 1)[0]
	c := clientOf(t, n)
	if err := c.AddGroup(t.Context(), "g", "conter", 1, false); httpapi.KindOf(err) != httpapi.KindNotFound || !strings.Contains(err.Error(), "only these: counter") {
		t.Errorf("an unknown type: %v", err)
	}
	if err := c.AddGroup(t.Context(), "g", "counter", 1, false); err != nil {
		t.Fatal(err)
	}
	_, asQuery := c.Query(t.Context(), httpapi.Operation{Group: "g", Name: "add", Argument: []byte("1")}, false, 0)
	_, asCommand := c.Call(t.Context(), httpapi.Operation{Group: "g", Name: "get"}, "")
	_, expired := c.Call(t.Context(), httpapi.Operation{Group: "g", Name: "add", Argument: []byte("1")}, "00000000000000aa-0000000000000007")
	var e *httpapi.Error
	if !errors.As(expired, &e) || e.Kind != httpapi.KindUnknownOutcome || e.CommandID != "" {
		t.Errorf("an id that repeats nothing: %+v", expired)
	}
	_, misspelled := c.Call(t.Context(), httpapi.Operation{Group: "g", Name: "ad"}, "")
	for _, x := range []struct {
		err          error
		says, remedy string
	}{
		{asQuery, "is a command and not a query", "fleetctl call g add"},
		{asCommand, "is a query and not a command", "fleetctl query g get"},
		{misspelled, `has no command "ad"`, "its commands: add integer, slow, slower; its queries: get"},
	} {
		if httpapi.KindOf(x.err) != httpapi.KindNotFound || !strings.Contains(x.err.Error(), x.says) || httpapi.RemedyOf(x.err) != x.remedy {
			t.Errorf("%v; %s", x.err, httpapi.RemedyOf(x.err))
		}
	}
}

func TestArchivesAreListedAndDropped(t *testing.T) {
	n := startFleet(t, 1, 1)[0]
	if err := n.AddConsensusGroup(t.Context(), "g", 1, counterType); err != nil {
		t.Fatal(err)
	}
	mustAdd(t, n, "g", 5, 5)
	if err := n.RemoveConsensusGroup(t.Context(), "g", fleet.Keep()); err != nil {
		t.Fatal(err)
	}
	client := open(t, testConfig(t, "client", n.GossipAddr()), "")
	for _, asked := range []*fleet.Node{n, client} {
		eventually(t, "the archive is listed", func() bool {
			a, err := asked.Archives(t.Context())
			return err == nil && len(a) == 1 && a[0].Name == "g" && a[0].Type == "counter" && time.Since(a[0].Removed) < time.Hour
		})
	}
	if err := client.DropArchive(t.Context(), "g"); err != nil {
		t.Fatal(err)
	}
	if err := n.DropArchive(t.Context(), "g"); !errors.Is(err, fleet.ErrNoArchive) {
		t.Errorf("dropping it twice: %v", err)
	}
	if err := n.AddConsensusGroup(t.Context(), "g", 1, counterType, fleet.Restore()); !errors.Is(err, fleet.ErrNoArchive) {
		t.Errorf("restoring what was dropped: %v", err)
	}
	err := clientOf(t, n).AddGroup(t.Context(), "g", "", 1, true)
	if httpapi.KindOf(err) != httpapi.KindNotFound || !strings.Contains(err.Error(), "no archive of this name") || httpapi.RemedyOf(err) != "see fleetctl archive ls" {
		t.Errorf("restoring a type that nobody knows: %v; %s", err, httpapi.RemedyOf(err))
	}
}

// A query of a group without a quorum ends within the caller's time. The error names the reason and the remedy.
func TestAQueryWithoutAQuorumSaysSo(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	nodes := startFleet(t, 3, 3)
	if err := nodes[0].AddConsensusGroup(t.Context(), "g", 3, counterType); err != nil {
		t.Fatal(err)
	}
	mustAdd(t, nodes[0], "g", 1, 1)
	for _, n := range nodes[1:] {
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
	}
	eventually(t, "the voters that are missed are named", func() bool {
		s, err := nodes[0].Status(t.Context())
		p, ok := problemOf(s, "catalog_no_leader")
		return err == nil && ok && strings.Contains(p.Reason, "not heard: n2, n3") && strings.Contains(p.Remedy, "bring back 1 of them")
	})
	c := clientOf(t, nodes[0])
	var err error
	eventually(t, "the node answers within the caller's time", func() bool { // a busy machine may delay an answer
		ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
		defer cancel()
		_, err = c.Query(ctx, httpapi.Operation{Group: "g", Name: "get"}, false, 0)
		return !errors.Is(err, context.DeadlineExceeded)
	})
	if httpapi.KindOf(err) != httpapi.KindUnavailable || strings.Contains(httpapi.RemedyOf(err), "address") || !strings.Contains(httpapi.RemedyOf(err), "group show g") && !strings.Contains(httpapi.RemedyOf(err), "status") {
		t.Errorf("%v; %s", err, httpapi.RemedyOf(err))
	}
}

func TestAJoinAddressIsCheckedBeforeTheNodeStarts(t *testing.T) {
	for _, addr := range []string{"h", "h:", ":1", "h:0", "h:x", "h:70000"} {
		if err := (fleet.Config{InMemory: true, Join: []string{"ok:1", addr}}).Validate(); err == nil || !strings.Contains(err.Error(), "Config.Join") || !strings.Contains(err.Error(), addr) {
			t.Errorf("%q: %v", addr, err)
		}
	}
	for _, addr := range []string{"127.0.0.1:70000", "127.0.0.1:x", "127.0.0.1:-1"} {
		if err := (fleet.Config{InMemory: true, Listen: addr}).Validate(); err == nil || !strings.Contains(err.Error(), "Config.Listen") {
			t.Errorf("%q: %v", addr, err)
		}
	}
}

func TestAListenAddressOutOfReachIsWarnedOf(t *testing.T) {
	if !offline.Isolated(t) {
		return
	}
	for gossip, want := range map[string]bool{"": false, "192.0.2.7:7946": true} {
		var log syncBuffer
		cfg := testConfig(t, "n1")
		cfg.AdvertiseGossip = gossip
		cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
		open(t, cfg, "")
		if got := strings.Contains(log.String(), "cannot connect to it"); got != want {
			t.Errorf("gossip at %q: warned %v\n%s", gossip, got, log.String())
		}
	}
}
