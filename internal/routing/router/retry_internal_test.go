package router

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/gossip"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/peers"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/testing/seed"
)

// Retry pauses after an attempt that fails at once. Without the pause, the simulator saw a node ask another one
// thousands of times a second.
func TestActsOfTheLifeCyclePauseBetweenTries(t *testing.T) {
	for _, err := range []error{rpc.ErrNobodyToAsk, context.DeadlineExceeded} {
		synctest.Test(t, func(t *testing.T) {
			n := &Router{Exec: scheduler.NewScope(scheduler.System), Rand: seed.Rand(t).IntN}
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			tries := 0
			_, got := n.Retry(ctx, func(context.Context) ([]byte, error) {
				tries++
				if tries > 1000 {
					t.Fatalf("%v: more than a thousand tries", err)
				}
				return nil, err
			})
			if !errors.Is(got, context.DeadlineExceeded) || tries < 10 || tries > 200 {
				t.Errorf("%v: %d tries in ten seconds, then %v", err, tries, got)
			}
		})
	}
}

// nobody is the gossip of a node that hears no other. It counts how often it is asked.
type nobody struct {
	peers.Gossip
	asked int
}

func (n *nobody) Members() []gossip.Member {
	n.asked++
	return nil
}

// While nobody can say where a group is, calls look it up less and less often.
func TestCallsPauseBetweenLookups(t *testing.T) {
	host, err := engine.NewHost(engine.HostConfig{Manual: true})
	if err != nil {
		t.Fatal(err)
	}
	for name, call := range map[string]func(*Router, context.Context) ([]byte, error){
		"command": func(r *Router, ctx context.Context) ([]byte, error) { return r.Command(ctx, time.Now(), "g", nil) },
		"query":   func(r *Router, ctx context.Context) ([]byte, error) { return r.Query(ctx, time.Now(), "g", nil) },
	} {
		synctest.Test(t, func(t *testing.T) {
			others, x := &nobody{}, scheduler.NewScope(scheduler.System)
			c := new(catalog.Local)
			r := &Router{Exec: x, Rand: seed.Rand(t).IntN, Calls: &host.Calls, Directory: &host.Directory, Health: &host.Health, Clock: &host.Clock, Versions: &host.Versions, Catalog: c, Peers: peers.New(1, c, x), Table: cache.New()}
			r.Peers.Start(others)
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			if _, err := call(r, ctx); !errors.Is(err, context.DeadlineExceeded) || others.asked < 10 || others.asked > 200 {
				t.Errorf("%s: %d lookups in ten seconds, then %v", name, others.asked, err)
			}
		})
	}
}

func TestPausesStartOverWhenAGroupHasEnded(t *testing.T) {
	var b backoff
	var levels []int
	for round, err := range []error{rpc.ErrNoAnswer, rpc.ErrNoAnswer, protocol.ErrEnded, rpc.ErrNoAnswer} {
		levels = append(levels, b.level(round+1, err))
	}
	for i, woken := range []bool{false, false, false, true} {
		b.revived(4+i, woken)
		levels = append(levels, b.level(5+i, protocol.ErrDormant))
	}
	if want := []int{1, 2, 0, 1, 2, 3, 3, 1}; !slices.Equal(levels, want) {
		t.Errorf("the levels are %v, want %v", levels, want)
	}
}
