package router

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/session"
)

// errRetired says that a record is out of date, or that a recovered catalog lacks the end of its group.
var errRetired = fmt.Errorf("the group was replaced or removed, and no successor is known (see fleetctl doctor): %w",
	rpc.ErrNobodyToAsk)

// Locate finds the group of a name: in this node's catalog, or through another node.
func (r *Router) Locate(ctx context.Context, name string) (LocateReply, error) {
	if name == catalog.GroupName || !r.hasFormerView() {
		reply, err := r.locateByView(ctx, name)
		if !errors.Is(err, errRetired) {
			return reply, err
		}
	}
	reply, unavailable := r.locateAway(ctx, LocateRequest{Name: name})
	if Retriable(unavailable) {
		return r.findAmongAll(ctx, name, unavailable)
	}
	return reply, unavailable
}

// hasFormerView reports whether this node knows of a recovered catalog, and still has its view of the one before. Any
// name in that view may belong to another group by now.
func (r *Router) hasFormerView() bool {
	v := r.Catalog.View()
	return v != nil && v.ID() != r.Catalog.Group()
}

func (r *Router) locateByView(ctx context.Context, name string) (LocateReply, error) {
	if r.Catalog.Load() != nil {
		return r.LocateHere(ctx, name)
	}
	_, hosted := r.Directory.Info(r.Catalog.Group())
	if (hosted || r.Catalog.Subscribes()) && name == catalog.GroupName {
		return r.LocateCatalog()
	}
	if v := r.Catalog.View(); v != nil {
		if g, own := v.Group(name); own {
			reply, found := r.findNewer(ctx, name)
			if found {
				return reply, nil
			}
			return r.replyFor(g)
		}
	}
	reply, err := r.locateAway(ctx, LocateRequest{Name: name})
	if errors.Is(err, errNoHolder) && name != catalog.GroupName {
		return r.findAmongAll(ctx, name, err)
	}
	return reply, err
}

// LocateNow is like Locate, but knows every group that was added or removed before the call.
func (r *Router) LocateNow(ctx context.Context, name string) (LocateReply, error) {
	if r.Catalog.Load() == nil {
		if v := r.Catalog.View(); v != nil {
			if _, own := v.Group(name); own { // the next route must not come from an older record
				r.CatchUpBriefly(ctx)
			}
		}
		return r.locateAway(ctx, LocateRequest{Name: name, Now: true})
	}
	if err := r.CatchUp(ctx); err != nil {
		return LocateReply{}, fmt.Errorf("%w: %w", rpc.ErrNobodyToAsk, err)
	}
	return r.LocateHere(ctx, name)
}

// LocateEnded finds the group that has the session of a command, if it had the given name and has ended itself.
func (r *Router) LocateEnded(ctx context.Context, name string, id group.CommandID) (LocateReply, error) {
	if r.Catalog.Load() == nil {
		return r.locateAway(ctx, LocateRequest{Name: name, Session: id.Session, Sequence: id.Sequence})
	}
	c, err := r.CurrentCatalog(ctx)
	if err != nil {
		return LocateReply{}, err
	}
	_, incomplete := r.checkComplete(c)
	var ids []ident.GroupID
	for _, e := range c.EndedAs(name) {
		ids = append(ids, e.ID)
	}
	if e, ok := c.Ended(session.SessionOwner(id, ids)); ok {
		return r.reply(name, e.ID, e.Type, e.Nodes)
	}
	if incomplete != nil {
		return LocateReply{}, incomplete
	}
	return LocateReply{}, fmt.Errorf("no group %q has ended lately: %w", name, group.ErrNoGroup)
}

