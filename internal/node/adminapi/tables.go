package adminapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/contents"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
)

// FollowJSON implements httpapi.Tables.
func (n *Node) FollowJSON(ctx context.Context, o httpapi.Operation, after group.Position) (iter.Seq2[group.Item[json.RawMessage], error], error) {
	t, err := n.typeToFollow(ctx, o, after)
	if (errors.Is(err, group.ErrNoGroup) || errors.Is(err, group.ErrNotFound)) && after != (group.Position{}) {
		err = fmt.Errorf("%v: %w", err, group.ErrStreamBroken)
	}
	if err != nil {
		return nil, followError(err, o.Group)
	}
	return func(yield func(group.Item[json.RawMessage], error) bool) {
		for item, err := range group.FollowJSON(ctx, n.Caller, t, o.Group, o.Name, after) {
			if !yield(item, followError(err, o.Group)) {
				return
			}
		}
	}, nil
}

// typeToFollow returns the type of a group that has a stream, which continues a position.
func (n *Node) typeToFollow(ctx context.Context, o httpapi.Operation, after group.Position) (group.Type, error) {
	ctx, cancel := n.Router().WithTimeout(ctx)
	defer cancel()
	t, err := n.allowedType(ctx, o)
	if err != nil {
		return nil, err
	}
	streams := contents.Streams(t)
	if !slices.Contains(streams, o.Name) {
		return nil, httpapi.NewError(httpapi.KindNotFound, "its streams: "+orNone(streams), fmt.Errorf("group %q, type %s, has no stream %q", o.Group, t.TypeName(), o.Name))
	}
	_, err = group.CallJSON(ctx, n.Caller, t, o.Group, o.Name+".read", fmt.Appendf(nil, `{"after":%q,"limit":1}`, after), true)
	return t, err
}

// followError is callError for a follower, which must know whether to connect again.
func followError(err error, name string) error {
	switch {
	case errors.Is(err, group.ErrTrimmed), errors.Is(err, group.ErrStreamBroken):
		e := httpapi.NewError(httpapi.KindNotFound, "read the state again, and follow from its position", err)
		e.Status, e.Code = http.StatusGone, errortable.CodeOf(err)
		return e
	case errors.Is(err, group.ErrStateMismatch):
		return httpapi.NewError(httpapi.KindUnavailable, "finish the deploy or take it back", err)
	}
	return callError(err, name)
}
