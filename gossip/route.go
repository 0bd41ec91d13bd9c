package gossip

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
)

// A node that listens on all addresses must choose one to advertise. memberlist would run the program ip for that, and
// guess without it. This file asks the kernel.

// A candidate is an address of this machine. Lower ranks are better.
type candidate struct {
	ip   netip.Addr
	rank int
}

const (
	// listedAsSeed is the address at which the other nodes look for this one.
	listedAsSeed = iota
	privateToSeed
	publicToSeed
	privateByDefault
	privateElsewhere
	publicByDefault
	publicElsewhere
	// onLocalBridge is the last resort, because every machine of a fleet may have the same address there.
	onLocalBridge
)

// localBridges begin the names of the interfaces that Docker and similar programs add for the guests of one machine.
var localBridges = []string{
	"docker", "br-", "veth", "virbr", "cni", "podman", "lxcbr", "lxdbr", "kube-", "nodelocaldns",
}

// anywhere has addresses that are reserved for documentation, so that only a default route leads to them.
var anywhere = []string{"192.0.2.1:9", "[2001:db8::1]:9"}

// chooseHost returns the address to advertise. life is held.
func (g *Gossip) chooseHost() (string, error) {
	g.mu.Lock()
	var seeds, listed []string
	for _, s := range g.seeds {
		if !s.isOwnName { // it would confirm any guess
			seeds = append(seeds, s.resolved...)
		}
	}
	if len(g.seeds) > 1 { // a single entry may be a virtual address that this machine holds for now
		listed = seeds
	}
	used, err := netip.ParseAddrPort(g.addr)
	if err != nil {
		used, _ = netip.ParseAddrPort(g.config.LastAddr)
	}
	g.mu.Unlock()
	all, err := candidates(seeds)
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrNoAddress, err)
	}
	if len(all) == 0 {
		return "", fmt.Errorf("%w: this machine has no address but loopback and link-local ones", ErrNoAddress)
	}
	for i, c := range all {
		if slices.Contains(listed, netip.AddrPortFrom(c.ip, uint16(g.bindPort)).String()) {
			all[i].rank = listedAsSeed
		}
	}
	chosen := choose(all, used.Addr(), g.routed == used.Addr())
	if chosen.rank <= publicToSeed {
		g.routed = chosen.ip
	}
	return chosen.ip.String(), nil
}

// choose keeps the address in use unless that is gone, was the last resort, or another address is a seed itself. It
// also gives up a guess, which is an address that has never had the route to a seed, when another one has that route.
func choose(all []candidate, used netip.Addr, wasRouted bool) candidate {
	best := slices.MinFunc(all, func(a, b candidate) int { return cmp.Compare(a.rank, b.rank) })
	worst := max(best.rank, publicElsewhere)
	switch {
	case best.rank == listedAsSeed:
		worst = listedAsSeed
	case wasRouted:
	case best.rank <= publicToSeed:
		worst = publicToSeed
	}
	if i := slices.IndexFunc(all, func(c candidate) bool { return c.ip == used && c.rank <= worst }); i >= 0 {
		return all[i]
	}
	return best
}

// candidates returns the addresses of this machine at which others may reach it, those of IPv4 first.
func candidates(seeds []string) (all []candidate, err error) {
	interfaces, err := net.Interfaces()
	toSeed, byDefault := sourcesFor(seeds), sourcesFor(anywhere)
	for _, i := range interfaces {
		addrs, _ := i.Addrs() // it may just have been removed
		isBridge := slices.ContainsFunc(localBridges, func(prefix string) bool { return strings.HasPrefix(i.Name, prefix) })
		for _, a := range addrs {
			ip, private, public := ipOf(a), privateElsewhere, publicElsewhere
			switch {
			case !ip.IsGlobalUnicast() || i.Flags&net.FlagUp == 0:
				continue
			case slices.Contains(toSeed, ip):
				private, public = privateToSeed, publicToSeed
			case slices.Contains(byDefault, ip):
				private, public = privateByDefault, publicByDefault
			case isBridge:
				private, public = onLocalBridge, onLocalBridge
			}
			if ip.IsPrivate() || carrierGrade.Contains(ip) {
				all = append(all, candidate{ip, private})
			} else {
				all = append(all, candidate{ip, public})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b candidate) int { return cmp.Compare(a.ip.BitLen(), b.ip.BitLen()) })
	return all, err
}

// carrierGrade is as private as the ranges of RFC 1918 (RFC 6598).
var carrierGrade = netip.MustParsePrefix("100.64.0.0/10")

// sourcesFor returns the addresses from which the kernel would send to some others. It sends nothing.
func sourcesFor(targets []string) (sources []netip.Addr) {
	for _, target := range targets {
		if conn, err := net.Dial("udp", target); err == nil {
			sources = append(sources, conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap())
			conn.Close()
		}
	}
	return sources
}

// isOwn reports whether this machine has an address.
func isOwn(ip netip.Addr) bool {
	addrs, _ := net.InterfaceAddrs()
	return ip.IsLoopback() || slices.ContainsFunc(addrs, func(a net.Addr) bool { return ipOf(a) == ip })
}

func ipOf(a net.Addr) netip.Addr {
	prefix, _ := netip.ParsePrefix(a.String())
	return prefix.Addr()
}
