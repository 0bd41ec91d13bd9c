package model

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/gossip"
	"github.com/raftfleet/raftfleet/internal/ident"
)

// A network connects nodes and their callers in memory. It opens no socket: its addresses are only names.
type network struct {
	ctx        context.Context
	background *sync.WaitGroup

	mu        sync.Mutex
	listeners map[string]*listener
	held      map[[2]int]time.Time // what one party sends to another arrives no earlier
	ofCallers []net.Conn
	members   []*rumors
}

// callers is the party that is no node.
const callers = -1

type listener struct {
	addr     *net.TCPAddr
	party    int
	accepted chan net.Conn
	ctx      context.Context
	cancel   func()
}

func (n *network) listen(party, port int) *listener {
	l := &listener{addr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port + party}, party: party, accepted: make(chan net.Conn)}
	l.ctx, l.cancel = context.WithCancel(n.ctx)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.listeners[l.addr.String()] = l
	return l
}

func (l *listener) Addr() net.Addr { return l.addr }
func (l *listener) Close() error   { l.cancel(); return nil }

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.accepted:
		return c, nil
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

var errNobody = errors.New("nobody listens there")

func (n *network) dial(from int, addr string) (net.Conn, error) {
	n.mu.Lock()
	l := n.listeners[addr]
	n.mu.Unlock()
	if l == nil {
		return nil, errNobody
	}
	near, nearEnd := net.Pipe()
	far, farEnd := net.Pipe()
	select {
	case l.accepted <- far:
	case <-l.ctx.Done():
		return nil, errNobody
	}
	n.carry(nearEnd, farEnd, [2]int{from, l.party})
	n.carry(farEnd, nearEnd, [2]int{l.party, from})
	if from == callers {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.ofCallers = append(n.ofCallers, nearEnd)
	}
	return near, nil
}

// carry passes on bytes in one direction. As with TCP, what was written still arrives after the writer has closed.
func (n *network) carry(from, to net.Conn, link [2]int) {
	packets := make(chan []byte, 1024)
	stop := context.AfterFunc(n.ctx, func() { to.Close() })
	n.background.Go(func() {
		defer close(packets)
		for b := make([]byte, 32<<10); ; {
			size, err := from.Read(b)
			if err != nil {
				return
			}
			packets <- bytes.Clone(b[:size])
		}
	})
	n.background.Go(func() {
		for p := range packets {
			n.mu.Lock()
			until := n.held[link]
			n.mu.Unlock()
			time.Sleep(max(time.Until(until), 200*time.Microsecond))
			_, _ = to.Write(p) // if the reader has closed, the rest is dropped
		}
		time.Sleep(100 * time.Millisecond)
		stop()
		to.Close()
	})
}

func (n *network) hold(from, to int, d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.held[[2]int{from, to}] = time.Now().Add(d)
}

// cutCallers breaks all connections of callers.
func (n *network) cutCallers() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range n.ofCallers {
		c.Close()
	}
	n.ofCallers = nil
}

// rumors is the gossip of a node. All nodes know at once what one says, and take each other for alive.
type rumors struct {
	n        *network
	self     gossip.Member
	onChange func()
}

func (n *network) join(c gossip.Config) *rumors {
	r := &rumors{n: n, self: gossip.Member{Meta: c.Meta, Addr: c.Bind, Alive: true}, onChange: c.OnChange}
	n.mu.Lock()
	n.members = append(n.members, r)
	n.mu.Unlock()
	_ = r.UpdateMeta(func(*gossip.Meta) {})
	return r
}

// UpdateMeta and the others implement deps.Gossip.
func (r *rumors) UpdateMeta(change func(*gossip.Meta)) error {
	r.n.mu.Lock()
	change(&r.self.Meta)
	all := r.n.members
	r.n.mu.Unlock()
	for _, other := range all {
		other.onChange()
	}
	return nil
}

func (r *rumors) Self() gossip.Meta {
	r.n.mu.Lock()
	defer r.n.mu.Unlock()
	return r.self.Meta
}

func (r *rumors) Members() (all []gossip.Member) {
	r.n.mu.Lock()
	defer r.n.mu.Unlock()
	for _, other := range r.n.members {
		all = append(all, other.self)
	}
	slices.SortFunc(all, func(a, b gossip.Member) int { return cmp.Compare(a.Node, b.Node) })
	return all
}

func (r *rumors) Processes(id ident.NodeID) []gossip.Member {
	return slices.DeleteFunc(r.Members(), func(m gossip.Member) bool { return m.Node != id })
}

func (r *rumors) Member(id ident.NodeID) (gossip.Member, bool) {
	if all := r.Processes(id); len(all) > 0 {
		return all[0], true
	}
	return gossip.Member{}, false
}

func (r *rumors) Seeds() []gossip.Seed {
	r.n.mu.Lock()
	defer r.n.mu.Unlock()
	if first := r.n.members[0]; first != r {
		return []gossip.Seed{{Addr: first.self.Addr, Node: first.self.Node}}
	}
	return nil
}

func (r *rumors) Addr() string                       { return r.self.Addr }
func (r *rumors) AddrError() error                   { return nil }
func (r *rumors) WithoutUDP() []ident.NodeID         { return nil }
func (r *rumors) ForeignNodes() []gossip.ForeignNode { return nil }
func (r *rumors) Seek([]string)                      {}
func (r *rumors) SetKeys([][]byte) error             { return nil }
func (r *rumors) Forget(ident.NodeID) bool           { return false }
func (r *rumors) Leave(time.Duration) error          { return nil }
func (r *rumors) Close() error                       { return nil }
