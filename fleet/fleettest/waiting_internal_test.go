package fleettest

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// waitingUsers is about twice as many objects as each of three nodes could lead in memory.
const waitingUsers = 840

// A shop has users that wait for a mail server, for a ledger or for changes.
type shop struct {
	*Fleet
	t               *testing.T
	ledgers         *group.Definition[int]
	order, pay, add *group.Operation0[int, int]
	read, booked    *group.Operation0[int, int]
	mailWorks       atomic.Bool
	mails           atomic.Int64
}

func inShop(t *testing.T, test func(*shop)) {
	integration.Only(t)
	t.Parallel()
	Synctest(t, func(t *testing.T) {
		s := &shop{t: t, ledgers: group.DefineObject("ledger", func() *int { return new(int) })}
		count := func(n *int) (int, error) { *n++; return *n, nil }
		get := func(n *int) (int, error) { return *n, nil }
		users := group.DefineObject("user", func() *int { return new(int) }).OnDemand(group.OnDemand{})
		book := group.Command0(s.ledgers, "book", count)
		s.add, s.read = group.Command0(users, "add", count), group.Query0(users, "read", get)
		s.booked = group.Query0(s.ledgers, "booked", get)
		mail := group.Effect(users, "mail", func(context.Context, group.Caller, string, group.None) error {
			if !s.mailWorks.Load() {
				return errors.New("the mail server is down")
			}
			s.mails.Add(1)
			return s.add.Finish()
		})
		s.order = group.Command0WithMeta(users, "order", func(m group.Meta, _ *int) (int, error) {
			return 0, mail.Do(m, "", group.None{})
		})
		s.pay = group.Command0WithMeta(users, "pay", func(m group.Meta, _ *int) (int, error) {
			return 0, book.Send(m, "ledger")
		})
		s.Fleet = startWithoutMemory(t, 3, users, s.ledgers)
		test(s)
	})
}

func userName(user int) string { return fmt.Sprint("user/", user) }

func (s *shop) must(_ any, err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *shop) callAll(o *group.Operation0[int, int]) {
	s.t.Helper()
	for user := range waitingUsers {
		s.must(o.Call(s.t.Context(), s.Node(1), userName(user)))
		time.Sleep(20 * time.Millisecond)
	}
}

// expectWithinLimit allows for the members that are loaded for an attempt at that moment.
func (s *shop) expectWithinLimit() {
	s.t.Helper()
	for i, n := range s.nodes {
		if c := n.host.Reports.MemberCounts(); c.Bytes > 5<<20/4 {
			s.t.Errorf("node %d needs %d KiB for %d loaded members", i, c.Bytes>>10, c.Awake+c.Asleep)
		}
	}
}

func (s *shop) effects() view.Effects {
	s.t.Helper()
	list, err := s.Node(1).Effects(s.t.Context(), view.EffectFilter{}, 1)
	s.must(nil, err)
	return list
}

func TestLeadersAreUnloadedWhileTheirEffectsWait(t *testing.T) {
	inShop(t, func(s *shop) {
		s.callAll(s.order)
		time.Sleep(2 * time.Minute)
		s.expectWithinLimit()
		if list := s.effects(); list.Total != waitingUsers || list.Oldest[0].Failures < 9 {
			s.t.Errorf("the pending effects are %+v", list)
		}
		const canceled = 20
		for user := range canceled {
			if n, err := s.Node(1).CancelEffects(s.t.Context(), view.EffectFilter{Group: userName(user)}); n != 1 {
				s.t.Fatalf("%d effects of user %d were canceled: %v", n, user, err)
			}
		}

		s.Stop(0) // its followers take over
		time.Sleep(30 * time.Second)
		s.mailWorks.Store(true)
		time.Sleep(100 * time.Second) // the longest backoff
		if left := s.effects().Total; left != 0 || s.mails.Load() != waitingUsers-canceled {
			s.t.Errorf("%d mails were sent, and %d are pending", s.mails.Load(), left)
		}
	})
}

func TestHazard215_AStartLoadsWaitingObjectsAFewAtATime(t *testing.T) {
	inShop(t, func(s *shop) {
		s.callAll(s.order)
		time.Sleep(2 * time.Minute)
		s.Stop(0, 1, 2)
		s.must(nil, s.open(0)) // without a quorum, nothing that it loads could leave again
		time.Sleep(10 * time.Second)
		started := s.nodes[0].host.Reports.MemberCounts()
		if started.Bytes > 2<<20 { // those that were in memory may have open entries. All members would need 6 MiB
			s.t.Errorf("the start has loaded %d KiB of members", started.Bytes>>10)
		}
		s.must(nil, s.stop([]int{0}))

		s.Start(0, 1, 2)
		_, err := s.Node(1).RetryEffects(s.t.Context(), view.EffectFilter{Type: "user"})
		for i, n := range s.nodes { // after a slow election of the catalog, all members may have been loaded already
			if left := n.host.Calls.Postponed(); err == nil && left > 0 {
				s.t.Errorf("a retry of all effects does not say that it has missed %d on node %d", left, i)
			}
		}
		time.Sleep(2 * time.Minute)
		s.expectWithinLimit()
		if pending := s.effects().Total; pending != waitingUsers {
			s.t.Errorf("%d effects are pending", pending)
		}
		s.mailWorks.Store(true)
		time.Sleep(100 * time.Second) // the longest backoff
		if left := s.effects().Total; left != 0 || s.mails.Load() != waitingUsers {
			s.t.Errorf("%d mails were sent, and %d are pending", s.mails.Load(), left)
		}
	})
}

