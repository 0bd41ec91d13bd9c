package router

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/gossip"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/peers"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/testing/seed"
	"github.com/raftfleet/raftfleet/internal/transport/attempts"
)

// hearsNode2 is the gossip of a node that hears only node 2.
type hearsNode2 struct{ peers.Gossip }

func (hearsNode2) Members() []gossip.Member {
	return []gossip.Member{{Meta: gossip.Meta{Node: 2, Fleet: 1, State: gossip.StateActive}, Alive: true}}
}

// onlyMember is a wire to node 2, which has the only member of every group. It refuses all commands.
type onlyMember struct {
	rpc.Wire
	lookups, commands int
}

func (w *onlyMember) Call(context.Context, ident.NodeID, []byte) ([]byte, error) {
	w.lookups++
	return rpc.AnswerBody(rpc.EncodeRequest(rpc.OpLocate, LocateReply{Group: 7, Members: []ident.NodeID{2}})[1:]), nil
}

func (w *onlyMember) CallAsync(_ ident.NodeID, request []byte, _ time.Time, done func([]byte, error)) {
	if rpc.Operation(request[0]) != rpc.OpReadIndex { // a probe
		w.commands++
	}
	done(rpc.AnswerFor(group.ErrInvalidArgument), nil)
}

func routerOn(t *testing.T, w rpc.Wire) *Router {
	host, err := engine.NewHost(engine.HostConfig{Manual: true})
	if err != nil {
		t.Fatal(err)
	}
	x, copied := scheduler.NewScope(scheduler.System), new(catalog.Local)
	r := &Router{
		ID: 1, Exec: x, Calls: &host.Calls, Directory: &host.Directory, Health: &host.Health, Clock: &host.Clock,
		Versions: &host.Versions, Wire: w, Client: &rpc.Client{Self: 1, Wire: w, Exec: x}, Catalog: copied,
		Peers: peers.New(1, copied, x), Table: cache.New(), Rand: seed.Rand(t).IntN,
	}
	r.Peers.Start(hearsNode2{})
	return r
}

// laterGroup is an onlyMember whose group knows no command ID, and says so only after the call's deadline.
type laterGroup struct{ onlyMember }

func (*laterGroup) CallAsync(_ ident.NodeID, _ []byte, deadline time.Time, done func([]byte, error)) {
	time.Sleep(time.Until(deadline) + time.Millisecond)
	done(rpc.AnswerFor(group.ErrSessionExpired), nil)
}

// An earlier group of the name may have applied the command, so the caller must keep its ID.
func TestARetryThatRunsOutOfTimeDoesNotReportAnExpiredSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, id := routerOn(t, new(laterGroup)), group.CommandID{Session: 1, Sequence: 1 << 62}
		r.Timeout = time.Second
		_, err := r.Command(t.Context(), time.Now(), "g", []byte("x"), group.WithCommandID(id))
		call, failed := errors.AsType[*group.CallError](err)
		if !failed || call.Outcome != group.Unknown || call.CommandID != id ||
			!errors.Is(err, errUnknownID) || errors.Is(err, group.ErrSessionExpired) {
			t.Errorf("got %v", err)
		}
	})
}

// If only the node is left that has not answered, a request goes there again. It must not look for another one without a pause.
func TestARequestWithoutASessionAsksTheOnlyMemberAgain(t *testing.T) {
	w := new(onlyMember)
	r := routerOn(t, w)
	x := r.Exec
	c := commandCall{router: r, name: "g", deadline: time.Now().Add(time.Minute), backoff: backoff{exec: x}}
	c.attempts = attempts.Begin(attempts.Plan{Safeguard: attempts.Harmless})
	c.backoff.note(cache.Route{Group: 7, Leader: 2}, rpc.ErrNoAnswer)
	if end := c.run(t.Context(), new(calloption.Options)); w.lookups != 1 || w.commands != 1 {
		t.Errorf("%d lookups and %d commands, then %v", w.lookups, w.commands, end.err)
	}
}
