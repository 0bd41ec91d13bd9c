package diagnostics

import (
	"context"
	"fmt"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/replica/engine/traffic"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// A loadFilter selects the groups whose load a list needs: either Groups, or else the busiest of those that match the other fields.
type loadFilter struct {
	Groups       []ident.GroupID
	Prefix, Type string
	On           ident.NodeID
	NoShards     bool `msgpack:",omitempty"`
}

func (f *loadFilter) matches(c catalog.View, id ident.GroupID) bool {
	g, ok := c.GroupByID(id)
	return ok && f.selects(g)
}

func (f *loadFilter) selects(g *catalog.Group) bool {
	if g.Lingers() || !strings.HasPrefix(g.Name, f.Prefix) || f.Type != "" && g.Type != f.Type {
		return false
	}
	if f.NoShards && g.Type == globalindex.ShardType {
		return false
	}
	_, member := catalog.MemberOn(g.Configured(), f.On)
	return f.On == 0 || member
}

// loadsHere answers a request with a List for the groups that this node leads.
func (in *Inspector) loadsHere(r Busiest) []traffic.GroupLoad {
	if len(r.List.Groups) > 0 {
		return in.Reports.LoadsOf(r.List.Groups)
	}
	c := in.Catalog.View()
	return in.Reports.Busiest(r.Order, listLimit(r.Limit), func(id ident.GroupID) bool { return c != nil && r.List.matches(c, id) }).Groups
}

// askLoads calls take once for each group that a node reports.
func (in *Inspector) askLoads(
	ctx context.Context, r Busiest, take func(traffic.GroupLoad),
) map[ident.GroupID]*view.Load {
	loads := make(map[ident.GroupID]*view.Load)
	askAll(ctx, in, rpc.EncodeRequest(rpc.OpBusiest, r), func() Busy { return in.BusiestHere(r) }, func(_ ident.NodeID, b Busy, _ error) {
		for _, g := range b.Groups {
			if loads[g.Group] == nil { // a former leader may not know yet that it is one
				loads[g.Group] = new(view.Load(g.Load))
				take(g)
			}
		}
	})
	return loads
}

// pageWithLoads is pageOf for a question that may ask for loads, or for the groups with the most load.
func (in *Inspector) pageWithLoads(ctx context.Context, c *catalog.Machine, about api.About, on ident.NodeID) ([]*catalog.Group, map[ident.GroupID]*view.Load, error) {
	if about.By == "" {
		page, f := pageOf(c, about, on), new(loadFilter)
		if !about.Load || len(page) == 0 {
			return page, nil, nil
		}
		for _, g := range page {
			f.Groups = append(f.Groups, g.ID)
		}
		loads := in.askLoads(ctx, Busiest{Order: traffic.BySize, Limit: maxListed, List: f}, func(traffic.GroupLoad) {})
		return page, loads, nil
	}
	if about.After != "" {
		return nil, nil, fmt.Errorf("%w: a list that is sorted by %s has only one page: raise the limit instead of giving after", group.ErrInvalidArgument, about.By)
	}
	filter := &loadFilter{Prefix: about.Prefix, Type: about.Type, On: on, NoShards: about.NoShards}
	r := Busiest{Order: traffic.LoadOrder(about.By), Limit: listLimit(about.Limit), List: filter}
	var most traffic.Busiest
	loads := in.askLoads(ctx, r, func(g traffic.GroupLoad) {
		if r.List.matches(c, g.Group) { // the other node's copy of the catalog may differ
			most.Add(g, r.Order, r.Limit)
		}
	})
	page := make([]*catalog.Group, len(most.Groups))
	for i, g := range most.Groups {
		page[i], _ = c.GroupByID(g.Group)
	}
	return page, loads, nil
}
