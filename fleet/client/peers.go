package client

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// This file decides to which of the learned nodes the client is connected.

const (
	// firstRedial is the pause after a connection to a learned node has failed. It doubles up to longestRedial, or only
	// up to recheckEvery if the client has reached the node before. Behind a proxy, it may never reach any.
	firstRedial, longestRedial = 250 * time.Millisecond, time.Minute
	// retireTime is how long calls can finish on a connection that is no longer wanted.
	retireTime = 2 * attemptTimeout
)

var errRetired = errors.New("the client no longer needs this node")

// observe notes which connections have begun or ended.
func (d *discovery) observe() {
	d.retiring = slices.DeleteFunc(d.retiring, func(s *stream) bool { return s.ctx.Err() != nil })
	for _, p := range d.peers {
		switch s := p.attempt; {
		case s == nil:
		case s.ctx.Err() != nil:
			p.failed.Store(new(context.Cause(s.ctx)))
			p.stream.Store(nil)
			p.attempt = nil
			p.backOff()
			d.dirty = d.dirty || p.serves
		case s.beat.Load() != nil && p.stream.Load() == nil:
			p.stream.Store(s)
			p.serves, d.dirty = true, true
		case s.beat.Load() != nil && s.beat.Load().Ready:
			p.failures = 0
		}
	}
}

func (p *peer) backOff() {
	longest := longestRedial
	if p.serves {
		longest = recheckEvery
	}
	pause := min(firstRedial<<min(p.failures, 10), longest)
	p.failures, p.redialAt = p.failures+1, time.Now().Add(pause/2+rand.N(pause/2))
}

// seeded returns the nodes to which Config.Addresses lead now. Only a beat tells that, since an address may be an alias
// or a load balancer. So settled is false until each address has answered or failed once.
func (d *discovery) seeded() (ids map[ident.NodeID]bool, settled bool) {
	ids = make(map[ident.NodeID]bool, len(d.client.nodes))
	for _, n := range d.client.nodes {
		if s := n.stream.Load(); s != nil {
			ids[s.beat.Load().Node] = true
		} else if n.failed.Load() == nil {
			return nil, false
		}
	}
	return ids, true
}

// worth ranks a node as calls do. One that is not connected is assumed to be ready.
func (d *discovery) worth(p *peer) (worth int) {
	if s := p.stream.Load(); s == nil || s.beat.Load().Ready {
		worth += 2
	}
	if d.client.zone != "" && p.zone == d.client.zone {
		worth++
	}
	return worth
}

func (d *discovery) byWorth(a, b *peer) int { return cmp.Compare(d.worth(a), d.worth(b)) }

// connected returns the peers that have a stream.
func (d *discovery) connected() []*peer {
	return slices.DeleteFunc(slices.Clone(d.peers), func(p *peer) bool { return p.stream.Load() == nil })
}

// trim gives up second connections to a node, and the worst connection if there is one too many.
func (d *discovery) trim(seeded map[ident.NodeID]bool) {
	for _, p := range d.peers {
		if seeded[p.learned] {
			d.retire(p)
		}
	}
	if connected := d.connected(); len(connected) > d.limit {
		worst := slices.MinFunc(connected, d.byWorth)
		d.retire(worst)
		worst.backOff()
	}
}

// retire takes a node out of use, and closes its connection once the calls in flight have had time to finish.
func (d *discovery) retire(p *peer) {
	s, used := p.attempt, p.stream.Swap(nil) != nil
	d.dirty = d.dirty || p.serves
	p.attempt, p.serves = nil, false
	if s == nil {
		return
	}
	if !used {
		s.end(errRetired)
		return
	}
	d.retiring = append(d.retiring, s)
	d.client.tasks.Go(func() {
		_ = sleep(s.ctx, retireTime) // calls that take longer are retried
		s.end(errRetired)
	})
}

// connect begins connections to the best nodes while there is room. At the limit, it begins one more to a node that is
// better than a connected one, which trim gives up only if the new connection succeeds.
func (d *discovery) connect(seeded map[ident.NodeID]bool) {
	var due []*peer
	open, now := len(d.retiring), time.Now()
	for _, p := range d.peers {
		if p.attempt != nil {
			open++
		} else if !seeded[p.learned] && !now.Before(p.redialAt) {
			due = append(due, p)
		}
	}
	slices.SortStableFunc(due, d.byTurn)
	connected := d.connected()
	for _, p := range due {
		better := open == d.limit && len(connected) > 0 && d.byWorth(p, slices.MinFunc(connected, d.byWorth)) > 0
		if open < d.limit || better {
			d.dial(p)
			open++
		}
	}
}

// byTurn orders nodes for a dial. Those that have failed come last, and take turns whatever their worth. Otherwise a
// few silent nodes could use up all dials.
func (d *discovery) byTurn(a, b *peer) int {
	if a.failures > 0 && b.failures > 0 {
		return a.redialAt.Compare(b.redialAt)
	}
	return cmp.Or(cmp.Compare(a.failures, b.failures), d.byWorth(b, a))
}

func (d *discovery) dial(p *peer) {
	c := d.client
	s := c.openStream(&p.node)
	p.attempt = s
	c.tasks.Go(func() {
		select {
		case <-s.greeted:
			c.changed.raise()
		case <-s.ctx.Done():
		}
		<-s.ctx.Done()
		c.changed.raise()
	})
}

// publish tells the calls which nodes they can use.
func (d *discovery) publish() {
	if !d.dirty {
		return
	}
	usable := slices.Clone(d.client.nodes)
	for _, p := range d.peers {
		if p.serves {
			usable = append(usable, &p.node)
		}
	}
	d.dirty = false
	d.client.usable.Store(&usable)
	d.client.changed.raise()
}
