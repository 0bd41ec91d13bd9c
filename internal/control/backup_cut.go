package control

import (
	"context"
	"io"
	"time"

	"github.com/raftfleet/raftfleet/internal/backup"
	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/rpc"
	"github.com/raftfleet/raftfleet/internal/rsm"
)

// cutTimeout is how long a node gets to hear of a cut. One that does not answer hears of it with the next heartbeat of any node that knows, and it leads
// no group without such heartbeats.
const cutTimeout = 2 * time.Second

// beginCut gives the nodes the number of a new backup, see rsm.AtCut. The backup must look at the catalog and at the groups only after that. It calls
// end when it has read them.
func (ctl *Control) beginCut(ctx context.Context) (number uint64, end func()) {
	for round := 0; round == 0 || round == 1 && ctl.Host.Cut() > number; round++ { // another node may know a higher one
		number = max(uint64(ctl.Host.Now().UnixNano()), ctl.Host.Cut()+1) | 1
		ctl.Host.RaiseCut(number)
		rpc.AskAll(ctx, ctl.Client, ctl.Peers.Active(), rpc.EncodeRequest(rpc.OpCut, number), cutTimeout, func(_ ident.NodeID, known uint64, _ error) {
			ctl.Host.RaiseCut(known)
		})
	}
	return number, func() { ctl.Host.RaiseCut(number + 1) }
}

// atCut returns a source that reads the states of a cut.
func (s *states) atCut(number uint64) backup.Source {
	return func(ctx context.Context, g *backup.Group, use func(io.Reader) error) error {
		return s.read(ctx, g, func(present io.Reader) error {
			state, saved, newest, err := rsm.AtCut(present, number)
			if s.Host.RaiseCut(newest); err != nil {
				return err
			}
			if saved {
				g.Index = 0 // the group had another state at that index
			}
			return use(state)
		})
	}
}
