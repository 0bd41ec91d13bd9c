package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
)

// Rights say which groups a caller may reach, on all routes and in the stream of a client. The zero value allows all.
type Rights struct {
	Types  []string // nil for all
	Prefix string   // of their names
	role   string   // to which a remedy adds a type
}

// AllowName returns an error if the caller may not reach a name. It comes before any lookup, so that no answer tells whether such a group exists.
func (r Rights) AllowName(name string) error {
	if r.Prefix != "" && globalindex.IsShardName(name) { // a short prefix may match it
		return newError(KindForbidden, "use a token without a prefix", "the shards of a global index hold the keys of all objects")
	}
	if strings.HasPrefix(name, r.Prefix) {
		return nil
	}
	return newError(KindForbidden, "use a token for this name", fmt.Sprintf("the token allows only names that begin with %q", r.Prefix))
}

// Allow returns an error if the caller may not reach a group. The call must fail if the group has another type.
func (r Rights) Allow(name, typeName string) error {
	if err := r.AllowName(name); err != nil || r.Types == nil || slices.Contains(r.Types, typeName) {
		return err
	}
	return newError(KindForbidden, "use a token with the role "+r.role+typeName, fmt.Sprintf("the token allows only groups of type %s, and not group %q of type %s", strings.Join(r.Types, ", "), name, typeName))
}

// Narrow returns a filter for those of its names that the caller may see. It returns false if there are none.
func (r Rights) Narrow(f group.Filter) (group.Filter, bool) {
	if strings.HasPrefix(r.Prefix, f.Prefix) {
		f.Prefix = r.Prefix
	}
	return f, strings.HasPrefix(f.Prefix, r.Prefix)
}

// HidesType reports whether the caller may list no group of a type.
func (r Rights) HidesType(typeName string) bool {
	return r.Prefix != "" && typeName == globalindex.ShardType
}

// mayNot returns an error if the caller may not send a request to a path. The endpoint checks the type of a group.
func (c *caller) mayNot(p *path, r *http.Request) error {
	remedy := "use a token with the role all"
	switch {
	case c.Prefix != "" && !p.operates && !p.shows && !p.narrows && !p.edits:
		remedy = "use a token without a prefix"
	case c.all, !p.secret && !p.changes(r):
		return nil
	case c.state && (p.shows || p.operates) && !p.changes(r), !c.state && p.operates && len(c.Types) > 0:
		if name := r.PathValue("name"); name != "" {
			return c.AllowName(name)
		}
		return nil
	case p.edits && c.edit:
		return nil
	case p.edits:
		remedy += ", edit, or edit:TYPE with the type of the objects"
	case p.operates:
		remedy += ", or call:TYPE with the type of the group"
	case p.shows:
		remedy += ", state, or state:TYPE with the type of the group"
	}
	return newError(KindForbidden, remedy, fmt.Sprintf("the token of %s does not allow this", c.name))
}

// farewellTime is how long a request whose token was taken away may take to send its last bytes.
const farewellTime = time.Second

// errTokenRemoved is the cause with which the context of such a request ends.
var errTokenRemoved = newError(KindForbidden, "connect again with a valid token", "the token was removed, or its rights have changed").withStatus(http.StatusUnauthorized)

// underWay has the requests that were accepted with a token, so that they end when it is taken away.
type underWay struct {
	mu  sync.Mutex
	all map[*accepted]struct{}
}

type accepted struct {
	who     *caller
	cancel  context.CancelCauseFunc
	control *http.ResponseController
}

// enter returns the context of a request, and a function that must be called before its handler returns.
func (s *Server) enter(w http.ResponseWriter, r *http.Request, who *caller) (_ context.Context, leave func()) {
	if !who.token {
		return r.Context(), func() {}
	}
	ctx, cancel := context.WithCancelCause(r.Context())
	u, a := &s.underWay, &accepted{who, cancel, http.NewResponseController(w)}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.all[a] = struct{}{}
	a.endUnless(s.guard.Load()) // the tokens may have changed since the request was checked
	return ctx, func() {
		u.mu.Lock()
		defer u.mu.Unlock()
		delete(u.all, a)
		cancel(nil)
	}
}

// replaceGuard ends the requests whose callers may not do the same as before.
func (s *Server) replaceGuard(g *guard) {
	u := &s.underWay
	u.mu.Lock()
	defer u.mu.Unlock()
	s.guard.Store(g)
	for a := range u.all {
		a.endUnless(g)
	}
}

func (a *accepted) endUnless(g *guard) {
	for _, now := range g.tokens {
		if was := a.who; now == was || now.sum == was.sum && now.all == was.all && now.state == was.state && now.edit == was.edit && now.Prefix == was.Prefix && slices.Equal(now.Types, was.Types) {
			if now != was {
				was.successor.Store(now)
				a.who = now
			}
			return
		}
	}
	a.cancel(errTokenRemoved)
	deadline := time.Now().Add(farewellTime) // for a caller that neither sends nor reads
	_, _ = a.control.SetReadDeadline(deadline), a.control.SetWriteDeadline(deadline)
}
