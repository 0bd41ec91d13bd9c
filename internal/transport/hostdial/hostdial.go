// Package hostdial connects to host names, even while DNS is slow or down.
//
// Each dial starts a lookup, which runs in the background and outlasts the dial. The dial waits for it only briefly if
// it knows addresses from before, and not at all if the last lookup was slow or has failed.
package hostdial

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// LookupTimeout limits one lookup. Go's resolver waits 5 s for each name server before it asks the next, and does so
	// again for each search domain.
	LookupTimeout = time.Minute
	// A dial that has other addresses to try waits this long for a lookup. Those addresses may be weeks old, so it is
	// more patient if nobody verifies whom they lead to.
	verifiedPatience, unverifiedPatience = 250 * time.Millisecond, 2 * time.Second
	// stagger is how long a dial waits for one address before it also tries the next (RFC 8305, section 5).
	stagger = 250 * time.Millisecond
	// maxNames limits the names that a Dialer remembers.
	maxNames = 4096
)

// A Dialer remembers the last answer for each name. Its zero value is ready for use, and it is safe for concurrent use.
type Dialer struct {
	// DialIP connects to one address with a numeric host. Default: a net.Dialer without a timeout.
	DialIP func(ctx context.Context, network, address string) (net.Conn, error)
	// Lookup resolves a name. Default: net.DefaultResolver.LookupHost.
	Lookup func(ctx context.Context, host string) ([]string, error)
	// Hint returns another IP address to try while DNS gives no current answer, or "". It may be nil.
	Hint func(address string) string
	// Spread tries the addresses of a name in random order, and not in that of the resolver.
	Spread bool
	// Verified says that the caller checks whom it has reached. The Dialer then keeps the addresses of a name that DNS no
	// longer knows, which can be an outage too. Otherwise it forgets them, because they may go to strangers.
	Verified bool

	mu      sync.Mutex
	names   map[string]*name
	closed  bool
	lookups sync.WaitGroup
}

type name struct {
	ips     []string // of the last answer
	err     error    // of the last lookup
	slow    bool     // the last lookup took longer than a dial waits, or has failed
	running *lookup  // or nil
}

type lookup struct {
	began  time.Time
	done   chan struct{}
	cancel context.CancelFunc
}

// DialContext connects to host:port.
func (d *Dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	dial := d.DialIP
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	host, port, err := net.SplitHostPort(address)
	if _, notIP := netip.ParseAddr(host); err != nil || host == "" || notIP == nil {
		return dial(ctx, network, address)
	}
	ips, outdated := d.resolve(ctx, host, address)
	if len(ips) == 0 {
		return nil, &net.OpError{Op: "dial", Net: network, Err: outdated}
	}
	// An old address may lead to another process by now, so none of them must always come first.
	if d.Spread || outdated != nil {
		rand.Shuffle(len(ips), func(i, j int) { ips[i], ips[j] = ips[j], ips[i] })
	}
	conn, err := dialAny(ctx, ips, func(ctx context.Context, ip string) (net.Conn, error) {
		return dial(ctx, network, net.JoinHostPort(ip, port))
	})
	if err != nil && outdated != nil {
		err = fmt.Errorf("%w (its last known address; %v)", err, outdated)
	}
	return conn, err
}

// resolve returns the addresses to try. outdated says why they are not those of a lookup that has just ended.
func (d *Dialer) resolve(ctx context.Context, host, address string) (ips []string, outdated error) {
	n, before := d.refresh(host)
	if n == nil {
		return nil, net.ErrClosed
	}
	l := before.running
	var impatient <-chan time.Time
	if len(d.withHint(before.ips, address)) > 0 {
		wait := d.patience() - time.Since(l.began)
		if before.slow {
			wait = 0
		}
		impatient = time.After(wait)
	}
	unanswered := error(&net.DNSError{Name: host, Err: "no name server has answered yet", IsTimeout: true})
	select {
	case <-l.done:
		unanswered = nil
	case <-impatient:
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", unanswered, ctx.Err())
	}
	d.mu.Lock()
	ips, outdated = slices.Clone(n.ips), cmp.Or(n.err, unanswered)
	d.mu.Unlock()
	if outdated != nil {
		ips = d.withHint(ips, address)
	}
	return ips, outdated
}

func (d *Dialer) patience() time.Duration {
	if d.Verified {
		return verifiedPatience
	}
	return unverifiedPatience
}

func (d *Dialer) withHint(ips []string, address string) []string {
	if d.Hint == nil {
		return ips
	}
	if hint := d.Hint(address); hint != "" && !slices.Contains(ips, hint) {
		return append(slices.Clip(ips), hint)
	}
	return ips
}

// refresh starts a lookup unless one is running. It returns the name and a copy of it, or nil after Close.
func (d *Dialer) refresh(host string) (*name, name) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return nil, name{}
	}
	n := d.names[host]
	if n == nil {
		n = d.add(host)
	}
	if n.running == nil {
		ctx, cancel := context.WithTimeout(context.Background(), LookupTimeout)
		l := &lookup{began: time.Now(), done: make(chan struct{}), cancel: cancel}
		n.running = l
		d.lookups.Go(func() { d.run(ctx, host, n, l) })
	}
	return n, *n
}

// add makes room if necessary. d.mu is held.
func (d *Dialer) add(host string) *name {
	if d.names == nil {
		d.names = make(map[string]*name)
	}
	for other, n := range d.names {
		if len(d.names) < maxNames {
			break
		}
		if n.running == nil {
			delete(d.names, other)
		}
	}
	d.names[host] = new(name)
	return d.names[host]
}

func (d *Dialer) run(ctx context.Context, host string, n *name, l *lookup) {
	defer close(l.done)
	defer l.cancel()
	lookup := d.Lookup
	if lookup == nil {
		lookup = net.DefaultResolver.LookupHost
	}
	ips, err := lookup(ctx, host)
	if err == nil && len(ips) == 0 {
		err = &net.DNSError{Name: host, Err: "no such host", IsNotFound: true}
	}
	dns, isDNS := errors.AsType[*net.DNSError](err)
	answered := err == nil || (isDNS && dns.IsNotFound)
	d.mu.Lock()
	defer d.mu.Unlock()
	n.running, n.err, n.slow = nil, err, !answered || time.Since(l.began) > d.patience()
	if err == nil || (answered && !d.Verified) {
		n.ips = ips
	}
}

// Close ends the lookups that are running, and waits for them. Later dials of names fail.
func (d *Dialer) Close() {
	d.mu.Lock()
	d.closed = true
	for _, n := range d.names {
		if n.running != nil {
			n.running.cancel()
		}
	}
	d.mu.Unlock()
	d.lookups.Wait()
}

// dialAny tries one or more IP addresses in their order, and returns the first connection, or else the first error.
func dialAny(
	ctx context.Context, ips []string, dial func(context.Context, string) (net.Conn, error),
) (conn net.Conn, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		conn net.Conn
		err  error
	}
	results := make(chan result)
	for running := 0; running > 0 || len(ips) > 0; {
		if len(ips) > 0 {
			ip := ips[0]
			ips, running = ips[1:], running+1
			go func() {
				conn, err := dial(ctx, ip)
				results <- result{conn, err}
			}()
		}
		select {
		case <-time.After(stagger):
		case r := <-results:
			running--
			switch {
			case r.err != nil:
				err = cmp.Or(err, r.err)
			case conn != nil:
				r.conn.Close()
			default:
				conn, ips = r.conn, nil
				cancel()
			}
		}
	}
	if conn == nil {
		return nil, err
	}
	return conn, nil
}
