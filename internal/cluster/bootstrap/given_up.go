package bootstrap

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/placement"
)

const (
	// givenUpInterval is how often an active node checks whether it hears a leader of the catalog. If it does not, it
	// asks the other nodes whether the fleet declared it dead.
	givenUpInterval = 3 * time.Second
	// returnTimeout limits one attempt to enter the fleet again.
	returnTimeout = 30 * time.Second
)

// ReturnWhenGivenUp runs until ctx ends. It enters the fleet again if the fleet declared this active node dead while it
// was frozen or cut off. This node's copy of the catalog never shows that, because its member was removed and gets no
// more changes. Without this, the node would keep using the old copy.
func (b *Bootstrap) ReturnWhenGivenUp(ctx context.Context) {
	toldNewer := false
	for b.Exec.Sleep(ctx, givenUpInterval) {
		b.compareCatalogs(ctx)
		info, hosted := b.Directory.Info(b.Catalog.Group())
		if err := b.dropReplaced(); err != nil {
			b.Log.Warn("the copy of a former catalog could not be deleted; trying again", "error", err)
		}
		if b.Entered() && b.isAhead(info) && !toldNewer { // Activate may have returned before the leader's first entries arrived
			if toldNewer = errors.Is(b.discardAhead(ctx, info), errNewerBackup); toldNewer {
				b.Log.Error("this node cannot follow the catalog", "error", errNewerBackup)
			}
		}
		damaged := b.isDamaged(b.Catalog.Group())
		if me := b.listed(); b.Catalog.Subscribes() && (me.Subscribes || !damaged) {
			if b.Catalog.CurrentView() == nil || me.Member != 0 && me.State != placement.Joining {
				continue // unlike a removed member, the feed tells when the node is given up
			}
			hosted, damaged = false, false
		}
		if hosted && !damaged && (info.Leader != 0 || info.Failed != nil) || !b.Entering.TryLock() {
			continue // the node hears the leader or its member has failed, or Activate is running
		}
		if !damaged || b.renewed.IsZero() || b.Exec.Now().Sub(b.renewed) >= renewPause {
			b.enterAgain(ctx, hosted && !damaged)
		}
		b.Entering.Unlock()
	}
}

// enterAgain enters the fleet as Activate does, if the node was activated and then declared dead. A node that has no
// usable member of the catalog does not ask first: it is damaged, or an earlier attempt was interrupted.
func (b *Bootstrap) enterAgain(ctx context.Context, hosted bool) {
	if b.zone == "" {
		b.forgetReplaced()
		return
	}
	if hosted && !b.givenUp(ctx) {
		return
	}
	ctx, cancel := b.Exec.WithTimeout(ctx, returnTimeout)
	defer cancel()
	if err := b.enter(ctx, b.zone); err != nil {
		b.Log.Warn("the fleet gave this node up, and it could not come back yet; trying again", "error", err)
		return
	}
	b.Log.Info("the fleet gave this node up meanwhile; it is active again")
	b.Events.Add(view.Event{Kind: "node_returned", Node: b.Name, Detail: "it was given up for dead meanwhile"})
}

// givenUp asks the other nodes whether the fleet declared this node dead.
func (b *Bootstrap) givenUp(ctx context.Context) bool {
	for _, id := range b.Peers.Active() {
		if gone, err := b.askGivenUp(ctx, id, b.ID); err == nil && gone {
			return true
		}
	}
	return false
}

// ServeGivenUp answers rpc.OpGivenUp: 1 if the copy of the catalog here lists the node as dead or without a copy, or no longer lists
// it, and the catalog that this node follows. A recovery of the catalog asks for node 0, and gets more: see serveCatalogs.
func (b *Bootstrap) ServeGivenUp(id ident.NodeID) []byte {
	if id == 0 {
		return b.serveCatalogs()
	}
	answer := []byte{0}
	if c := b.Catalog.CurrentView(); c != nil {
		if node, listed := c.Node(id); !listed || node.State == placement.Dead || node.Member == 0 {
			answer[0] = 1
		}
	}
	return binary.LittleEndian.AppendUint64(answer, uint64(b.Catalog.Group()))
}
