package gossip

import (
	"maps"
	"net/netip"
	"slices"
	"time"
)

// An entry of Config.Join can lead to a living node through an alias: an address that the node does not advertise, such
// as that of its other IP family or of a load balancer. Rejoin must not take an alias for a node that is missing.

// aliasTrusted is about how long an alias is left alone. The fleet still finds a node that is started behind it
// meanwhile, because it looks for every missing node at its advertised address, and for new addresses at once.
const aliasTrusted = 10 * time.Minute

// noteAlias records that a node of this fleet has answered at an address that it does not advertise.
func (g *Gossip) noteAlias(addr string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.aliases == nil {
		g.aliases = make(map[string]time.Time)
	}
	now := time.Now()
	maps.DeleteFunc(g.aliases, func(_ string, until time.Time) bool { return now.After(until) })
	g.aliases[addr] = now.Add(jitter(aliasTrusted))
}

// withoutAliases returns those addresses of a seed that rejoin should try if no living node has them. g.mu is held.
func (g *Gossip) withoutAliases(s *seed, living map[string]bool) []string {
	if g.meta.Fleet == 0 || len(living) == 1 { // any address may be the way into the fleet
		return s.resolved
	}
	now := time.Now()
	isAlias := func(addr string) bool { return now.Before(g.aliases[addr]) }
	return slices.DeleteFunc(ofOneFamily(s.resolved, living), isAlias)
}

// ofOneFamily leaves out the addresses of one IP family if the machines behind a name seem to have both: living nodes
// advertise only the other family, and that has at least as many addresses.
func ofOneFamily(addrs []string, living map[string]bool) []string {
	var four, six []string
	for _, addr := range addrs {
		if at, _ := netip.ParseAddrPort(addr); at.Addr().Is4() {
			four = append(four, addr)
		} else {
			six = append(six, addr)
		}
	}
	isLiving := func(addr string) bool { return living[addr] }
	switch usesFour, usesSix := slices.ContainsFunc(four, isLiving), slices.ContainsFunc(six, isLiving); {
	case usesFour && !usesSix && len(four) >= len(six):
		return four
	case usesSix && !usesFour && len(six) >= len(four):
		return six
	}
	return append(four, six...)
}
