package gossip

import (
	"log/slog"
	"net"

	"github.com/hashicorp/memberlist"
)

// twinProbes is how often another process of this node is probed, since packets may be lost.
const twinProbes = 3

// checkTwin reports another process of this node if it answers a probe. A later start time proves nothing: if the clock
// was set back across a restart, the previous process has one too, and other nodes may still say that it is alive. g.mu
// is held.
func (g *Gossip) checkTwin(n *memberlist.Node) {
	if !g.closed {
		name, addr := n.Name, &net.UDPAddr{IP: n.Addr, Port: int(n.Port)}
		g.work.Go(func() { g.probeTwin(name, addr) })
	}
}

func (g *Gossip) probeTwin(name string, addr net.Addr) {
	for range twinProbes {
		g.life.Lock()
		list := g.list
		g.life.Unlock()
		if list == nil || g.ctx.Err() != nil {
			return
		}
		if _, err := list.Ping(name, addr); err == nil {
			g.limited.Log(slog.LevelError, "twin "+addr.String(),
				"another process runs as this node: two copies of one data folder? stop one and wipe its folder",
				"node", g.Self().Node.String(), "addr", addr.String())
			return
		}
	}
}
