package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/raftfleet/raftfleet/internal/share"
)

const (
	// reservedFiles is how many open files the API leaves for the log and the other nodes, or half of them if that is less. A node that cannot open a
	// file of its log stops.
	reservedFiles = 2048
	// maxConnections is how many connections a node holds beside those of watches.
	maxConnections = 10_240
	// fewestConnections is how many of them watches leave, or half of all if that is less.
	fewestConnections = 512
)

// capacity is what a process holds within its limit of open files.
type capacity struct {
	connections int // all
	watches     int
	calls       int // under way. They leave connections on which others are answered
}

func (o Options) capacity(files int) (c capacity) {
	usable := files - min(reservedFiles, files/2)
	c.watches = max(1, min(o.MaxWatches, usable-min(fewestConnections, usable/2)))
	others := min(maxConnections, usable-c.watches)
	c.connections, c.calls = c.watches+others, max(1, others-others/4)
	return c
}

// A room is a bound of which each request takes a place.
type room struct {
	*share.Bound
	place        int64
	reason       share.Reason
	what, remedy string // for a refusal
}

func newRoom(places int, what string) *room {
	return &room{Bound: share.New(int64(places)), place: 1, reason: share.Requests, what: what}
}

// takePlace returns a place in a room.
func (s *Server) takePlace(in *room, u share.User) (share.Claim, error) {
	c := in.For(u)
	if c.Take(in.place) {
		return c, nil
	}
	s.options.Refusals.Add(time.Now(), u, in.reason)
	text := fmt.Sprintf("the node has room for %d %s, and none left for this caller: one group or token gets three quarters of it", in.Limit()/in.place, in.what)
	return c, newError(KindOverloaded, cmp.Or(in.remedy, kinds[KindOverloaded].remedy), text)
}

// pace returns an error if a caller is faster than the rate of its token. opens says that a client opens a session.
func (s *Server) pace(who *caller, group string, opens bool) error {
	who = who.newest()
	limiter := who.rate
	if opens {
		limiter = who.opens
	}
	if limiter == nil || limiter.Allow() {
		return nil
	}
	s.options.Refusals.Add(time.Now(), share.User{Group: group, Token: who.name}, share.Rate)
	return newError(KindOverloaded, "call less often, or ask for a higher rate", fmt.Sprintf("the token of %s allows %d calls a second at each node", who.name, who.rate.Burst()))
}

// A stay is what an accepted request holds. Only the goroutine of the request uses it.
type stay struct {
	server  *Server
	user    share.User
	place   share.Claim
	bytes   share.Claim // of the memory: the body, and what is made of it
	body    []byte
	encoded int         // bytes of its arguments
	shown   *conversion // the result that a watch is sending
	endTurn func()      // see awaitTurn
	watch   bool
}

type stayKey struct{}

func stayOf(r *http.Request) *stay { return r.Context().Value(stayKey{}).(*stay) }

// begin reads the body of a request, and gives it a place.
func (y *stay) begin(p *path, method string, r *http.Request) (err error) {
	s := y.server
	if p.slots == s.calls && y.user.Group == "" {
		y.user.Group = p.pattern // so that one route does not take all
	}
	y.bytes = s.memory.For(share.User{Group: cmp.Or(y.user.Group, p.pattern), Token: y.user.Token})
	if r.Body != nil && r.Body != http.NoBody && !p.streams { // first: a caller that does not send it must not take a place
		if y.body, err = y.readBody(r, bodyLimit(method+" "+p.pattern)); err != nil {
			return err
		}
	}
	if p.operates && !p.streams {
		if err := s.pace(callerOf(r), r.PathValue("name"), false); err != nil {
			return err
		}
	}
	return y.move(p.slots)
}

// move gives a request a place in a room, instead of the one that it has. If there is none, it keeps its own.
func (y *stay) move(to *room) error {
	place, err := y.server.takePlace(to, y.user)
	if err == nil {
		y.place.Release()
		y.place = place
	}
	return err
}

// countFor makes a request count for the group that its body names.
func (y *stay) countFor(group string) error {
	held := y.bytes.Held()
	y.end()
	y.user.Group = group
	y.bytes = y.server.memory.For(y.user)
	if err := y.move(y.server.calls); err != nil {
		return err
	}
	if !y.grow(held) {
		return NewError(KindOverloaded, "", errNoMemory)
	}
	return nil
}

// awaitTurn lets a call with a large body wait for others of its group.
func (y *stay) awaitTurn(ctx context.Context) (err error) {
	if y.endTurn, err = y.server.large.await(ctx, y.user, len(y.body)); err != nil {
		return NewError(KindOverloaded, "", err)
	}
	return nil
}

// leaveTurn comes before a call waits for something other than its group, such as a caller that reads slowly.
func (y *stay) leaveTurn() {
	if y.endTurn != nil {
		y.endTurn()
		y.endTurn = nil
	}
}

func (y *stay) end() {
	y.leaveTurn()
	y.place.Release()
	y.bytes.Release()
	y.sent()
}

// beginWait makes a command count as a watch, so that those who wait do not keep out the commands that they wait for.
func (s *Server) beginWait(w http.ResponseWriter, r *http.Request) error {
	if deadline, ok := r.Context().Deadline(); ok {
		http.NewResponseController(w).SetWriteDeadline(deadline.Add(sendTimeout)) // it may be later than that of the server
	}
	stayOf(r).leaveTurn()
	return stayOf(r).move(s.watches)
}