func TestARetryReachesTheEffectsOfUnloadedLeaders(t *testing.T) {
	inShop(t, func(s *shop) {
		s.callAll(s.order)
		time.Sleep(2 * time.Minute)
		s.mailWorks.Store(true)
		s.must(s.Node(1).RetryEffects(s.t.Context(), view.EffectFilter{Type: "user"}))
		time.Sleep(2 * time.Second)
		if s.mails.Load() != waitingUsers {
			s.t.Errorf("%d of %d mails were sent", s.mails.Load(), waitingUsers)
		}
	})
}

func TestLeadersAreUnloadedWhileTheirMessagesWait(t *testing.T) {
	inShop(t, func(s *shop) {
		s.callAll(s.pay)
		time.Sleep(30 * time.Second)
		s.expectWithinLimit()
		waiting, err := s.Node(1).Messages(s.t.Context(), "", 1)
		if err != nil || waiting.Total != waitingUsers || time.Since(waiting.Oldest[0].Since) < 30*time.Second {
			s.t.Errorf("the waiting messages are %+v: %v", waiting, err)
		}
		s.must(nil, s.Node(1).AddConsensusGroup(s.t.Context(), "ledger", 3, s.ledgers))
		time.Sleep(6 * time.Second)
		if n, err := s.booked.Call(s.t.Context(), s.Node(1), "ledger"); n != waitingUsers {
			s.t.Errorf("%d of %d messages have arrived: %v", n, waitingUsers, err)
		}
	})
}

func TestLeadersAreUnloadedWhileTheyAreWatched(t *testing.T) {
	inShop(t, func(s *shop) {
		s.callAll(s.add)
		ctx, cancel := context.WithCancel(s.t.Context())
		defer cancel()
		seen := make([]atomic.Int64, waitingUsers)
		for user := range waitingUsers {
			go func() {
				for n, err := range s.read.Watch(ctx, s.Node(1), userName(user)) {
					if err == nil {
						seen[user].Store(int64(n))
					}
				}
			}()
			time.Sleep(20 * time.Millisecond)
		}
		expectSeen := func(want int64) {
			s.t.Helper()
			for user := range seen {
				if got := seen[user].Load(); got != want {
					s.t.Fatalf("the watcher of user %d has seen %d, want %d", user, got, want)
				}
			}
		}
		time.Sleep(70 * time.Second)
		loads := s.memberCounts().Loads
		time.Sleep(time.Minute) // each watcher polls three times
		s.expectWithinLimit()
		if more := s.memberCounts().Loads - loads; more != 0 {
			s.t.Errorf("idle watchers have loaded %d members", more)
		}
		expectSeen(1)
		s.callAll(s.add)
		expectSeen(2)

		time.Sleep(70 * time.Second)
		s.Stop(0)
		time.Sleep(5 * time.Second)
		s.callAll(s.add)
		expectSeen(3)
	})
}

func TestAWatchThatWasRenewedOnARecordOutlastsItsObject(t *testing.T) {
	t.Parallel()
	Synctest(t, func(t *testing.T) {
		d := group.DefineObject("room", func() *int { return new(int) }).OnDemand(group.OnDemand{})
		set := group.CommandWithMeta(d, "set", func(m group.Meta, n *int, to int) (int, error) {
			if *n = to; to == 2 {
				group.End(m)
			}
			return to, nil
		})
		get := group.Query0(d, "get", func(n *int) (int, error) { return *n, nil })
		f := Start(t, 3, d)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var seen atomic.Int64
		go func() {
			for n, err := range get.Watch(ctx, f.Node(1), "room") {
				if err != nil && ctx.Err() == nil {
					t.Errorf("the watch has ended: %v", err)
				}
				seen.Store(int64(n))
			}
		}()
		for n := 1; n <= 3; n++ {
			_, err := set.Call(ctx, f.Node(1), "room", n)
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(3 * time.Minute)
			if c := f.memberCounts(); n == 1 && c.Unloaded != 3 {
				t.Fatalf("the watched object is not unloaded: %+v", c)
			}
		}
		if seen.Load() != 3 {
			t.Errorf("the watcher has seen %d, want 3", seen.Load())
		}
	})
}

func TestCoordinatorsDoNotWaitInMemoryForAnotherTransaction(t *testing.T) {
	inShop(t, func(s *shop) {
		s.callAll(s.add)
		time.Sleep(10 * time.Second)
		for user := 0; user < waitingUsers; user += 2 {
			s.must(nil, group.Transact(s.t.Context(), s.Node(1), s.add.On(userName(user)), s.add.On(userName(user+1))))
			time.Sleep(5 * time.Millisecond)
		}
		time.Sleep(time.Second)
		if loaded := 3*waitingUsers - s.memberCounts().Unloaded; loaded > waitingUsers/4 {
			s.t.Errorf("%d members are loaded a second after the last of %d transactions", loaded, waitingUsers/2)
		}
	})
}
