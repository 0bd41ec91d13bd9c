package nodes_test

//lint:file-ignore SA1019 These tests check that deprecated names keep working.

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

func openAsInRelease1(t *testing.T, c fleet.Config) *fleet.Node {
	t.Helper()
	c.InMemory, c.Local, c.Logger = true, c.Name != "d", slog.New(slog.DiscardHandler) // d gets the longer time to find a
	n, err := fleet.Open(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	return n
}

func answered[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// Without Founders, a would create a fleet alone, and c would never create one.
func TestFoundersCreateOneFleetWithoutAJoinList(t *testing.T) {
	t.Parallel()
	a := openAsInRelease1(t, fleet.Config{Name: "a", Founders: 2})
	if j := answered(a.Status(t.Context())).Joining; j == nil || j.FoundersSeen != 1 || j.FoundersWanted != 2 {
		t.Fatalf("alone it is at %+v", j)
	}
	b := openAsInRelease1(t, fleet.Config{Name: "b", Founders: 2, Join: []string{a.GossipAddr()}, RejoinInterval: 100 * time.Millisecond})
	silent := answered(net.ListenPacket("udp", "127.0.0.1:0"))
	defer silent.Close()
	alone := openAsInRelease1(t, fleet.Config{Name: "c", Founders: 1, Join: []string{silent.LocalAddr().String()}})
	var activated sync.WaitGroup
	for _, n := range []*fleet.Node{a, b, alone} {
		activated.Go(func() {
			if err := n.Activate(t.Context(), "z"); err != nil {
				t.Error(err)
			}
		})
	}
	activated.Wait()
	joins := openAsInRelease1(t, fleet.Config{Name: "d", Founders: 1, Join: []string{a.GossipAddr()}})
	if err := joins.Activate(t.Context(), "z"); err != nil {
		t.Fatal(err)
	}
	of := func(n *fleet.Node) fleet.FleetID { return answered(n.Status(t.Context())).FleetID }
	if of(a) != of(b) || of(a) != of(joins) || of(a) == of(alone) {
		t.Errorf("the fleets of a, b, c and d are %s, %s, %s and %s", of(a), of(b), of(alone), of(joins))
	}
}

func TestAProgramOfRelease1(t *testing.T) {
	t.Parallel()
	ctx, elected := t.Context(), make(chan string, 10)
	hooked := group.Define("hooked", func() *int { return new(int) }).Hooks(group.Hooks{OnElected: func(name string, _ uint64) { elected <- name }})
	n := openAsInRelease1(t, fleet.Config{Name: "a", Admin: "127.0.0.1:0", Settle: 7 * time.Second, Types: []group.Type{hooked}})
	if _, err := n.Nodes(ctx); !errors.Is(err, fleet.ErrNotActive) {
		t.Errorf("before Activate: %v", err)
	}
	if err := errors.Join(n.Activate(ctx, "z"), n.AddConsensusGroup(ctx, "g", 1, hooked)); err != nil {
		t.Fatal(err)
	}
	if name := <-elected; name != "g" {
		t.Errorf("the hook was called for %q", name)
	}
	limit := func(name string) string {
		all := answered(n.Limits(ctx))
		return all[slices.IndexFunc(all, func(l view.BalanceLimit) bool { return l.Name == name })].Value
	}
	if got := limit("stabilization_window"); got != "7s" {
		t.Errorf("Settle makes the window %s", got)
	}
	former := map[string]string{"settle": "1s", "settle_most": "2s", "rest": "3s", "brake_percent": "4", "epsilon_percent": "6", "most_per_zone": "7"}
	if err := n.SetLimits(ctx, former); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"stabilization_window": "1s", "stabilization_max": "2s", "cooldown": "3s", "safety_hold_percent": "4", "tolerance_percent": "6", "max_per_zone": "7"} {
		if got := limit(name); got != want {
			t.Errorf("%s is %s, want %s", name, got, want)
		}
	}
	if d := answered(n.NodeDetail(ctx, "a")); !slices.Equal(d.Groups, []view.HostedMember{{Group: "g", Role: "leader", Target: true}}) {
		t.Errorf("the node has %+v", d.Groups)
	}
	for path, wanted := range map[string][]string{
		"/v1/status":           {`"catalogue":{"leader":"a"`, `"catalog":{"leader":"a"`},
		"/v1/balance/skew":     {`"share":1`, `"leader_share":1`, `"member_max_over_share":1`, `"leader_max_over_share":1`, `"problems":[`},
		"/v1/groups/g/explain": {`"share":1`},
		"/v1/nodes/a/drain":    {`"moved":0`},
		"/metrics":             {"\nraftfleet_catalogue_has_leader 1", "\nraftfleet_admin_request_seconds_count{path=\"/livez\"}"},
	} {
		var body []byte
		for _, path := range []string{"/livez", path} {
			r := answered(http.Get("http://" + n.AdminAddr() + path))
			body = answered(io.ReadAll(r.Body))
			r.Body.Close()
		}
		for _, want := range wanted {
			if !strings.Contains(string(body), want) {
				t.Errorf("%s has no %s:\n%s", path, want, body)
			}
		}
	}
	http.DefaultClient.CloseIdleConnections()
	if err := n.Forget(ctx, "a", false); !errors.Is(err, fleet.ErrNodeInUse) {
		t.Errorf("forget a node that is alive: %v", err)
	}
	n.Close()
	if err := n.Err(); !errors.Is(err, fleet.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
}

func TestDeprecatedFieldsOfConfigAreChecked(t *testing.T) {
	if err := (fleet.Config{}).Validate(); !errors.Is(err, fleet.ErrNoStorage) {
		t.Errorf("without storage: %v", err)
	}
	for field, c := range map[string]fleet.Config{"Founders": {Founders: 65}, "Settle": {Settle: -1}, "RejoinInterval": {RejoinInterval: -1}} {
		c.InMemory = true
		if err := c.Validate(); err == nil || !strings.Contains(err.Error(), "Config."+field) {
			t.Errorf("%s: %v", field, err)
		}
	}
}

func TestDeprecatedFieldsDoNotTravelBetweenNodes(t *testing.T) {
	for v, fields := range map[reflect.Type]string{
		reflect.TypeFor[view.Status](): "Catalogue", reflect.TypeFor[view.Joining](): "Founders", reflect.TypeFor[view.NodeDetail](): "Groups",
		reflect.TypeFor[view.DrainProgress](): "Moved", reflect.TypeFor[view.Balance](): "Held QuietFrom Rests", reflect.TypeFor[view.Skew](): "Share Problems",
		reflect.TypeFor[view.SkewNode](): "Share", reflect.TypeFor[view.SkewZone](): "Share", reflect.TypeFor[view.Candidate](): "Share",
	} {
		sent := answered(msgpack.Marshal(reflect.New(v).Interface()))
		for field := range strings.FieldsSeq(fields) {
			if bytes.Contains(sent, []byte(field)) {
				t.Errorf("%s sends %s", v, field)
			}
		}
	}
}
