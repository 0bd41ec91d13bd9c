package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// Backups of data folders are never of exactly the same moment. After a start with Config.Restored, the older ones may be a majority, and go on
// without the last entries of this node's catalog. Its member then stops with consensus.ErrDiverged. Usually those entries were only about nodes,
// and the node takes a new member. If they have changed which members it hosts, it must not: the fleet will give their IDs to others.

// errNewerBackup is why a node does not give up a copy of the catalog that the fleet contradicts.
var errNewerBackup = errors.New("its backup is newer than those of most nodes, and has other members of groups than the fleet lists for it: " +
	"keep the backup, and start this node with an empty data directory")

// isAhead reports whether a member of the catalog was restored with entries that the fleet has gone on without, and is not given up yet.
func (b *Bootstrap) isAhead(info engine.Info) bool {
	return b.Restored != "" && errors.Is(info.Failed, consensus.ErrDiverged) && info.Member != ident.MemberID(b.discarded.Load())
}

// discardAhead makes a member of the catalog that isAhead count as damaged. It returns errNewerBackup if that is not safe, and
// another error if no node has answered.
func (b *Bootstrap) discardAhead(ctx context.Context, info engine.Info) error {
	own, last := b.Catalog.Load(), error(rpc.ErrNobodyToAsk)
	if own == nil {
		return last
	}
	// The copy may have been further before this start, since a commit index is saved lazily.
	if slices.ContainsFunc(b.Directory.Hosted(), func(m engine.Hosted) bool { return !m.Group.IsCatalog() && m.Group >= own.NextGroup() }) {
		return errNewerBackup
	}
	for _, id := range b.Peers.Active() {
		var digest uint64
		body, err := b.Client.Ask(ctx, id, rpc.EncodeRequest(rpc.OpMembersDigest, b.ID))
		if err == nil {
			err = rpc.DecodeBody(body, &digest)
		}
		if last = err; err != nil {
			continue
		}
		if digest != membersDigest(own, b.ID) {
			return errNewerBackup
		}
		b.discarded.Store(uint64(info.Member))
		return nil
	}
	return last
}

// ServeMembersDigest answers rpc.OpMembersDigest.
func (b *Bootstrap) ServeMembersDigest(ctx context.Context, node ident.NodeID) (uint64, error) {
	if info, _ := b.Directory.Info(b.Catalog.Group()); info.Failed != nil { // this copy may be just as wrong
		return 0, rpc.ErrNotActive
	}
	c, err := b.Router.CurrentCatalog(ctx)
	if err != nil {
		return 0, err
	}
	return membersDigest(c, node), nil
}

// membersDigest identifies the members that a catalog lists for a node, in any order.
func membersDigest(c *catalog.Machine, node ident.NodeID) (sum uint64) {
	for g := range c.EachOn(node) {
		m, listed := catalog.MemberOn(g.Target, node)
		if !listed {
			m, listed = catalog.MemberOn(g.Configured(), node)
		}
		if listed {
			h := fnv.New64a()
			_, _ = fmt.Fprintln(h, g.ID, g.Created, m.ID) // a hash never fails
			sum += h.Sum64()
		}
	}
	return sum
}

// checkRestored returns errNewerBackup if a subscriber has a replica that the restored catalog has never given to it.
func (b *Bootstrap) checkRestored(ctx context.Context) error {
	hosted := slices.DeleteFunc(b.Directory.Hosted(), func(h engine.Hosted) bool { return h.Group.IsCatalog() })
	slices.SortFunc(hosted, func(a, b engine.Hosted) int { return cmp.Compare(a.Group, b.Group) })
	for some := range slices.Chunk(hosted, catalog.MaxAdded) {
		var wanted catalog.Wanted
		for _, h := range some {
			wanted.IDs = append(wanted.IDs, h.Group)
		}
		records, err := b.Router.Records(ctx, wanted)
		if err != nil {
			return err
		}
		for _, h := range some {
			g, exists := records.GroupByID(h.Group)
			spec, readable := b.Directory.Spec(h.Group)
			if h.Group >= records.NextGroup() || exists && readable && !wasGiven(g, &spec, b.ID) {
				return errNewerBackup
			}
		}
	}
	return nil
}

func wasGiven(g *catalog.Group, s *engine.Spec, node ident.NodeID) bool {
	own, _ := g.MemberOn(node)
	return g.Created == s.Created && (own.ID == s.Member || g.Releases(s.Member) || g.Unconfirmed)
}
