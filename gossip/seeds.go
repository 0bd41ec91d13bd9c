package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/transport/hostdial"
)

// Seed is one entry of Config.Join and the node that was found there.
type Seed struct {
	Addr string       // as configured
	Node ident.NodeID // the living node there; 0 if there is none
	At   time.Time    // of the last attempt; zero before the first
	Err  error        // one line: why no node is known there; ErrForeignFleet for a node of another fleet

	// Fleet is the fleet to which the entry leads, or 0. Unlike Node, it is also set for a name that stands for several
	// nodes, and for a node that advertises another address.
	Fleet ident.FleetID
}

// seed is one entry of Config.Join. Its name is resolved in every round, because it may not exist
// yet or may change.
type seed struct {
	addr     string
	resolved []string // host:port, from the last successful lookup
	at       time.Time
	err      error // of the last attempt: the lookup, or joining the node there
	asking   bool  // a lookup is running

	isOwnName bool // resolved has this node's address in place of loopback
}

const (
	// dnsTimeout limits one lookup.
	dnsTimeout = hostdial.LookupTimeout
	// seedPatience is how long a round of rejoin waits for lookups. Then it tries the addresses that it has.
	seedPatience = 250 * time.Millisecond
)

// lookupsPerSecond is about how often all nodes together resolve each name of Config.Join. One node does so at most
// once a second.
const lookupsPerSecond = 4

// followSeeds starts a round of rejoin when a name of Config.Join gets a new address. While no node is missing, rounds
// are so rare that fresh nodes behind the names would create a fleet of their own before the next one.
func (g *Gossip) followSeeds() {
	for {
		_, living, _ := g.absent()
		pause := min(max(time.Duration(living)*time.Second/lookupsPerSecond, time.Second), maxRejoinPause)
		select {
		case <-g.ctx.Done():
			return
		case <-g.left:
			return
		case <-time.After(jitter(pause)):
		}
		if g.resolveSeeds() {
			g.lookAgain()
		}
	}
}

// hasName reports whether the host of an address needs a lookup.
func hasName(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	return net.ParseIP(host) == nil
}

// isSeed reports whether an entry of Config.Join resolves to the address.
func (g *Gossip) isSeed(addr string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.ContainsFunc(g.seeds, func(s seed) bool { return slices.Contains(s.resolved, addr) })
}

// resolveSeeds looks up all entries, and reports whether any has new addresses. A slow lookup goes on in the
// background, and starts a round of rejoin if it brings news.
func (g *Gossip) resolveSeeds() (moved bool) {
	results, gaveUp := make(chan bool), make(chan struct{})
	defer close(gaveUp)
	started := 0
	g.mu.Lock()
	for i := range g.seeds {
		if s := &g.seeds[i]; !s.asking {
			s.asking = true
			started++
			g.work.Go(func() {
				moved := g.resolveSeed(s)
				select {
				case results <- moved:
				case <-gaveUp:
					if moved {
						g.lookAgain()
					}
				}
			})
		}
	}
	g.mu.Unlock()
	impatient := time.After(seedPatience)
	for range started {
		select {
		case one := <-results:
			moved = moved || one
		case <-impatient:
			return moved
		}
	}
	return moved
}

func (g *Gossip) resolveSeed(s *seed) (moved bool) {
	ctx, cancel := context.WithTimeout(g.ctx, dnsTimeout)
	defer cancel()
	resolved, err := g.config.resolveAddr(ctx, s.addr)
	g.mu.Lock()
	defer g.mu.Unlock()
	s.asking = false
	if err == nil {
		s.isOwnName = g.isOwnName(s.addr, resolved)
	}
	if err == nil && s.isOwnName {
		resolved = []string{g.addr}
	}
	switch {
	case g.ctx.Err() != nil:
	case err != nil:
		g.note(s, err)
		if errors.Is(err, errUnknownName) && g.meta.Fleet != 0 {
			s.resolved = nil // the address may go to a node of another fleet
		}
	case !slices.Equal(s.resolved, resolved):
		s.resolved, s.err, moved = resolved, nil, true
		g.changed()
	}
	return moved
}

