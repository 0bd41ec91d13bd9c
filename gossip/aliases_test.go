package gossip

import (
	"io"
	"net"
	"slices"
	"sync"
	"testing"
)

// balance forwards connections to an address, and returns its own.
func balance(t *testing.T, to string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var work sync.WaitGroup
	t.Cleanup(func() { l.Close(); work.Wait() })
	relay := func(from, to net.Conn) {
		_, _ = io.Copy(to, from) // either side may close
		to.Close()
	}
	work.Go(func() {
		for front, err := l.Accept(); err == nil; front, err = l.Accept() {
			back, err := net.Dial("tcp", to)
			if err != nil {
				front.Close()
				continue
			}
			work.Go(func() { relay(front, back) })
			work.Go(func() { relay(back, front) })
		}
	})
	return l.Addr().String()
}

func TestHazard498_ALoadBalancerIsNoMissingNode(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	first := w.fleet(1, 7)[0]
	balancer := balance(t, first.Addr())
	c := w.config(2)
	c.Meta.Fleet, c.Join = 7, []string{balancer}
	g := w.start(c)
	w.await("the join has ended", func() bool { return allSee([]*Gossip{g}, first) && g.Seeds()[0].Err != nil })
	w.await("nothing is missing", func() bool {
		addrs, _, _ := g.absent()
		g.mu.Lock()
		defer g.mu.Unlock()
		return len(addrs) == 0 && len(g.aliases) == 1
	})
	first.Close()
	w.await("a node that is alone tries every address", func() bool {
		addrs, _, _ := g.absent()
		return slices.Contains(addrs, balancer)
	})
}
