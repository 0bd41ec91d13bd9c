package client

import (
	"context"
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

var _ group.Lister = (*Client)(nil)

// GroupNames returns the first names that f selects among the groups of a type, or of all types if typeName is empty: sorted, and at
// most limit, which is 1 to 1000. It is tried again like a query. It implements [group.Lister], so [group.Operation.Each] works with a client.
func (c *Client) GroupNames(ctx context.Context, typeName string, f group.Filter, limit int) (names []string, err error) {
	if limit < 1 || limit > callstream.MaxNames {
		return nil, fmt.Errorf("client: list groups: the limit is %d: give 1 to %d: %w", limit, callstream.MaxNames, group.ErrInvalidArgument)
	}
	k := c.newCall("query", callstream.List, "", nil, nil)
	k.request.Options.Type, k.request.Filter, k.request.Limit = typeName, f, uint16(limit)
	_, err = k.run(ctx, func(ctx context.Context) ([]byte, error) {
		a, _, err := k.send(ctx, &k.request, &k.attempts)
		if err == nil {
			names = a.Names
		}
		return nil, err
	})
	if err != nil {
		return nil, fmt.Errorf("client: list groups: %w", errors.Unwrap(err)) // a CallError would name a group
	}
	return names, nil
}
