package contents

import (
	"context"
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/diagnostics"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

const maxTimersListed = 1000

// Timers returns a page of the pending or the failed timers of a group.
func (rd *Reader) Timers(ctx context.Context, q view.TimerQuery) (view.Timers, error) {
	ctx, cancel := rd.Router.WithTimeout(ctx)
	defer cancel()
	page, err := rd.timerPage(ctx, q)
	if err != nil {
		return view.Timers{}, fmt.Errorf("fleet: timers of group %q: %w", q.Group, err)
	}
	v := view.Timers{Timers: make([]view.Timer, len(page.Page))}
	for i, t := range page.Page {
		if v.Timers[i] = diagnostics.ViewTimer(t); page.More && i == len(page.Page)-1 {
			v.Next = base64.RawURLEncoding.EncodeToString([]byte(t.Operation + "\x00" + t.Key)) // a key may be any bytes
		}
	}
	return v, nil
}

// timerQuery checks a query, and encodes it for the leader.
func timerQuery(q view.TimerQuery) ([]byte, error) {
	after, err := base64.RawURLEncoding.DecodeString(q.After)
	operation, key, found := strings.Cut(string(after), "\x00")
	switch {
	case q.Group == catalog.GroupName:
		return nil, ErrOwnState
	case q.Group == "" || q.Limit < 0:
		return nil, fmt.Errorf("name the group, and give no negative limit: %w", group.ErrInvalidArgument)
	case err != nil || q.After != "" && !found:
		return nil, fmt.Errorf("after must be the value of next on the page before: %w", group.ErrInvalidArgument)
	case q.Limit == 0 || q.Limit > maxTimersListed:
		q.Limit = maxTimersListed
	}
	return msgpack.Marshal(applier.TimerQuery{
		Operation: q.Operation, AfterOperation: operation, AfterKey: key, Limit: q.Limit, Failed: q.Failed,
	})
}

func (rd *Reader) timerPage(ctx context.Context, q view.TimerQuery) (page applier.TimerPage, err error) {
	query, err := timerQuery(q)
	if err != nil {
		return page, err
	}
	if found, err := rd.locateInside(ctx, q.Group); err != nil || found.Group == 0 { // a group that nobody has used has no timers
		return page, err
	}
	err = rd.Router.AtLeader(ctx, q.Group, func(ctx context.Context, route cache.Route) error {
		b, err := rd.Client.Ask(ctx, route.Leader, rpc.AppendGroup(nil, rpc.OpPending, route.Group, query))
		if err != nil {
			return err
		}
		return rpc.DecodeBody(b, &page)
	})
	return page, err
}