// locateAway asks the holders one after another, until one answers.
func (r *Router) locateAway(ctx context.Context, request LocateRequest) (LocateReply, error) {
	last, subscribers, answered := rpc.ErrNobodyToAsk, r.Catalog.Subscribes(), false
	request.Archives = true
	began, maySearch := r.Exec.Monotonic(), !request.Now && request.Session == 0 && r.Catalog.Subscribes()
	for _, id := range r.Holders() {
		// Waiting for one silent holder after another would use up the time of the call.
		if maySearch && !answered && r.Exec.Monotonic()-began > int64(doubtAfter) && r.lacksCatalogLeader() {
			if reply, err := r.findAmongAll(ctx, request.Name, errNoHolder); err == nil {
				return reply, nil
			}
			maySearch = false
		}
		reply, err := rpc.Decoded[LocateReply](r.AskHolder(ctx, id, rpc.EncodeRequest(rpc.OpLocate, request), rpc.AskTimeout))
		if err == nil && reply.Type == "" && reply.Archived {
			return LocateReply{}, archivedError{request.Name}
		}
		if err == nil && r.Retired.Has(reply.Group) {
			err = errRetired
		}
		if err == nil {
			return reply, nil
		}
		if errors.Is(err, group.ErrNoGroup) {
			return LocateReply{}, err
		}
		last = fmt.Errorf("%w: %w", rpc.ErrNobodyToAsk, err)
		if ctx.Err() != nil { // one node's refusal must not look final just because it came last
			return LocateReply{}, last
		}
		_, remote := errors.AsType[*rpc.RemoteError](err)
		if errors.Is(err, rpc.ErrNotActive) {
			subscribers = true
		} else if remote && !errors.Is(err, engine.ErrStopped) {
			answered = true
		}
	}
	if subscribers && !answered {
		last = fmt.Errorf("%w: %w", errNoHolder, last)
	}
	return LocateReply{}, last
}

// LocateCatalog finds the nodes that have the catalog, and its leader if this node knows it. It also asks gossip,
// because this node's copy of the catalog may be old: if the fleet replaced this node while it was away, the nodes that
// have the catalog now may not be in that copy.
func (r *Router) LocateCatalog() (LocateReply, error) {
	reply := LocateReply{Group: r.Catalog.Group(), Type: catalog.TypeName}
	if info, ok := r.Directory.Info(reply.Group); ok {
		reply.Leader, reply.Term = info.Leader, info.Term
	}
	reply.Members = r.Peers.Active()
	if r.Catalog.Subscribes() {
		s := r.Catalog.Standing()
		reply.Members, reply.Leader, reply.Term = r.Holders(), cmp.Or(s.Leader, reply.Leader), 0
	} else if c := r.Catalog.Load(); c != nil {
		for _, node := range c.Nodes() {
			if node.Member != 0 && r.Peers.Hears(node.ID) && !slices.Contains(reply.Members, node.ID) {
				reply.Members = append(reply.Members, node.ID)
			}
		}
		reply.Members = lastIf(reply.Members, func(id ident.NodeID) bool {
			node, _ := c.Node(id)
			return node.Subscribes
		})
	}
	if len(reply.Members) == 0 && reply.Leader == 0 {
		return reply, rpc.ErrNobodyToAsk
	}
	return reply, nil
}

func (r *Router) LocateHere(ctx context.Context, name string) (LocateReply, error) {
	if name == catalog.GroupName {
		return r.LocateCatalog()
	}
	if reply, found := r.findNewer(ctx, name); found {
		return reply, nil
	}
	g, err := r.groupNamed(ctx, name)
	if err != nil {
		return LocateReply{}, err
	}
	return r.replyFor(g)
}

func (r *Router) replyFor(g *catalog.Group) (LocateReply, error) {
	name := g.Name
	if g.Unused() {
		return LocateReply{Type: g.Type}, nil
	}
	nodes := slices.Concat(g.ConfiguredNodes(), g.TargetNodes())
	if deputy := deputyOf(g); deputy != 0 {
		nodes = slices.Insert(nodes, 0, deputy)
	}
	if g.Preferred != 0 {
		nodes = slices.Insert(nodes, 0, g.Preferred)
	}
	reply, err := r.reply(name, g.ID, g.Type, nodes)
	reply.Recovered, reply.Lingers = g.Recovered != "", g.Lingers()
	reply.Archived = hasArchive(r.Catalog.Load(), name)
	return reply, err
}

