package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// instance is one run of memberlist. Its name and address cannot change. When the address of the
// node changes, the node starts a new instance, which looks like a restart to other nodes.
type instance struct {
	name      string // of this process, see package comment
	started   uint64
	addr      string                 // where others reach this node
	list      *memberlist.Memberlist // nil while there is no address to advertise
	transport *transport             // nil only before the first address
}

const (
	followEvery   = 5 * time.Second  // how often the advertised address is looked up
	followSoon    = time.Second      // the same, while there is none, and with Config.Local
	confirmWithin = 10 * time.Second // how long others count as alive after a change of the address, without a message
)

// follow restarts gossip when the advertised address changes: a name in Config.Advertise may not
// exist yet or may change, and so may the address of the machine.
func (g *Gossip) follow() {
	for {
		pause := followEvery
		if g.config.Local || g.AddrError() != nil {
			pause = followSoon
		}
		select {
		case <-g.ctx.Done():
			return
		case <-g.left:
			return
		case <-time.After(pause):
		}
		_ = g.settle() // AddrError returns the error
		g.dropUnconfirmed()
	}
}

// movable reports whether the address may change while the node runs.
func (c *Config) movable(bound net.IP) bool {
	if c.Advertise == "" {
		return bound.IsUnspecified()
	}
	host, _, err := net.SplitHostPort(c.Advertise)
	if err != nil {
		host = c.Advertise
	}
	return net.ParseIP(host) == nil
}

// AddrError returns why other nodes cannot learn the address of this node, or may have an old
// one: DNS does not resolve the name in Config.Advertise. The node keeps its previous address.
func (g *Gossip) AddrError() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.addrErr
}

// dropUnconfirmed marks nodes as dead that were not heard since the last change of the address.
func (g *Gossip) dropUnconfirmed() {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	if g.started == 0 || now.Sub(time.Unix(0, int64(g.started))) < confirmWithin {
		return
	}
	for name, p := range g.table.byName {
		if p.member.unconfirmed {
			g.table.leave(name, now)
			g.changed()
		}
	}
}

// startPatience is how long Start waits for the name in Config.Advertise.
const startPatience = time.Second

// settleFirst gives the node its first address. A slow lookup goes on in the background.
func (g *Gossip) settleFirst() error {
	if g.bindIP.IsUnspecified() && g.config.movable(g.bindIP) {
		g.resolveSeeds() // the routes to them may decide
	}
	if g.config.Advertise == "" || !g.config.movable(g.bindIP) {
		return g.settle()
	}
	done := make(chan error, 1)
	g.work.Go(func() { done <- g.settle() })
	select {
	case err := <-done:
		return err
	case <-time.After(startPatience):
	}
	g.life.Lock()
	defer g.life.Unlock()
	if g.list != nil || g.AddrError() != nil { // the lookup has just ended
		return g.AddrError()
	}
	return g.takeAddr("", 0, fmt.Errorf("advertised gossip address %s: %w", g.config.Advertise, errUnanswered))
}

// settle looks up the address of this node and makes gossip use it.
func (g *Gossip) settle() error {
	ctx, cancel := context.WithTimeout(g.ctx, dnsTimeout)
	defer cancel()
	host, port, err := g.config.advertiseAddr(ctx, cmp.Or(g.usedAddr(), g.config.LastAddr), g.bindIP)
	g.life.Lock()
	defer g.life.Unlock()
	if g.ctx.Err() != nil || g.gone {
		return nil
	}
	if g.bindIP.IsUnspecified() && (g.config.Advertise == "" || g.isLocalAlias(host)) {
		host, err = g.chooseHost()
	}
	return g.takeAddr(host, port, err)
}

