package gossip

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/raftfleet/raftfleet/internal/testing/offline"
)

// names is a DNS server with one name.
type names struct{ ip atomic.Pointer[string] }

func (n *names) lookup(_ context.Context, host string) ([]net.IPAddr, error) {
	ip := n.ip.Load()
	if ip == nil {
		return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	return []net.IPAddr{{IP: net.ParseIP(*ip)}}, nil
}

func (n *names) set(ip string) { n.ip.Store(&ip) }

// The name that a node advertises appears in DNS only after the node started, and its address changes
// later. The node waits for it and follows the change. The others always see one node at the right
// address.
func TestTheAdvertisedNameIsFollowed(t *testing.T) {
	t.Parallel()
	if !offline.Isolated(t) {
		return
	}
	w := newWorld(t)
	var dns names
	c := w.config(1)
	c.Bind, c.Advertise, c.lookup = "0.0.0.0:0", "a.test:0", dns.lookup
	g := w.start(c)
	if err := g.AddrError(); err == nil || !strings.Contains(err.Error(), "DNS") || !strings.Contains(err.Error(), "a.test") {
		t.Fatalf("the reason is %v", err)
	}
	if err := g.UpdateMeta(func(m *Meta) { m.Zone = "early" }); err != nil {
		t.Errorf("before it has an address: %v", err)
	}
	dns.set("127.0.0.1")
	w.await("an address", func() bool { return strings.HasPrefix(g.Addr(), "127.0.0.1:") && g.AddrError() == nil })
	others := []*Gossip{w.start(w.config(2, g))}
	others = append(others, w.start(w.config(3, others[0])))
	all := append(others, g)
	w.await("all see all", func() bool { return allSee(all, all...) })

	dns.set("127.0.0.2")
	w.await("the new address is known", func() bool { return strings.HasPrefix(g.Addr(), "127.0.0.2:") && allSee(all, all...) })
	for _, o := range all {
		if n := len(o.Members()); n != 3 {
			t.Errorf("%d nodes are listed", n)
		}
	}
	if err := g.UpdateMeta(func(m *Meta) { m.Zone = "moved" }); err != nil {
		t.Fatal(err)
	}
	w.await("its word at the new address", func() bool { return allSee(all, all...) })

	// DNS fails: the node keeps its address, and AddrError reports the failure.
	dns.ip.Store(nil)
	w.await("the failure is told", func() bool { return g.AddrError() != nil })
	if !strings.HasPrefix(g.Addr(), "127.0.0.2:") || !allSee(all, all...) {
		t.Error("it gave its address up")
	}
}

// A node that is not heard after a change of the address must not count as alive forever.
func TestWhoEndsWhileTheAddressChangesIsMissed(t *testing.T) {
	table := newTable("1-1")
	at := time.Unix(1, 0)
	table.join("1-1", 1, Meta{Node: 1}, "a:1", at)
	table.join("2-1", 1, Meta{Node: 2}, "b:1", at)
	table.join("3-1", 1, Meta{Node: 3}, "c:1", at)
	table.renew("1-2", at)
	table.join("1-2", 2, Meta{Node: 1}, "a:2", at)
	table.join("2-1", 1, Meta{Node: 2}, "b:1", at)
	g := &Gossip{table: table, signal: make(chan struct{}, 1)}
	g.started = 2
	g.dropUnconfirmed()
	for _, m := range g.Members() {
		if want := m.Node != 3; m.Alive != want {
			t.Errorf("node %s: alive %v", m.Node, m.Alive)
		}
	}
}

// It is not parallel, since another start would come between the two.
func TestStartsAtOneClockReadingAreOrdered(t *testing.T) {
	now := time.Unix(1e9, 0)
	if first, second := startTime(now), startTime(now); second <= first {
		t.Errorf("%d follows %d", second, first)
	}
}

func TestANameWithBothFamiliesIsAdvertisedAsItIsBound(t *testing.T) {
	c := Config{Advertise: "a.test:1", lookup: func(context.Context, string) ([]net.IPAddr, error) {
		return []net.IPAddr{{IP: net.ParseIP("fd00::1")}, {IP: net.ParseIP("10.0.0.1")}}, nil
	}}
	for bound, want := range map[string]string{"0.0.0.0": "10.0.0.1", "fd00::1": "fd00::1", "fd00::2": "fd00::1"} {
		if got, _, err := c.advertiseAddr(t.Context(), "", net.ParseIP(bound)); got != want {
			t.Errorf("bound to %s: %s, %v", bound, got, err)
		}
	}
}

func TestOnlyTheMachinesOwnNameStandsForThisNode(t *testing.T) {
	g := &Gossip{config: Config{Bind: "0.0.0.0:7946"}, bindIP: net.IPv4zero}
	g.addr, g.list = "10.0.0.1:7946", new(memberlist.Memberlist)
	for entry, want := range map[string]bool{"n0:7946": true, "n0:7956": false, "localhost:7946": false} {
		if got := g.isOwnName(entry, []string{"127.0.1.1:7946"}); got != want {
			t.Errorf("%s: %t", entry, got)
		}
	}
}