// isOwnName reports whether an entry has the machine's own name, which only here stands for loopback, and this node's
// port. g.mu is held.
func (g *Gossip) isOwnName(entry string, resolved []string) bool {
	host, port, _ := net.SplitHostPort(entry)
	_, bound, _ := net.SplitHostPort(g.config.Bind)
	isRemote := func(addr string) bool { return !isLoopback(addr) }
	return g.list != nil && isRemote(g.addr) && g.bindIP.IsUnspecified() && port == bound &&
		hasName(entry) && !strings.Contains(host, "localhost") && resolved != nil && !slices.ContainsFunc(resolved, isRemote)
}

// tried records the result of an attempt to join an address.
func (g *Gossip) tried(addr string, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for i := range g.seeds {
		if s := &g.seeds[i]; slices.Contains(s.resolved, addr) {
			g.note(s, err)
		}
	}
}

// note records the result of the last attempt. g.mu is held.
func (g *Gossip) note(s *seed, err error) {
	if (s.err == nil) != (err == nil) {
		g.changed() // the result of Seeds changes
	}
	s.at, s.err = time.Now(), err
}

// Seeds returns the entries of Config.Join, in their order, with the nodes that were found there.
func (g *Gossip) Seeds() []Seed {
	g.mu.Lock()
	defer g.mu.Unlock()
	at := map[string]ident.NodeID{g.addr: g.meta.Node}
	fleetAt, anyFleet := map[string]ident.FleetID{g.addr: g.meta.Fleet}, g.meta.Fleet
	for _, m := range g.listed() {
		// A crashed predecessor seems alive for a while.
		if hasFresh := at[m.Addr] != 0 && fleetAt[m.Addr] == 0; m.Alive && !hasFresh {
			at[m.Addr] = m.Node
			fleetAt[m.Addr], anyFleet = m.Fleet, cmp.Or(anyFleet, m.Fleet)
		}
	}
	out := make([]Seed, len(g.seeds))
	for i, s := range g.seeds {
		out[i] = Seed{Addr: s.addr, At: s.at}
		known := false
		for _, addr := range s.resolved {
			out[i].Fleet, known = cmp.Or(out[i].Fleet, fleetAt[addr]), known || at[addr] != 0
		}
		if !known && errors.Is(s.err, errElsewhere) {
			out[i].Fleet = anyFleet // the node there has answered, so it is one of the members
		}
		if several(s.resolved) {
			out[i].Err = fmt.Errorf("the name stands for %d addresses: list each node by a name or address of its own", len(s.resolved))
			continue
		}
		for _, addr := range s.resolved {
			if node := at[addr]; node != 0 {
				out[i].Node = node
			}
		}
		if out[i].Node == 0 && s.err != nil {
			out[i].Err = &plainError{whyNot(s.addr, s.err), s.err}
		} else if s.resolved == nil && s.asking && hasName(s.addr) {
			out[i].Err = errUnanswered
		}
	}
	return out
}

// several reports whether the addresses belong to more than one node: a node has at most one IPv4
// and one IPv6 address.
func several(resolved []string) bool {
	four := 0
	for _, addr := range resolved {
		if host, _, _ := net.SplitHostPort(addr); net.ParseIP(host).To4() != nil {
			four++
		}
	}
	return four > 1 || len(resolved)-four > 1
}

// resolveAddr resolves the host of an address. memberlist could do that too, but its lookups cannot be
// canceled.
func (c *Config) resolveAddr(ctx context.Context, addr string) ([]string, error) {
	host, text, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return nil, err
	}
	ips, err := c.resolve(ctx, host)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(ips, func(a net.IPAddr) bool { return !needsZone(a.IP) }) {
		return nil, errLinkLocal
	}
	addrs := make([]string, len(ips))
	for i, ip := range ips {
		addrs[i] = hostPort(ip.IP, uint16(port))
	}
	slices.Sort(addrs)
	return addrs, nil
}

func hostPort(ip net.IP, port uint16) string {
	return net.JoinHostPort(ip.String(), strconv.Itoa(int(port)))
}
