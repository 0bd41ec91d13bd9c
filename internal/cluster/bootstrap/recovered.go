package bootstrap

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// A catalog that lost the majority of its voters can be replaced by a new one, see control.RecoverCatalog. The nodes learn of it in
// every handshake, and follow the catalog with the highest GroupID. A node that follows another one fences its member of the former
// catalog at once, so that the former voters cannot decide anything together. It keeps that copy until it has one of the new catalog.

// followedKey is the key of the GroupID of the catalog that this node follows. There is none while that is the first one.
const followedKey = "catalog"

// maxRecoveriesAhead limits how many recoveries a node can have missed. Without a limit, one wrong message could use up all of them.
const maxRecoveriesAhead = 100

// Superseded says that the catalog that this node had recovered was replaced by another recovery.
type Superseded struct {
	At       time.Time
	Old, New ident.GroupID
}

// OpenCatalog reads which catalog this node follows.
func (b *Bootstrap) OpenCatalog() error {
	value, err := b.Store.Get(followedKey)
	switch {
	case errors.Is(err, store.ErrNotFound):
		return nil
	case err == nil && len(value) != 8:
		err = store.ErrCorrupt
	}
	if err != nil {
		return fmt.Errorf("read which catalog the node follows: %w", err)
	}
	b.Catalog.Follow(ident.GroupID(binary.LittleEndian.Uint64(value)))
	return nil
}

// FollowCatalog makes this node follow a catalog, if it replaced the one that the node follows.
func (b *Bootstrap) FollowCatalog(id ident.GroupID) error {
	b.following.Lock()
	defer b.following.Unlock()
	old := b.Catalog.Group()
	if id <= old {
		return nil
	}
	if !id.IsCatalog() || id.Recoveries() > old.Recoveries()+maxRecoveriesAhead {
		return fmt.Errorf("another node follows %s, which can be no catalog after %s: %w", id, old, rpc.ErrMalformedRequest)
	}
	if err := b.Store.Put(followedKey, binary.LittleEndian.AppendUint64(nil, uint64(id))); err != nil {
		return fmt.Errorf("record that the catalog was recovered: %w", err)
	}
	info, hosted := b.Directory.Info(old)
	b.Catalog.Follow(id)
	b.Log.Warn("the catalog was recovered, and this node follows the new one", "catalog", id, "before", old)
	b.Events.Add(view.Event{Kind: "catalog_replaced", Node: b.Name, Detail: fmt.Sprintf("catalog %s took the place of %s", id, old)})
	if hosted && old.Recoveries() > 0 && info.Leader == b.ID {
		b.superseded.Store(&Superseded{At: b.Exec.Now(), Old: old, New: id})
	}
	return b.fenceReplaced()
}

// Superseded returns the last recovery through this node that was replaced by a rival, or nil. A later recovery that began with
// a copy of its catalog is no rival.
func (b *Bootstrap) Superseded() *Superseded {
	s := b.superseded.Load()
	if s != nil && s.New.Recoveries() > s.Old.Recoveries() {
		if c := b.Catalog.View(); c == nil || c.ID() < s.New || c.Continues(s.Old) {
			return nil
		}
	}
	return s
}

// ResumeCatalog must be called when the host has started its members.
func (b *Bootstrap) ResumeCatalog() error {
	b.following.Lock()
	defer b.following.Unlock()
	return b.fenceReplaced()
}

func isCatalog(info *engine.Info) bool { return info.Group.IsCatalog() }

// serveCatalogs answers a node that recovers the catalog: 0, the catalog that this node follows, and the highest one of which it has a
// member. If that is higher, a recovery is under way here.
func (b *Bootstrap) serveCatalogs() []byte {
	hosted := b.Directory.NewestCatalog(0)
	followed := b.Catalog.Group() // after the members, one of which it may have deleted
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64([]byte{0}, uint64(followed)), uint64(hosted))
}

