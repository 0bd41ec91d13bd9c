package bootstrap

import (
	"context"
	"errors"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/damage"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// renewPause is the least time between two new members of the catalog on one node. A disk may damage each of them.
const renewPause = 30 * time.Second

// damageCheck is how often a node that waits for its copy of the catalog looks whether its member has failed.
const damageCheck = 200 * time.Millisecond

func (b *Bootstrap) isDamaged(of ident.GroupID) bool {
	info, _ := b.Directory.Info(of)
	return damage.Is(info.Failed) || info.Failed != nil && info.Member == ident.MemberID(b.discarded.Load())
}

// needsNewMember reports whether this node must not use its member of a catalog: it is damaged, or node.db may have lost its record.
func (b *Bootstrap) needsNewMember(of ident.GroupID) bool {
	_, hosted := b.Directory.Info(of)
	return b.isDamaged(of) || !hosted && (b.Lifecycle.Trust() == damage.TrustNone || b.Feed.Unchecked())
}

// renewMember gives this registered node a new member of the catalog, and returns the node as it is then. Only a node that was
// declared dead gets one, so it declares that itself. Both commands need a majority of the other voters.
func (b *Bootstrap) renewMember(ctx context.Context, of ident.GroupID, register *catalog.RegisterNode) (*catalog.Node, error) {
	dead := &catalog.SetNodeState{ID: b.ID, To: placement.Dead, Reason: "its copy of the catalog is damaged, and it gets a new one"}
	_, err := b.proposeTo(ctx, of, dead)
	if err != nil && !errors.Is(err, catalog.ErrNoNode) {
		return nil, err
	}
	me, err := b.register(ctx, of, register)
	if err == nil {
		b.renewed = b.Exec.Now()
		b.Log.Warn("this node's copy of the catalog cannot be trusted; it gets a new one from the other nodes")
		b.Events.Add(view.Event{Kind: "member_rebuilt", Node: b.Name, Group: catalog.GroupName, Detail: "its data was damaged"})
	}
	return me, err
}
