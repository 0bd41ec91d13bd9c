package client

import (
	"context"
	"time"

	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

// With Config.Direct, the client reads the fleet's routes ahead of its calls. No call waits for that. Each page is
// prompted by a call whose leader was unknown, so a client that uses few groups reads few pages.

const (
	// rereadAfter is about how long the client waits after the last page before it looks for new groups.
	rereadAfter = time.Minute
	// pageRetry is about how long it waits after a page has failed.
	pageRetry = time.Second
	// A client that knows manyRoutes reads a page only after missesPerPage misses. So in a large fleet, the pages cost
	// the nodes less than the misses do, however many clients there are.
	manyRoutes    = 100_000
	missesPerPage = 64
)

// missRoute notes that a call did not know its leader.
func (c *Client) missRoute() {
	select {
	case c.missed <- struct{}{}: // never ready without Config.Direct
	default:
	}
}

// readRoutes reads pages of routes until the client is closed.
func (c *Client) readRoutes() {
	for after := ""; c.life.Err() == nil; {
		for range c.groups.missesForPage() {
			select {
			case <-c.missed:
			case <-c.life.Done():
				return
			}
		}
		s := c.awaitGuide()
		if s == nil || c.groups.isFull() {
			continue
		}
		q := callstream.Request{Verb: callstream.ListRoutes, Token: c.groups.implicitToken()}
		q.Filter.After = after
		page := c.askDirectory(s, &q)
		if page == nil {
			_ = sleep(c.life, pageRetry) // the loop ends with the client
			continue
		}
		c.groups.learn(page.Routes)
		if after = page.Next; after == "" {
			_ = sleep(c.life, rereadAfter)
		}
	}
}

// guide returns a stream whose node answers ListNodes and ListRoutes, or nil. It prefers nodes that are ready.
func (c *Client) guide() (found *stream) {
	nodes := *c.usable.Load()
	first := int(c.turn.Add(1) % uint32(len(nodes)))
	for i := range nodes {
		s := nodes[(first+i)%len(nodes)].stream.Load()
		if s == nil || s.ctx.Err() != nil {
			continue
		}
		switch beat := s.beat.Load(); {
		case beat.Nodes == 0 || beat.Fleet == 0 || c.isForeign(beat):
		case beat.Ready:
			return s
		default:
			found = s
		}
	}
	return found
}

// awaitGuide is like guide, but returns nil only when the client is closed.
func (c *Client) awaitGuide() *stream {
	for {
		changed := c.changed.next()
		if s := c.guide(); s != nil {
			return s
		}
		select {
		case <-changed:
		case <-c.life.Done():
			return nil
		}
	}
}

// askDirectory makes one attempt. It returns nil if that fails, which only costs calls a hop until the next attempt.
func (c *Client) askDirectory(s *stream, q *callstream.Request) *callstream.Directory {
	ctx, cancel := context.WithTimeout(c.life, 2*attemptTimeout)
	defer cancel()
	q.Timeout = attemptTimeout
	answers, err := s.send(ctx, q)
	if err != nil {
		return nil
	}
	a, err := s.await(ctx, answers, nil)
	if err != nil {
		return nil
	}
	return a.Directory
}

// missesForPage returns how many calls must miss their leader before the next page is read.
func (g *groups) missesForPage() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.hints.byHash) < manyRoutes {
		return 1
	}
	return missesPerPage
}

func (g *groups) isFull() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.hints.isFull()
}

func (g *groups) implicitToken() uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.token
}

// learn adds routes while there is room.
func (g *groups) learn(routes []callstream.Route) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, r := range routes {
		known := hint{leader: r.Leader, group: r.Group, session: r.Session}
		if e := g.byName[r.Name]; e != nil {
			e.complete(known)
		}
		if !g.hints.isFull() {
			g.hints.put(r.Name, known)
		}
	}
}