// isLocalAlias reports whether the advertised name has resolved to loopback although other nodes are on other machines.
// Debian gives each machine's own name the address 127.0.1.1.
func (g *Gossip) isLocalAlias(ip string) bool {
	isMeant := !g.config.movable(g.bindIP) || strings.Contains(g.config.Advertise, "localhost")
	if isMeant || !net.ParseIP(ip).IsLoopback() {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	last, err := netip.ParseAddrPort(g.config.LastAddr)
	return (err == nil && !last.Addr().IsLoopback()) || slices.ContainsFunc(g.seeds, func(s seed) bool {
		return slices.ContainsFunc(s.resolved, func(addr string) bool { return !isLoopback(addr) })
	})
}

func isLoopback(addr string) bool {
	at, _ := netip.ParseAddrPort(addr)
	return at.Addr().IsLoopback()
}

// usedAddr is like Addr, but empty while memberlist does not run.
func (g *Gossip) usedAddr() string {
	if !g.running() {
		return ""
	}
	return g.Addr()
}

// takeAddr acts on the result of a search for this node's address. life is held.
func (g *Gossip) takeAddr(host string, port int, err error) error {
	if err == nil {
		err = g.moveTo(host, port)
	} else if last, usable := g.config.lastAddrDespite(err); usable && g.list == nil {
		err = cmp.Or(g.moveTo(last.Addr().String(), g.config.advertisedPort()), err)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if (g.addrErr == nil) != (err == nil) {
		g.changed()
	}
	g.addrErr = err
	return err
}

// lastAddrDespite returns Config.LastAddr if it can stand in after a failed lookup. An address that the machine does
// not have may be that of a NAT, or that of a container that is gone, so it is used only if DNS is certainly down.
func (c *Config) lastAddrDespite(err error) (last netip.AddrPort, usable bool) {
	last, invalid := netip.ParseAddrPort(c.LastAddr)
	if invalid != nil || !errors.Is(err, errDNS) {
		return last, false
	}
	isDown := !errors.Is(err, errUnknownName) && !errors.Is(err, errUnanswered)
	return last, isDown || isOwn(last.Addr())
}

// advertisedPort returns the port in Config.Advertise, or 0.
func (c *Config) advertisedPort() int {
	_, text, _ := net.SplitHostPort(c.Advertise)
	port, _ := strconv.Atoi(text)
	return port
}

// moveTo restarts memberlist if the advertised address has changed. An empty host and port 0 mean
// the bound ones. life is held.
func (g *Gossip) moveTo(host string, port int) error {
	if g.list != nil {
		ip, port, err := g.transport.advertised(host, port)
		if err != nil || hostPort(ip, uint16(port)) == g.addr {
			return err
		}
		g.logger.Info("this node's gossip address has changed", "from", g.addr, "to", hostPort(ip, uint16(port)))
		if err := g.list.Shutdown(); err != nil {
			return fmt.Errorf("gossip: leave the address %s: %w", g.addr, err)
		}
		g.use(instance{addr: g.addr, transport: g.transport})
	}
	return g.open(host, port)
}

// use sets the current instance. life is held.
func (g *Gossip) use(i instance) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.instance = i
	if i.name != "" {
		g.table.renew(i.name, time.Now())
	}
	g.changed()
}

// lastStart has the last clock reading that startTime got, and how often it has got it again.
var lastStart struct {
	sync.Mutex
	clock, repeats uint64
}

// startTime returns the time that names and orders instances. A coarse clock, as on Windows, may not move while a node stops and
// starts again in one process, so each repeated reading counts as a nanosecond later.
func startTime(now time.Time) uint64 {
	lastStart.Lock()
	defer lastStart.Unlock()
	if clock := uint64(now.UnixNano()); clock == lastStart.clock {
		lastStart.repeats++
	} else {
		lastStart.clock, lastStart.repeats = clock, 0
	}
	return lastStart.clock + lastStart.repeats
}

// open binds the sockets and starts memberlist. life is held.
func (g *Gossip) open(host string, port int) error {
	standard := g.lines.logger()
	t, err := listen(g.bindIP, g.bindPort, g.keyring != nil, standard, g.refuseStream)
	if err != nil {
		if _, why, ok := strings.Cut(err.Error(), ": listen "); ok { // memberlist names the address twice before that
			err = &plainError{"listen " + why, err}
		}
		return fmt.Errorf("gossip: %w; choose a free port of this machine, or port 0", err)
	}
	g.bindPort = t.GetAutoBindPort() // also after a change of the address
	ip, port, err := t.advertised(host, port)
	if err != nil {
		return errors.Join(fmt.Errorf("%w: %w", ErrNoAddress, err), t.Shutdown())
	}
	i := instance{started: startTime(time.Now()), addr: hostPort(ip, uint16(port)), transport: t}
	i.name = processName(g.config.Meta.Node, i.started)
	c := timings(g.config.Local)
	c.Name = i.name
	c.BindAddr, c.BindPort = g.bindIP.String(), g.bindPort
	c.AdvertiseAddr, c.AdvertisePort = ip.String(), port
	c.Transport = t
	c.Keyring = g.keyring
	c.Logger = standard
	d := delegate{g, i.name}
	c.Delegate, c.Events, c.Alive, c.Merge, c.Ping = d, d, d, d, d
	if g.config.adjust != nil {
		g.config.adjust(c)
	}
	g.use(i)
	if i.list, err = memberlist.Create(c); err != nil {
		g.use(instance{addr: i.addr, transport: t})
		return errors.Join(fmt.Errorf("gossip: start: %w", err), t.Shutdown())
	}
	g.mu.Lock()
	g.list = i.list
	g.mu.Unlock()
	g.lookAgain()
	return nil
}

// advertised returns the address that other nodes get for a host and port, see moveTo.
func (t *transport) advertised(host string, port int) (net.IP, int, error) {
	if port == 0 {
		port = t.GetAutoBindPort()
	}
	return t.FinalAdvertiseAddr(host, port)
}

// advertiseAddr resolves Advertise. It returns an empty host if that is not set, and port 0 if it
// has none. Of several addresses, it takes the bound one, or else the one in use, or else one of the bound family.
func (c *Config) advertiseAddr(ctx context.Context, used string, bound net.IP) (host string, port int, err error) {
	if c.Advertise == "" {
		return "", 0, nil
	}
	host, text, err := net.SplitHostPort(c.Advertise)
	if err != nil { // no port
		host, text = c.Advertise, "0"
	}
	n, err := strconv.ParseUint(text, 10, 16)
	if ip := net.ParseIP(host); err != nil || host == "" || ip != nil && ip.IsUnspecified() {
		return "", 0, fmt.Errorf("%w: Advertise is %q: want an address that others can reach", ErrInvalidConfig, c.Advertise)
	}
	ips, err := c.resolve(ctx, host)
	if err != nil {
		return "", 0, fmt.Errorf("advertised gossip address %s: %w", c.Advertise, err)
	}
	usedHost, _, _ := net.SplitHostPort(used)
	wantsFour := bound.To4() != nil || bound.IsUnspecified()
	for _, fits := range []func(net.IPAddr) bool{
		func(a net.IPAddr) bool { return a.IP.Equal(bound) },
		func(a net.IPAddr) bool { return a.IP.String() == usedHost },
		func(a net.IPAddr) bool { return (a.IP.To4() != nil) == wantsFour },
	} {
		if at := slices.IndexFunc(ips, fits); at >= 0 {
			return ips[at].IP.String(), int(n), nil
		}
	}
	return ips[0].IP.String(), int(n), nil
}

// resolve looks a name up. Its errors mention DNS.
func (c *Config) resolve(ctx context.Context, host string) ([]net.IPAddr, error) {
	lookup := net.DefaultResolver.LookupIPAddr
	if c.lookup != nil {
		lookup = c.lookup
	}
	ips, err := lookup(ctx, host)
	var dns *net.DNSError
	switch {
	case errors.As(err, &dns) && dns.IsNotFound || err == nil && len(ips) == 0:
		return nil, fmt.Errorf("%w %s yet", errUnknownName, host)
	case err != nil:
		return nil, fmt.Errorf("%w cannot resolve the name %s: %w", errDNS, host, err)
	}
	return ips, nil
}

var (
	errDNS         = errors.New("DNS") // distinguishes failed lookups from invalid addresses
	errUnknownName = fmt.Errorf("%w does not know the name", errDNS)
	errUnanswered  = &plainError{"DNS has not answered yet", errors.Join(errDNS, &net.DNSError{IsTimeout: true})}
	errNoAddress   = errors.New("this node has no address yet")
	errLinkLocal   = errors.New("gossip cannot use link-local IPv6 addresses: use a unique local or a global one")
)

// needsZone reports whether an address is valid only together with an interface, which memberlist cannot pass on.
func needsZone(ip net.IP) bool { return ip.To4() == nil && ip.IsLinkLocalUnicast() }
