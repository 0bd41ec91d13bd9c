package control

import (
	"context"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
)

// A backup that is not an increment of a series has a long cut, and the short cuts of increments may come in between.
// Before each of them, the writer tells all nodes of the long cut. They then keep what that backup needs: the states
// that later cuts replace (package longcut), and their own reports for checkCut. A short cut does not end within a long
// one, so the newest number stays odd, and groups go on saving their states and lingering.

// longCutLife is how long a node keeps a long cut after it was last told of it.
const longCutLife = time.Hour

// A LongCut identifies a long cut and the node of its backup. It is zero if there is none.
type LongCut struct {
	Number uint64
	Node   ident.NodeID
}

// keptCut is what a node knows of the long cut.
type keptCut struct {
	mu sync.Mutex
	LongCut
	stopTimer func() bool
	// lastBelow is the last request with a lower number. It is nil if a short cut had begun before the node was told.
	lastBelow *stamp
}

// tellLong tells all nodes of the long cut, or that it is over.
func (ctl *Cuts) tellLong(ctx context.Context, long LongCut) {
	ctl.serveLong(long)
	request := rpc.EncodeRequest(rpc.OpForward, Request{Long: &long})
	// A node that misses it keeps no states, and the backup reads other replicas.
	rpc.AskAll(ctx, ctl.Client, ctl.Peers.Active(), request, cutTimeout, func(ident.NodeID, bool, error) {})
}

func (ctl *Cuts) serveLong(long LongCut) {
	k := &ctl.long
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.stopTimer != nil {
		k.stopTimer()
	}
	if long.Number != 0 {
		k.stopTimer = ctl.Exec.AfterFunc(longCutLife, func() { ctl.serveLong(LongCut{}) })
	}
	if long == k.LongCut {
		return
	}
	k.LongCut, k.lastBelow = long, nil
	ctl.Clock.RaiseCut(long.Number)
	ctl.Snapshots.KeepLongCut(long.Number)
	ctl.witness.continueFor(long.Number)
	if last := ctl.stamps.below(long.Number); ctl.Clock.Cut() == long.Number {
		k.lastBelow = &last
	}
}

func (k *keptCut) current() LongCut {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.LongCut
}

// stampBelow returns the last request below a cut, if that is the long one and the node has been its witness
// throughout.
func (k *keptCut) stampBelow(number uint64) (_ stamp, known bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.Number != number || k.lastBelow == nil {
		return stamp{}, false
	}
	return *k.lastBelow, true
}