// fenceReplaced fences the members of former catalogs. It also removes what a recovery left behind that did not end.
func (b *Bootstrap) fenceReplaced() error {
	followed := b.Catalog.Group()
	for _, info := range b.Directory.LoadedIf(isCatalog) {
		var err error
		switch {
		case info.Group < followed:
			b.replaced = true
			err = b.Snapshots.Fence(info.Group, uint64(followed))
		case info.Group > followed:
			err = b.Lifecycle.Destroy(info.Group)
		case info.Fenced != 0:
			err = b.Snapshots.Unfence(info.Group, info.Fenced)
		}
		if err != nil {
			return fmt.Errorf("end this node's part in a former catalog: %w", err)
		}
	}
	return nil
}

// startCopy starts this node's member of the catalog that it follows. A member of a former catalog must not start after fenceReplaced:
// nothing would fence or delete it.
func (b *Bootstrap) startCopy(s engine.Spec) error {
	b.following.Lock()
	defer b.following.Unlock()
	if b.Catalog.Group() != s.Group {
		return errReplaced
	}
	return b.Lifecycle.Start(s)
}

// forgetReplaced lets a node that is not active forget its copy of a former catalog, since it gets none of the new one. It then asks
// the other nodes, as before it was activated.
func (b *Bootstrap) forgetReplaced() {
	c := b.Catalog.Load()
	if c == nil || c.ID() == b.Catalog.Group() {
		return
	}
	b.Catalog.Drop(c.ID())
	b.Catalog.Changes.Raise()
	if err := b.Lifecycle.Destroy(c.ID()); err != nil {
		b.Log.Warn("the copy of a former catalog could not be deleted", "error", err)
	}
}

// dropReplaced deletes the members of former catalogs, once this node has a copy of the present one.
func (b *Bootstrap) dropReplaced() error {
	b.following.Lock()
	defer b.following.Unlock()
	if !b.replaced || b.Catalog.CurrentView() == nil {
		return nil
	}
	followed := b.Catalog.Group()
	for _, info := range b.Directory.LoadedIf(isCatalog) {
		if info.Group < followed {
			b.Catalog.Drop(info.Group)
			if err := b.Lifecycle.Destroy(info.Group); err != nil {
				return err
			}
		}
	}
	b.replaced = false
	return nil
}

// FollowNewest asks all nodes which catalog they follow, and makes this node follow the newest one.
func (b *Bootstrap) FollowNewest(ctx context.Context) {
	others := b.Peers.Active()
	_ = b.Exec.Each(len(others), len(others), func(i int) error {
		_, _ = b.askGivenUp(ctx, others[i], b.ID) // whether a node answers is checked elsewhere
		return nil
	})
}

// compareCatalogs asks another node which catalog it follows. Connections that were open when the catalog was recovered had no
// handshake since. While this node knows a leader, it asks only nodes that get its heartbeats, to open no more links.
func (b *Bootstrap) compareCatalogs(ctx context.Context) {
	others := b.Peers.Active()
	if leader := b.Router.CatalogLeader(); leader != 0 && b.Peers.Hears(leader) {
		linked := slices.DeleteFunc(slices.Clone(others), func(id ident.NodeID) bool {
			_, known := b.Peers.Links.View().To(id)
			return !known
		})
		if len(linked) > 0 {
			others = linked
		}
	}
	if len(others) > 0 {
		if _, err := b.askGivenUp(ctx, others[b.Rand(len(others))], b.ID); err != nil {
			b.Log.Debug("a node does not say which catalog it follows", "error", err)
		}
	}
}

// askGivenUp asks a node whether the fleet declared another one dead, and follows its catalog if that is newer.
func (b *Bootstrap) askGivenUp(ctx context.Context, id, about ident.NodeID) (bool, error) {
	answer, err := b.Client.Ask(ctx, id, rpc.AppendGroup(nil, rpc.OpGivenUp, ident.GroupID(about), nil))
	if err != nil {
		return false, err
	}
	if len(answer) != 9 {
		return false, rpc.ErrMalformedRequest
	}
	return answer[0] == 1, b.FollowCatalog(ident.GroupID(binary.LittleEndian.Uint64(answer[1:])))
}
