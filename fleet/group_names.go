package fleet

import (
	"context"
	"fmt"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
)

var _, _ group.Lister = (*Node)(nil), hookCaller{}

// GroupNames returns the first names that f selects among the groups of a type, or of all types if typeName is empty: sorted, and at
// most limit, which is 1 to 1000. Unlike [Node.ListGroups], it knows every group that was added before the call, so it needs the
// catalog to have a leader. It leaves out the shards of global indexes, unless typeName is theirs. It implements [group.Lister].
func (n *Node) GroupNames(ctx context.Context, typeName string, f group.Filter, limit int) ([]string, error) {
	if limit < 1 || limit > httpapi.MaxGroupsListed {
		return nil, fmt.Errorf("fleet: list groups: the limit is %d: give 1 to %d: %w", limit, httpapi.MaxGroupsListed, group.ErrInvalidArgument)
	}
	groups, err := api.Ask(ctx, n.questions, api.ListGroups, api.About{Type: typeName, Prefix: f.Prefix, After: f.After, Used: f.Used, Limit: limit, Names: true})
	if err != nil {
		return nil, fmt.Errorf("fleet: list groups: %w", err)
	}
	names := make([]string, len(groups))
	for i, g := range groups {
		names[i] = g.Name
	}
	return names, nil
}

func (c hookCaller) GroupNames(ctx context.Context, typeName string, f group.Filter, limit int) ([]string, error) {
	if err := c.node.exec.Await(ctx, 0, c.node.ready); err != nil {
		return nil, err
	}
	return c.node.GroupNames(ctx, typeName, f, limit)
}
