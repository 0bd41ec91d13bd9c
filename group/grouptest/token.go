package grouptest

import (
	"context"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/data/stray"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// WithToken returns a caller of the group whose commands get a name from [group.TokenName].
func (g *Group) WithToken(name string) group.Caller { return tokenCaller{g, name} }

// WithToken returns a caller of the fleet whose commands and transactions get a name from [group.TokenName].
func (f *Fleet) WithToken(name string) group.Caller { return tokenCaller{f, name} }

type tokenCaller struct {
	group.Caller
	token string
}

func (c tokenCaller) Command(ctx context.Context, name string, command []byte, opts ...group.CallOption) ([]byte, error) {
	o := calloption.Resolve(opts)
	f, ok := c.Caller.(*Fleet)
	if !ok || !o.Transaction {
		r := c.Commands(ctx, name, [][]byte{command}, opts...)[0]
		return r.Value, r.Err
	}
	stray.Command(name, command, opts)
	if err := refuseNested("transaction", name); err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return coordinator.Transact(ctx, tokenPoster{(*poster)(f), c.token}, o.Key, command)
}

func (c tokenCaller) Commands(ctx context.Context, name string, commands [][]byte, opts ...group.CallOption) []group.Result[[]byte] {
	return c.Caller.Commands(ctx, name, commands, append(slices.Clip(opts), calloption.WithToken(c.token))...)
}

func (c tokenCaller) Query(ctx context.Context, name string, query []byte, opts ...group.CallOption) ([]byte, error) {
	return c.Caller.Query(ctx, name, query, append(slices.Clip(opts), calloption.WithToken(c.token))...)
}

// tokenPoster begins transactions with a token.
type tokenPoster struct {
	*poster
	token string
}

func (p tokenPoster) Post(ctx context.Context, to coordinator.Address, requests ...protocol.Request) []group.Result[protocol.Answer] {
	if requests[0].Kind == protocol.RequestBegin {
		requests[0].SetToken(p.token)
	}
	return p.poster.Post(ctx, to, requests...)
}
