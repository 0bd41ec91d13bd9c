package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/quota"
)

// A stay is what an accepted request holds. Only the goroutine of the request uses it.
type stay struct {
	server    *Server
	user      quota.User
	place     quota.Claim
	bytes     quota.Claim // of the memory: head and body, and what is made of them
	body      []byte
	encoded   int         // bytes of its arguments
	shown     *conversion // the result that a watch is sending
	turn      turn
	turnBegan time.Time // of a call with a large body
	watch     bool
}

type stayKey struct{}

func stayOf(r *http.Request) *stay { return r.Context().Value(stayKey{}).(*stay) }

// begin reads the body of a request, and gives it a place.
func (y *stay) begin(p *path, method string, r *http.Request) (err error) {
	s := y.server
	if p.slots == s.calls && y.user.Group == "" {
		y.user.Group = p.pattern // so that one route does not take all
	}
	y.bytes = s.memory.For(quota.User{Group: cmp.Or(y.user.Group, p.pattern), Token: y.user.Token})
	if size := headBytes(r); size > smallBytes && !y.grow(size) {
		return NewError(KindOverloaded, "", errNoMemory)
	}
	meterFor(r).admitted()
	streamOf(r).admitted()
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

// awaitTurn lets a call wait for earlier ones of its group.
func (y *stay) awaitTurn(ctx context.Context) (err error) {
	if y.turn, err = y.server.awaitTurn(ctx, y.user, len(y.body)); err != nil {
		return NewError(KindOverloaded, "", err)
	}
	if len(y.body) > windowBytes {
		y.turnBegan = time.Now()
	}
	return nil
}

// leaveTurn comes before a call waits for something other than its group, such as a caller that reads slowly. Megabytes of JSON keep a CPU busy for
// most of their turn. So the group's next call waits for as long again, which leaves half of that CPU to other groups.
func (y *stay) leaveTurn() {
	if y.turnBegan.IsZero() {
		y.turn.end()
		return
	}
	resting := y.turn
	time.AfterFunc(min(time.Since(y.turnBegan), longestRest), resting.end)
	y.turn, y.turnBegan = turn{}, time.Time{}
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
