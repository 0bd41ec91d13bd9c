package gossip

import (
	"net"
	"testing"

	"github.com/raftfleet/raftfleet/internal/daemon/ports"
)

func TestHazard421_AFleetFollowsItsJoinNames(t *testing.T) {
	t.Parallel()
	w, dns := newWorld(t), new(names)
	c := w.config(2)
	c.Bind, c.Meta.FleetName, c.Meta.JoinOnly = ports.ForTest(t), "prod", true
	fresh := w.start(c)
	_, port, _ := net.SplitHostPort(fresh.Addr())

	c = w.config(1)
	c.Meta.Fleet, c.Local, c.Join, c.lookup = 7, false, []string{"seed.test:" + port}, dns.lookup
	old := w.start(c)
	w.await("the first lookup", func() bool { return old.Seeds()[0].Err != nil })
	// Nobody is missing, so regular rounds are half a minute apart. They alone could not follow all these changes.
	steps := []func() bool{
		func() bool { dns.set("127.0.0.1"); return allSee([]*Gossip{old}, fresh) },
		func() bool { dns.ip.Store(nil); return !old.isSeed(fresh.Addr()) },
		func() bool { dns.set("127.0.0.1"); return old.Seeds()[0].Node == 2 },
		func() bool { dns.ip.Store(nil); return !old.isSeed(fresh.Addr()) },
	}
	w.await("the name to be set and removed twice", func() bool {
		for len(steps) > 0 && steps[0]() {
			steps = steps[1:]
		}
		return len(steps) == 0
	})
}

func TestACrashedNodeDoesNotHideTheFreshOneAtItsAddress(t *testing.T) {
	const own, other = "127.0.0.1:1", "127.0.0.1:2"
	g := new(Gossip)
	g.addr, g.meta, g.seeds = own, Meta{Node: 1}, []seed{{resolved: []string{own}}, {resolved: []string{other}}}
	g.members.Store(&[]Member{
		{Meta: Meta{Node: 2}, Addr: other, Alive: true},
		{Meta: Meta{Node: 3, Fleet: 7}, Addr: own, Alive: true},
		{Meta: Meta{Node: 4, Fleet: 7}, Addr: other, Alive: true},
	})
	if seeds := g.Seeds(); seeds[0] != (Seed{Node: 1}) || seeds[1] != (Seed{Node: 2}) {
		t.Errorf("the join list leads to %+v", seeds)
	}
}
