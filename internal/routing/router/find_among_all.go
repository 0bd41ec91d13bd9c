package router

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// While no holder answers, a node finds groups by asking all nodes for their replicas. That can only show that a group
// exists. Without an answer, the name is unavailable and never absent.

const (
	// A node asks for at most maxLookups names at a time, and waits searchPause before it asks again.
	searchPause   = 100 * time.Millisecond
	searchTimeout = time.Second
	// doubtAfter is how long a node relies on copies that have no leader. An election takes less time.
	doubtAfter = 3 * time.Second
)

type searches struct {
	rounds catchUps

	mu      sync.Mutex
	waiting map[string]*LocateReply // for the next round, which fills them in
	// The copy has had no leader at this index since a monotonic time, which may be 0.
	stalledAt    uint64
	stalledSince int64

	indexing sync.Mutex
	byName   map[string][]ident.GroupID // the replicas here, while the view has only the head
}

// Found answers rpc.OpFind.
type Found struct {
	Seen   catalog.Position // of the node's view
	Groups []FoundGroup
	Newest ident.GroupID `msgpack:",omitempty"` // the highest that the node knows of, if no names were asked for
	Rules  uint8         `msgpack:",omitempty"` // the cluster version that it knows of, likewise
}

// A FoundGroup serves, as far as one of its replicas knows.
type FoundGroup struct {
	Name string
	cache.Route
}

// findAmongAll returns the error unavailable unless a node has a replica with the name.
func (r *Router) findAmongAll(ctx context.Context, name string, unavailable error) (LocateReply, error) {
	s := &r.searches
	s.mu.Lock()
	if s.waiting == nil {
		s.waiting = make(map[string]*LocateReply)
	}
	reply := s.waiting[name]
	if reply == nil && len(s.waiting) < maxLookups {
		reply = new(LocateReply)
		s.waiting[name] = reply
	}
	s.mu.Unlock()
	round, err := s.rounds.join(r.Exec, r.askAllNodes)
	if err == nil {
		_, err = scheduler.Await(ctx, r.Exec, round.done)
	}
	if err != nil || reply == nil || reply.Group == 0 {
		return LocateReply{}, unavailable
	}
	return *reply, nil
}

// findNewer asks all nodes while this node's view cannot catch up, since it may lack a group or its latest move. It
// never accepts a group that the view knows to be gone.
func (r *Router) findNewer(ctx context.Context, name string) (LocateReply, bool) {
	c, whole := r.Catalog.CurrentView(), r.Catalog.Current()
	if c == nil || whole != nil && !whole.HasSubscribers() || !r.lacksCatalogLeader() {
		return LocateReply{}, false
	}
	stalled := r.searches.stalledFor(c.Index(), r.Exec.Monotonic())
	if _, known := c.Group(name); known && stalled < doubtAfter {
		return LocateReply{}, false
	}
	reply, err := r.findAmongAll(ctx, name, errNoHolder)
	reply.Archived = hasArchive(whole, name)
	if g, known := c.Group(name); known && g.ID == reply.Group {
		reply.Recovered, reply.Lingers = g.Recovered != "", g.Lingers()
		return reply, true
	}
	return reply, err == nil && reply.Group >= c.NextGroup()
}

func (r *Router) lacksCatalogLeader() bool {
	leader := r.CatalogLeader()
	return leader == 0 || r.isSilent(leader)
}

func (s *searches) stalledFor(index uint64, now int64) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stalledSince == 0 || s.stalledAt != index {
		s.stalledAt, s.stalledSince = index, now
	}
	return time.Duration(now - s.stalledSince)
}

