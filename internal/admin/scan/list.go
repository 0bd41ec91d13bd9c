package scan

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
)

// One answer has at most mostListed groups, and takes a look at no more than mostExamined.
const mostListed, mostExamined = 1000, 20_000

// A listRequest asks for the groups that any part selects, from a name on.
type listRequest struct {
	Parts []selection
	From  string
	Ended bool // also those that linger
}

type selection struct {
	Type    string
	Objects relation.Objects // with sorted Names
}

// A listing knows all groups that were added before its request.
type listing struct {
	Groups    []listed
	Next      string // the next From, or empty at the end
	Fleet     string
	Restoring bool
}

type listed struct {
	Target target
	Unused bool
}

func (s *Scanner) list(ctx context.Context, r listRequest) (listing, error) {
	ctx, cancel := s.Router.WithTimeout(ctx)
	defer cancel()
	found, err := rpc.Decoded[listing](s.Router.AtCatalog(ctx, rpc.EncodeRequest(rpc.OpScanList, &r), true, rpc.ServeTimeout))
	if err != nil {
		return found, fmt.Errorf("list the groups: %w", err)
	}
	return found, nil
}

func (s *Scanner) serveList(ctx context.Context, r listRequest) (out listing, err error) {
	c, err := s.Router.CompleteCatalog(ctx)
	if err != nil {
		return out, err
	}
	out.Fleet = strings.TrimSuffix(s.Router.Peers.Gossip.Self().Fleet.String()+"/"+c.Restored(), "/")
	out.Restoring = len(c.Restores().Incomplete()) > 0
	for examined, from := 0, r.From; ; examined++ {
		if from = r.lowest(from); from == afterAll || ctx.Err() != nil {
			return out, ctx.Err()
		}
		if len(out.Groups) == mostListed || examined == mostExamined {
			out.Next = from
			return out, nil
		}
		g, found := c.Find(from)
		if !found {
			following := c.List(from, 1, true)
			if len(following) == 0 {
				return out, nil
			}
			g = following[0].Group()
		}
		t := target{Name: g.Name, Type: g.Type}
		for i, p := range r.Parts {
			if p.Type == g.Type && p.Objects.Has(g.Name) && (r.Ended || !g.Lingers()) {
				t.Parts = append(t.Parts, i)
			}
		}
		if from = g.Name + "\x00"; t.Parts != nil {
			out.Groups = append(out.Groups, listed{t, g.Unused()})
		}
	}
}

// afterAll sorts after every name, since names are UTF-8.
const afterAll = "\xff"

// lowest returns the first name from the given one on that a part may select, or afterAll. So a listing jumps over all other names.
func (r *listRequest) lowest(from string) string {
	lowest := afterAll
	for _, p := range r.Parts {
		o := &p.Objects
		first := max(from, o.From, o.Prefix)
		if len(o.Names) > 0 {
			i, _ := slices.BinarySearch(o.Names, first)
			if i == len(o.Names) {
				continue
			}
			first = o.Names[i]
		}
		if strings.HasPrefix(first, o.Prefix) && (o.Through == "" || first <= o.Through) {
			lowest = min(lowest, first)
		}
	}
	return lowest
}
