package feed

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/replicastatus"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// Request is the body of rpc.OpFeed.
type Request struct {
	From     catalog.Cursor
	Standing catalog.Standing // as the subscriber knows it
	Now      bool             `msgpack:",omitempty"` // the answer must have all that was committed before the request
	Waits    bool             `msgpack:",omitempty"` // the leader may keep the request until something changes
	Leaves   bool             `msgpack:",omitempty"` // asks only for Released
}

// Answer answers a Request.
type Answer struct {
	Standing catalog.Standing
	Update   []byte `msgpack:",omitempty"`
	Unable   bool   `msgpack:",omitempty"` // the node's copy is missing or behind, and Standing is only a hint
	TooOld   bool   `msgpack:",omitempty"` // see catalog.ErrTooOld
	Released bool   `msgpack:",omitempty"` // see Feed.Released
}

// Serve answers rpc.OpFeed.
func (f *Feed) Serve(ctx context.Context, r Request) (a Answer, err error) {
	c := f.Catalog.Current()
	if r.Now && c != nil {
		if err := f.Router.CatchUp(ctx); err != nil {
			return a, fmt.Errorf("%v: %w", err, rpc.ErrNoAnswer)
		}
	}
	info, _ := f.Directory.Info(r.From.Catalog)
	if c == nil || c != f.Catalog.Current() || c.ID() != r.From.Catalog || info.Failed != nil {
		return Answer{Standing: f.Catalog.Standing(), Unable: true}, nil
	}
	if r.Leaves {
		return Answer{Released: f.hasReleased(ctx, c, r.From.Node)}, nil
	}
	f.await(ctx, c, &r)
	a.Update, err = c.Feed(&r.From)
	a.Standing, a.Unable, a.TooOld = f.Standing(), errors.Is(err, catalog.ErrBehind), errors.Is(err, catalog.ErrTooOld)
	if a.Unable || a.TooOld {
		return a, nil
	}
	return a, err
}

// await returns when a request should be answered.
func (f *Feed) await(ctx context.Context, c *catalog.Machine, r *Request) {
	began, wait := f.Exec.Monotonic(), catalog.Wait{From: r.From}
	for due := !r.Waits; ; {
		changed, elected := f.Catalog.Changed(), f.StandingChanged.Wait()
		limit := retryPause // for the rest of an entry that is being applied
		if index := c.Index(); index >= r.From.Seen {
			s := f.Standing()
			s.Rules = max(s.Rules, r.Standing.Rules)
			due = due || s.Leader != f.ID || !s.Equal(r.Standing) || f.Catalog.Current() != c || wait.Over(c)
			if !due {
				limit = pollTime
			} else if index > r.From.Index || index == c.Seen().Index {
				return
			}
		}
		left := limit - time.Duration(f.Exec.Monotonic()-began)
		if left <= 0 || f.Exec.Await(ctx, left, changed, elected) != nil {
			return
		}
	}
}

// Standing describes the catalog's group, as this node's member or its feed knows it.
func (f *Feed) Standing() catalog.Standing {
	if f.Catalog.Subscribes() {
		return f.Catalog.Standing()
	}
	info, _ := f.Directory.Info(f.Catalog.Group())
	s := catalog.Standing{Leader: info.Leader, Term: info.Term, Rules: feature.Version(f.Versions.RulesOf(info.Group))}
	if info.Config != nil {
		s.Voters = replicastatus.NodesOf(info.Config.Voters)
	}
	return s
}

func (f *Feed) hasReleased(ctx context.Context, c *catalog.Machine, id ident.NodeID) bool {
	if node, _ := c.Node(id); node.HoldsTable() {
		return false
	}
	status, err := f.Directory.Status(ctx, c.ID())
	s := &status.Core
	return err == nil && s.ConfigIndex <= s.Commit && !slices.Contains(replicastatus.NodesOf(s.Config.All()), id)
}
