package client_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

func directTo(seed int) client.Config {
	return client.Config{Addresses: []string{mockAddress(seed)}, Direct: true}
}

func (m *mockNetwork) expectCallsAt(c *client.Client, want ...string) {
	m.t.Helper()
	time.Sleep(2 * time.Minute)
	if got := m.reached(c); !slices.Equal(got, want) {
		m.t.Fatalf("calls go to %v; want %v", got, want)
	}
}

func TestOnlyADirectClientConnectsToOtherNodes(t *testing.T) {
	withMocks(t, func(t *testing.T, m *mockNetwork) {
		m.add(1, "")
		other := m.add(2, "")
		m.expectCallsAt(m.connect(client.Config{Addresses: []string{"n1"}}), "n1:7900")
		is(t, 0)(m.read(0, &other.tokens), nil)
		m.expectCallsAt(m.connect(directTo(1)), "n1:7900", "n2:7900")
	})
}

func TestADirectClientFollowsAFleetWhoseNodesAreAllReplaced(t *testing.T) {
	withMocks(t, func(t *testing.T, m *mockNetwork) {
		m.add(1, "")
		config := directTo(1)
		config.MaxLearnedNodes = 1
		c := m.connect(config)
		for id := 2; id <= 4; id++ {
			m.add(id, "")
			time.Sleep(5 * time.Second)
			m.change(func() { m.listed = m.listed[1:] })
			time.Sleep(10 * time.Second)
			m.lead(mockAddress(id-1), nil)
			m.expectCallsAt(c, mockAddress(id))
		}
	})
}

func TestHazard440_AReusedAddressGetsNoToken(t *testing.T) {
	for name, stranger := range map[string]*mockNode{
		"another fleet":   {beat: callstream.Beat{Node: 2, Fleet: 2, Ready: true}},
		"another node":    {beat: callstream.Beat{Node: 3, Fleet: 1, Ready: true}},
		"another program": {beat: callstream.Beat{Node: 2, Fleet: 1, Ready: true}, noDirectory: true},
	} {
		t.Run(name, func(t *testing.T) {
			withMocks(t, func(t *testing.T, m *mockNetwork) {
				m.add(1, "")
				m.add(2, "")
				c := m.connect(directTo(1))
				m.expectCallsAt(c, "n1:7900", "n2:7900")
				m.lead("n2:7900", stranger)
				is(t, 0)(m.read(time.Minute, &stranger.tokens), nil)
				m.expectCallsAt(c, "n1:7900")
			})
		})
	}
}

func TestHazard440_ADirectClientStaysWithItsFleet(t *testing.T) {
	withMocks(t, func(t *testing.T, m *mockNetwork) {
		m.add(1, "")
		own := m.add(2, "")
		c, plain := m.connect(directTo(1)), m.connect(client.Config{Addresses: []string{"n1"}})
		m.expectCallsAt(c, "n1:7900", "n2:7900")
		m.lead("n1:7900", &mockNode{address: "other", beat: callstream.Beat{Node: 9, Fleet: 2, Ready: true}})
		m.expectCallsAt(c, "n2:7900")
		m.expectCallsAt(plain, "other") // as after a restore

		m.lead("n2:7900", nil)
		time.Sleep(time.Hour)
		_, err := c.Query(t.Context(), "a", nil)
		fails(t, err, client.ErrUnreachable, group.NotProposed)
		if !strings.Contains(err.Error(), "create a new client") {
			t.Error(err)
		}
		m.lead("n2:7900", own)
		m.expectCallsAt(c, "n2:7900")
	})
}

func TestADirectClientRefusesAddressesOfTwoFleets(t *testing.T) {
	withMocks(t, func(t *testing.T, m *mockNetwork) {
		m.add(1, "")
		m.lead("n9:7900", &mockNode{beat: callstream.Beat{Node: 9, Fleet: 2, Ready: true}})
		c := m.connect(client.Config{Addresses: []string{"n1", "n9"}, Direct: true})
		time.Sleep(time.Second)
		_, err := c.Query(t.Context(), "a", nil)
		fails(t, err, group.ErrInvalidArgument, group.NotProposed)
	})
}

func TestADirectClientLimitsItsConnectionsAndReturnsToItsZone(t *testing.T) {
	withMocks(t, func(t *testing.T, m *mockNetwork) {
		for id := 1; id <= 10; id++ {
			m.add(id, "far")
		}
		near, config := m.add(11, "near"), directTo(1)
		config.Zone, config.MaxLearnedNodes = "near", 2
		c := m.connect(config)
		m.expectCallsAt(c, near.address)
		m.lead(near.address, nil)
		is(t, 3)(m.read(5*time.Minute, &m.open), nil)
		is(t, 3)(len(m.reached(c)), nil)
		m.lead(near.address, near)
		m.expectCallsAt(c, near.address)
		is(t, 3)(m.read(0, &m.open), nil)
		is(t, 4)(m.read(0, &m.peak), nil)
	})
}

func TestADirectClientConnectsOnceToANodeWithAnAlias(t *testing.T) {
	withMocks(t, func(t *testing.T, m *mockNetwork) {
		m.lead("alias:7900", m.add(1, ""))
		m.lead("balancer:7900", m.add(2, ""))
		m.add(3, "")
		c := m.connect(client.Config{Addresses: []string{"alias", "balancer"}, Direct: true})
		m.expectCallsAt(c, "n1:7900", "n2:7900", "n3:7900")
		is(t, 3)(m.read(0, &m.peak), nil)
	})
}

func TestBehindAProxyADirectClientKeepsItsBackoff(t *testing.T) {
	withMocks(t, func(t *testing.T, m *mockNetwork) {
		m.add(1, "")
		m.add(2, "")
		m.lead("n2:7900", nil)
		c := m.connect(directTo(1))
		for range 300 {
			m.change(func() {})
			time.Sleep(time.Second)
		}
		is(t, "n1:7900")(strings.Join(m.reached(c), " "), nil)
		m.change(func() {
			if dials := m.dials["n2:7900"]; dials < 5 || dials > 20 {
				t.Errorf("the client has dialed an unreachable node %d times in 5 minutes", dials)
			}
		})
	})
}

func TestADirectClientAsksOnlyNodesThatHaveADirectory(t *testing.T) {
	withMocks(t, func(t *testing.T, m *mockNetwork) {
		first := m.add(1, "")
		first.noDirectory = true
		m.add(2, "")
		m.expectCallsAt(m.connect(directTo(1)), "n1:7900")
		is(t, 0)(m.read(time.Minute, &first.unknown), nil)
	})
}