func (r *Router) askAllNodes(ctx context.Context) error {
	r.Exec.Sleep(ctx, searchPause)
	r.searches.mu.Lock()
	replies := r.searches.waiting
	r.searches.waiting = nil
	r.searches.mu.Unlock()
	if len(replies) == 0 {
		return nil
	}
	nodes := slices.DeleteFunc(append(r.Peers.Active(), r.ID), r.isSilent) // each round would wait for them
	request := rpc.EncodeRequest(rpc.OpFind, slices.Sorted(maps.Keys(replies)))
	rpc.AskAll(ctx, r.Client, nodes, request, searchTimeout, func(from ident.NodeID, found Found, _ error) {
		if found.Seen.Catalog < r.Catalog.Group() {
			return // that node has not heard of a recovery, which may have given its names to other groups
		}
		for _, g := range found.Groups {
			reply := replies[g.Name]
			if reply != nil && !r.Retired.Has(g.Group) && r.believes(from, g) {
				reply.add(from, g.Route)
			}
		}
	})
	return nil
}

// believes reports whether a node's replica counts. If the view says that the node is missing, the group may have been
// removed or recovered without it. But the node may also have joined or returned after the view's last change. So its
// replica still counts if the view has that very group, or if the group is newer than the view.
func (r *Router) believes(from ident.NodeID, g FoundGroup) bool {
	v := r.Catalog.View()
	if v == nil || g.Group >= v.NextGroup() {
		return true
	}
	record, recorded := v.Group(g.Name)
	if recorded && record.ID == g.Group {
		return true
	}
	node, listed := v.Node(from)
	return listed && node.State != placement.Dead && node.State != placement.Suspect
}

// add takes the answer of one replica. The newest group of a name wins.
func (reply *LocateReply) add(from ident.NodeID, g cache.Route) {
	if g.Group > reply.Group {
		*reply = LocateReply{Group: g.Group, Type: g.Type}
	}
	if g.Group != reply.Group {
		return
	}
	reply.Members = append(reply.Members, from)
	if g.Leader != 0 && g.Term > reply.Term {
		reply.Leader, reply.Term = g.Leader, g.Term
	}
}

// ServeFind answers rpc.OpFind.
func (r *Router) ServeFind(names []string) (found Found) {
	v := r.Catalog.View()
	if v == nil {
		return found
	}
	found.Seen = v.Seen()
	unrecorded := r.unrecordedReplicas(v)
	if len(names) == 0 {
		found.Newest, found.Rules = v.NextGroup()-1, r.Versions.FleetRules()
		for _, ids := range unrecorded {
			found.Newest = max(found.Newest, slices.Max(ids))
		}
	}
	if r.hasFormerView() {
		return found
	}
	if !v.Told(r.ID) { // the catalog may give these replicas other names when it adopts them
		unrecorded = nil
	}
	for _, name := range names[:min(len(names), maxLookups)] {
		ids := unrecorded[name]
		if g, ok := v.Group(name); ok {
			ids = []ident.GroupID{g.ID}
		}
		for _, id := range ids {
			info, here := r.Directory.Info(id)
			if here && info.Sealed == 0 && info.Fenced == 0 && !r.Retired.Has(id) {
				route := cache.Route{Group: id, Type: info.Type, Leader: info.Leader, Term: info.Term}
				found.Groups = append(found.Groups, FoundGroup{name, route})
			}
		}
	}
	return found
}

// unrecordedReplicas returns the replicas here by their own names, while the view has only the head. No replica starts
// in that time.
func (r *Router) unrecordedReplicas(v catalog.View) map[string][]ident.GroupID {
	s := &r.searches
	s.indexing.Lock()
	defer s.indexing.Unlock()
	if !r.Catalog.OnlyHead() {
		s.byName = nil
	} else if s.byName == nil {
		s.byName = make(map[string][]ident.GroupID)
		for _, h := range r.Directory.Hosted() {
			if _, renamed := v.GroupByID(h.Group); !renamed {
				info, _ := r.Directory.Info(h.Group)
				s.byName[info.Name] = append(s.byName[info.Name], h.Group)
			}
		}
	}
	return s.byName
}

func (s *searches) forgetNames() {
	s.indexing.Lock()
	defer s.indexing.Unlock()
	s.byName = nil
}