// deputyOf returns the node to ask while the preferred leader is down, or 0. All nodes choose the same one, so that its
// member campaigns alone. The choice is spread by a Fibonacci hash, because placement follows patterns in the IDs.
func deputyOf(g *catalog.Group) ident.NodeID {
	others := slices.DeleteFunc(g.ConfiguredNodes(), func(node ident.NodeID) bool { return node == g.Preferred })
	if len(others) == 0 {
		return 0
	}
	return others[(uint64(g.ID)*0x9e3779b97f4a7c15>>40)%uint64(len(others))]
}

// reply describes a group with members on the given nodes.
func (r *Router) reply(name string, id ident.GroupID, typeName string, nodes []ident.NodeID) (LocateReply, error) {
	if r.Retired.Has(id) {
		return LocateReply{}, fmt.Errorf("group %q: %w", name, errRetired)
	}
	reply := LocateReply{Group: id, Type: typeName}
	for _, node := range nodes {
		if r.Peers.Hears(node) && !slices.Contains(reply.Members, node) {
			reply.Members = append(reply.Members, node)
		}
	}
	if info, here := r.Directory.Info(id); here && info.Leader != 0 {
		reply.Leader, reply.Term = info.Leader, info.Term
	}
	if len(reply.Members) == 0 {
		return reply, fmt.Errorf("group %q: none of its members' nodes is reachable: %w", name, rpc.ErrNobodyToAsk)
	}
	return reply, nil
}

// groupNamed finds a group in this node's copy of the catalog. The copy may be behind, so if the group is not there, or if nobody
// has used it there, groupNamed first brings the copy up to date.
func (r *Router) groupNamed(ctx context.Context, name string) (*catalog.Group, error) {
	if c := r.Catalog.Load(); c != nil {
		if g, ok := c.Group(name); ok {
			return g, nil
		}
	}
	g, err := r.GroupNow(ctx, name)
	if errors.Is(err, group.ErrNoGroup) || err == nil && g.Unused() {
		c := r.Catalog.Load()
		if c == nil {
			return nil, ErrNoTable
		}
		if err := c.Restores().Await(name, ""); err != nil { // else a query would be answered from a new state
			return nil, fmt.Errorf("%w: %w", err, rpc.ErrNobodyToAsk)
		}
		if restored, ok := c.Group(name); ok { // the restore may just have ended
			return restored, nil
		}
	}
	return g, err
}

// GroupNow brings this node's copy of the catalog up to date, and finds a group in it. Nobody may have used the group yet.
func (r *Router) GroupNow(ctx context.Context, name string) (*catalog.Group, error) {
	c, err := r.catalogFor(ctx, name)
	if err != nil {
		return nil, err
	}
	archived := hasArchive(c, name) // also before, since it may be restored between two looks
	g, ok := c.Find(name)
	if !ok && (archived || hasArchive(c, name)) {
		return nil, archivedError{name}
	}
	if !ok {
		return nil, fmt.Errorf("group %q: %w", name, group.ErrNoGroup)
	}
	return g, nil
}

type LocateRequest struct {
	Name string
	Now  bool // the node that answers first brings its copy of the catalog up to date
	// Session, if not 0, asks for the group that has this session and has ended, see LocateEnded. Sequence is that of one of its commands.
	Session  uint64
	Sequence uint64 `msgpack:",omitempty"`
	// Names, if not empty, asks only which groups have these names, see LocateAll.
	Names []string
	// Archives asks for a reply with only Archived, in place of an error, if the name has an archive and no group.
	Archives bool `msgpack:",omitempty"`
}

type LocateReply struct {
	Group   ident.GroupID // 0 if nobody has used the group yet
	Type    string
	Members []ident.NodeID // preferred leader first
	Leader  ident.NodeID
	Term    uint64
	// Recovered says that the group has the state of a former one, which lost its quorum.
	Recovered bool
	Lingers   bool `msgpack:",omitempty"` // see catalog.Rare.Lingers
	Archived  bool `msgpack:",omitempty"` // the name has an archive
	// Groups has a group for each of the request's Names, 0 for none.
	Groups []ident.GroupID
}
