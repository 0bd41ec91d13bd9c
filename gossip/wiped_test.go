package gossip

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
)

// The first node of a fleet has no join address. It loses its data and restarts before anybody misses it.
func TestHazard154_AFreshNodeJoinsThoseThatProbeItsAddress(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	c := w.config(1)
	c.Meta.Fleet = 7
	adjust := c.adjust
	c.adjust = func(c *memberlist.Config) {
		adjust(c)
		c.RetransmitMult = 0 // news is sent once
	}
	other, fresh := w.start(c), w.start(w.config(2))
	probe := func(addr string) {
		_, _ = other.list.Ping(processName(3, 1), net.UDPAddrFromAddrPort(netip.MustParseAddrPort(addr)))
	}
	probe(other.Addr()) // this takes the news about itself along, which a fleet that has run for a while does not have
	for end := time.Now().Add(patience); !allSee([]*Gossip{fresh}, other); probe(fresh.Addr()) {
		if time.Now().After(end) {
			t.Fatal("the fresh node does not find its fleet")
		}
	}
}

func TestTheSenderOfAMistakenProbeIsReadFromTheLog(t *testing.T) {
	for text, want := range map[string]string{
		"Got ping for unexpected node 'a' from=127.0.0.1:7946":               "127.0.0.1:7946",
		"Got ping for unexpected node 'a' from=127.0.0.9:1' from=[::1]:7946": "[::1]:7946",
		"Got ping for unexpected node a from=127.0.0.1:50000":                "", // over TCP, from a port where nobody listens
		"Got ping for unexpected node 'a' from=<unknown address>":            "",
	} {
		if addr, ok := mistakenBy(text); ok != (want != "") || ok && addr != want {
			t.Errorf("%s: %q, %v", text, addr, ok)
		}
	}
}
