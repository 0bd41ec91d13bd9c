package gossip

import (
	"net"
	"testing"
	"time"
)

// After a restart with the clock set back, a node hears of its previous process, which has a later start time and the
// same address.
func TestThePreviousProcessIsNoTwin(t *testing.T) {
	w := newWorld(t)
	log := w.log()
	c := w.config(1)
	c.Logger = log.logger()
	g := w.start(c)
	previous := *g.list.LocalNode()
	previous.Name = processName(1, g.started+uint64(time.Hour))
	delegate{g, g.name}.NotifyJoin(&previous)
	g.probeTwin(previous.Name, &net.UDPAddr{IP: previous.Addr, Port: int(previous.Port)})
	if log.count("another process runs as this node") != 0 {
		t.Error("the node advises wiping a directory")
	}
}
