package gossip

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/daemon/ports"
)

func TestSeedsTellWhoIsThereOrWhyNobodyIs(t *testing.T) {
	w := newWorld(t)
	log := w.log()
	c := w.config(1)
	c.Bind = ports.ForTest(t)
	c.Join = []string{"127.0.0.1:1", "nowhere.invalid:7946", c.Bind}
	c.Meta.Fleet = 41 // without a fleet it would join a node of another test that probes this port, and not be alone
	c.Logger = log.logger()
	alone := w.start(c)
	var s []Seed
	w.await("both were tried, which is said after that", func() bool {
		s = alone.Seeds()
		return s[0].Err != nil && s[1].Err != nil && log.count("waiting for another node") > 0
	})
	if s[0].Addr != "127.0.0.1:1" || s[0].At.IsZero() || s[0].Node != 0 || !strings.Contains(s[0].Err.Error(), "connection refused") || strings.Contains(s[0].Err.Error(), "occurred") {
		t.Errorf("%+v", s[0])
	}
	if s[1].Node != 0 || !strings.Contains(s[1].Err.Error(), "DNS") || !strings.Contains(s[1].Err.Error(), "nowhere.invalid") {
		t.Errorf("%+v", s[1])
	}
	if s[2].Node != 1 || s[2].Err != nil {
		t.Errorf("its own address: %+v", s[2])
	}
	log.mu.Lock()
	lines := slices.Clone(log.lines)
	log.mu.Unlock()
	for _, line := range lines {
		if strings.Contains(line, "could not join") && (strings.Contains(line, "occurred") || strings.Contains(line, `\n`)) {
			t.Errorf("not one readable line: %s", line)
		}
		if strings.Contains(line, "level=WARN") {
			t.Errorf("a warning although the others may just not have started yet: %s", line)
		}
	}
	if log.count("waiting for another node") != 1 {
		t.Errorf("not said once: %q", lines)
	}
	// What is certainly wrong is a warning at once, and so is what lasts.
	refused, key := errors.New("dial tcp 127.0.0.1:1: connect: connection refused"), errors.New("no installed keys could decrypt the message")
	alone.sayUnreached("127.0.0.1:1", true, 0, key)
	alone.sayUnreached("127.0.0.1:1", true, startsWithin, refused)
	if log.count("level=WARN msg=\"could not join") != 2 {
		t.Errorf("no warnings: %q", log.lines)
	}

	// When a node answers there, the error disappears.
	c = w.config(2)
	c.Join = []string{strings.Replace(alone.Addr(), "127.0.0.1", "localhost", 1)}
	joined := w.start(c)
	w.await("joined", func() bool { return joined.Seeds()[0].Node == 1 })
	if s := joined.Seeds()[0]; s.Err != nil {
		t.Errorf("%+v", s)
	}
}

func TestALinkLocalSeedIsExplained(t *testing.T) {
	var c Config
	if _, err := c.resolveAddr(t.Context(), "[fe80::1%eth0]:7946"); !errors.Is(err, errLinkLocal) {
		t.Errorf("got %v, want %v", err, errLinkLocal)
	}
}

func TestANameOfSeveralNodesIsNoSeedOfOne(t *testing.T) {
	for resolved, want := range map[string]bool{
		"": false, "10.0.0.1:1": false, "10.0.0.1:1 [fe80::1]:1": false, "10.0.0.1:1 10.0.0.2:1": true, "[fe80::1]:1 [fe80::2]:1": true,
	} {
		if got := several(strings.Fields(resolved)); got != want {
			t.Errorf("%q: %v", resolved, got)
		}
	}
}

// If the node at a join address advertises another address, Seeds reports it.
func TestASeedThatAdvertisesAnotherAddress(t *testing.T) {
	w := newWorld(t)
	c := w.config(1)
	c.Advertise = "127.0.0.1:1"
	hidden := w.start(c)
	bound := hidden.transport.NetTransport
	c = w.config(2)
	c.Join = []string{hostPort([]byte{127, 0, 0, 1}, uint16(bound.GetAutoBindPort()))}
	g := w.start(c)
	w.await("it was tried", func() bool { return g.Seeds()[0].Err != nil })
	if err := g.Seeds()[0].Err; !strings.Contains(err.Error(), "--advertise-gossip") {
		t.Error(err)
	}
}
