package lan

import (
	"context"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group/kv"
)

var (
	fleetSize = flag.Int("nodes", 3, "the nodes of the fleet that loses DNS")
	outage    = flag.Duration("outage", 4*time.Second, "how long that fleet has no DNS at least")
)

const seedsByName = "n0.test:7946,n1.test:7946,n2.test:7946"

func (l *lan) startNamed(count int) []*host {
	hosts := l.addHosts(count, true)
	hosts[0].start(hosts[0].byName()...)
	for _, h := range hosts[1:] {
		h.start(append(h.byName(), "--join", seedsByName, "--join-only")...)
	}
	l.awaitReady(hosts...)
	return hosts
}

// put writes to one of many groups, so that calls need connections that were idle or never made.
func put(ctx context.Context, c *client.Client, i int) error {
	_, err := kv.Put.Call(ctx, c, fmt.Sprint("g", i%groups), kv.PutArgument{Key: "k", Value: fmt.Sprint(i)})
	return err
}

const groups = 40

func TestHazard497_AFleetServesWithoutDNS(t *testing.T) {
	inLAN(t, func(l *lan) {
		hosts := l.startNamed(*fleetSize)
		for i := range groups {
			_, err := hosts[0].request(http.MethodPost, fmt.Sprint("/v1/groups/g", i), `{"type": "kv", "replicas": 3}`)
			l.must(err)
		}
		// The client can reach only the node that restarts, so it must connect again too.
		restarts := hosts[1]
		stays, moves := l.client(hosts[0]), l.client(restarts)
		l.must(put(l.Context(), moves, 0))
		l.must(put(l.Context(), stays, 0))

		l.dns.behave(silent, silent)
		ctx, stop := context.WithCancel(l.Context())
		var load sync.WaitGroup
		defer load.Wait()
		defer stop()
		calls := 0
		load.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
				if calls++; put(l.Context(), stays, calls) != nil {
					l.Errorf("call %d has failed", calls)
				}
			}
		})
		time.Sleep(*outage / 2)
		kill(restarts.node)
		restarts.start()
		l.awaitReady(restarts)
		l.must(put(l.Context(), moves, 1))
		l.dns.behave(fails, fails)
		time.Sleep(*outage / 2)
		l.await("the outage is reported", func() bool { return reports(hosts[0].status(), "address_unresolved") })
		stop()
		load.Wait()
		l.Logf("%d calls", calls)
	})
}

func (l *lan) client(of *host) *client.Client {
	c, err := client.New(client.Config{Addresses: []string{of.dnsName}, Token: token, CallTimeout: 30 * time.Second})
	l.must(err)
	l.Cleanup(func() { c.Close() })
	return c
}

func reports(s view.Status, kind string) bool {
	return slices.ContainsFunc(s.Problems, func(p view.Problem) bool { return p.Kind == kind })
}

func TestAFleetStartsWhileTheFirstNameServerIsSilent(t *testing.T) {
	inLAN(t, func(l *lan) {
		hosts := l.addHosts(3, true)
		hosts[0].start()
		l.awaitReady(hosts[0])
		l.dns.behave(silent, answers)
		hosts[1].start(append(hosts[1].byName(), "--join", "n0.test:7946", "--join-only")...)
		// Until it knows where the fleet is, the third node takes the address of its default route.
		hosts[2].configure("ip link add nat type bridge; ip addr add 10.0.2.15/24 dev nat; ip link set nat up")
		hosts[2].configure("ip route add default dev nat")
		hosts[2].start("--join", "n0.test:7946", "--join-only")
		l.await("all nodes are active at their addresses", func() bool {
			s := hosts[0].status()
			isWrong := func(n view.Node) bool { return n.State != "active" || strings.HasPrefix(n.Addr, "10.0.2.") }
			return len(s.Nodes) == 3 && !slices.ContainsFunc(s.Nodes, isWrong)
		})
	})
}

func TestHazard498_NodesAdvertiseAddressesThatOthersReach(t *testing.T) {
	inLAN(t, func(l *lan) {
		const docker = "ip link add docker0 type bridge; ip addr add 172.17.0.1/16 dev docker0; ip link set docker0 up"
		hosts := l.addHosts(3, false) // they have only IPv6, and no default route
		hosts[0].configure(docker)
		var seeds []string
		for _, h := range hosts {
			seeds = append(seeds, net.JoinHostPort(h.v6, "7946"))
		}
		for _, h := range hosts {
			h.start("--join", strings.Join(seeds, ","), "--local")
		}
		l.awaitReady(hosts...)
		hosts[1].configure(docker + "; ip route add default dev docker0")
		time.Sleep(2 * time.Second) // two looks at the address
		for _, h := range hosts {
			if log, _ := os.ReadFile(h.logPath()); strings.Contains(string(log), "172.17.0.1") {
				l.Errorf("%s has used the address of the bridge", h.name)
			}
		}
		l.awaitReady(hosts...)
	})
}

func TestANameWithBothFamiliesLeadsIntoTheFleet(t *testing.T) {
	inLAN(t, func(l *lan) {
		hosts := l.addHosts(3, true)
		hosts[0].start("--fleet", "shop")
		l.awaitReady(hosts[0])
		l.dns.set("shop.test", hosts[0].v4, hosts[0].v6, hosts[1].v4, hosts[1].v6, hosts[2].v4, hosts[2].v6)
		hosts[1].start("--fleet", "shop", "--join", "shop.test:7946", "--join-only")
		l.awaitReady(hosts[1])

		// The third node has a copy of another node's settings.
		hosts[2].start("--fleet", "shop", "--join", "shop.test:7946", "--join-only",
			"--advertise-listen", hosts[1].v4+":7947")
		l.await("the shared address is reported", func() bool { return reports(hosts[0].status(), "address_shared") })
	})
}

// A fleet that misses a node at this address would have had no chance to find it.
func TestANodeCreatesNoFleetBeforeItHasAnAddress(t *testing.T) {
	inLAN(t, func(l *lan) {
		h := l.addHosts(1, true)[0]
		l.dns.behave(fails, fails)
		h.start(append(h.byName(), "--local")...)
		time.Sleep(4 * time.Second) // twice as long as it listens
		if log, _ := os.ReadFile(h.logPath()); strings.Contains(string(log), "created a fleet") {
			l.Error("the node has created a fleet")
		}
		l.dns.behave(answers, answers)
		l.awaitReady(h)
	})
}
