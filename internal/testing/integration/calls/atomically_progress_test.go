package calls_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

func TestProgressRenewsHoldsUpToALimit(t *testing.T) {
	withTillNodes(t, func(f tillFleet) {
		defer f.KeepBusy("busy")()
		work := func(calls int) error {
			_, err := group.Atomically(f.Ctx, f.Callers[0], func(tx group.Caller) (int, error) {
				_, err := f.Add.Call(f.Ctx, tx, "busy", 1)
				for i := 0; err == nil && i < calls; i++ {
					time.Sleep(500 * time.Millisecond)
					_, err = f.Cents.Call(f.Ctx, tx, "busy")
				}
				return 0, err
			})
			return err
		}
		if err := work(8); err != nil {
			f.T.Errorf("a function of 4 s: %v", err)
		}
		if err := work(12); !errors.Is(err, group.ErrAborted) || !strings.Contains(err.Error(), "hold its objects for 5s") {
			f.T.Errorf("a function of 6 s: %v", err)
		}
	})
}

func TestARecordedCommandIsNotOlderThanAnEarlierCommit(t *testing.T) {
	type stamp struct {
		ID    int
		Time  time.Time
		Index uint64
	}
	feeds := group.DefineObject("feed", func() *group.None { return new(group.None) }).OnDemand(group.OnDemand{})
	posts := group.Table(feeds, "posts", func(s stamp) int { return s.ID })
	post := group.CommandWithMeta(feeds, "post", func(m group.Meta, _ *group.None, id int) (stamp, error) {
		s := stamp{id, m.Time, m.Index}
		return s, posts.In(m).Put(s)
	})
	fleettest.Synctest(t, func(t *testing.T) {
		node, ctx := fleettest.Start(t, 1, feeds).Node(0), patiently(t)
		other, err := post.Call(ctx, node, "feed", 1)
		noErrors(t, err)
		runs := 0
		own, err := group.Atomically(ctx, node, func(tx group.Caller) (stamp, error) {
			own, failure := post.Call(ctx, tx, "feed", 2)
			time.Sleep(time.Millisecond)
			if runs++; runs <= 3 { // the next run holds the object
				other, failure = post.Call(ctx, node, "feed", 3)
			}
			return own, failure
		})
		if err != nil || own.Time.Before(other.Time) || own.Index <= other.Index {
			t.Fatalf("%+v was committed after %+v: %v", own, other, err)
		}
	})
}

// The command waits for longer than one attempt, and the function ends its object meanwhile.
func TestACommandThatOutwaitsItsObjectHasAKnownOutcome(t *testing.T) {
	rooms := group.DefineObject("room", func() *int { return new(int) })
	enter := group.Command0(rooms, "enter", func(n *int) (int, error) { *n++; return *n, nil })
	end := group.Command0WithMeta(rooms, "end", func(m group.Meta, _ *int) (int, error) { group.End(m); return 0, nil })
	fleettest.Synctest(t, func(t *testing.T) {
		node, ctx := fleettest.Start(t, 1, rooms).Node(0), patiently(t)
		noErrors(t, node.AddConsensusGroup(ctx, "room", 1, rooms))
		runs, waited := 0, make(chan error, 1)
		_, err := group.AtomicallyWithKey(ctx, node, rooms.KeyIn("room", "so that it lingers"),
			func(tx group.Caller) (int, error) {
				_, err := enter.Call(ctx, tx, "room")
				if runs++; runs <= 3 { // the next run holds the object
					return enter.Call(ctx, node, "room")
				}
				go func() { _, err := enter.Call(ctx, node, "room"); waited <- err }()
				for i := 0; err == nil && i < 6; i++ {
					time.Sleep(500 * time.Millisecond)
					_, err = enter.Call(ctx, tx, "room")
				}
				return end.Call(ctx, tx, "room")
			})
		noErrors(t, err)
		if err := <-waited; !errors.Is(err, group.ErrNoGroup) || group.OutcomeOf(err) != group.Final {
			t.Fatal(err)
		}
	})
}
