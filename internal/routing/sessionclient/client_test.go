package sessionclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/state/rsm/session"
	_ "github.com/raftfleet/raftfleet/internal/testing/seed"
)

func begin(t rapid.TB, c *Client) (group.CommandID, int) {
	t.Helper()
	id, slots, err := c.Begin()
	if err != nil {
		t.Fatalf("begin: %v", err)
	}
	return id, slots
}

func TestSessionClientGivesEachCommandASlot(t *testing.T) {
	var c Client
	if _, _, err := c.Begin(); !errors.Is(err, ErrNoSession) {
		t.Fatalf("before a registration: %v", err)
	}
	c.SetSession(9)
	first, slots := begin(t, &c)
	if first != (group.CommandID{Session: 9, Sequence: command(1, 0)}) || slots != 1 {
		t.Fatal(first, slots)
	}
	second, _ := begin(t, &c)
	third, slots := begin(t, &c)
	if third.Sequence != command(3, 2) || slots != 3 {
		t.Fatal(third, slots)
	}
	c.Done(second)
	c.Done(second) // the second call changes nothing
	fourth, slots := begin(t, &c)
	if fourth.Sequence != command(4, 1) || slots != 3 {
		t.Fatal(fourth, slots)
	}
	c.Done(second) // late
	c.Done(third)
	if fifth, slots := begin(t, &c); fifth.Sequence != command(5, 2) || slots != 3 {
		t.Fatal(fifth, slots)
	}
}

// TestAnAbandonedCallHoldsNothingBack: a command with an unknown outcome keeps its slot, and other commands are not
// limited by it.
func TestAnAbandonedCallHoldsNothingBack(t *testing.T) {
	var c Client
	c.SetSession(1)
	table := session.NewSessions(time.Hour, 1)
	table.Register(1, 0)
	answer := make([]byte, 1<<20)
	call := func(id group.CommandID, slots int) {
		t.Helper()
		if v, _ := table.Lookup(id.Session, id.Sequence, slots); v != session.VerdictFresh {
			t.Fatalf("%v: %v", id, v)
		}
		table.Store(id.Session, id.Sequence, 0, answer)
	}
	abandoned, slots := begin(t, &c)
	call(abandoned, slots)
	c.Retain(abandoned)
	hangs, _ := begin(t, &c)
	for range 2 * session.SessionSlots {
		id, slots := begin(t, &c)
		call(id, slots)
		c.Done(id)
	}
	if kept := len(table.AppendTo(nil)); kept/len(answer) != 2 {
		t.Errorf("%d bytes are kept for three callers", kept)
	}
	if v, _ := table.Lookup(hangs.Session, hangs.Sequence, 0); v != session.VerdictFresh {
		t.Errorf("the call that hung: %v", v)
	}
	if v, _ := table.Lookup(abandoned.Session, abandoned.Sequence, 0); v != session.VerdictDuplicate || !c.Resume(abandoned) {
		t.Errorf("the abandoned call cannot be repeated: %v", v)
	}
}

func TestSessionClientHoldsUnknownOutcomesBack(t *testing.T) {
	var c Client
	c.SetSession(1)
	unknown, _ := begin(t, &c)
	c.Retain(unknown)
	if c.Resume(group.CommandID{Session: 1, Sequence: command(7, 0)}) {
		t.Fatal("resumed a command that never was")
	}
	if later, _ := begin(t, &c); session.SlotOf(later.Sequence) == session.SlotOf(unknown.Sequence) {
		t.Fatal("its slot is used again")
	}
	if !c.Resume(unknown) {
		t.Fatal("cannot be resumed")
	}
	if c.Resume(unknown) {
		t.Fatal("resumed twice at once")
	}
	c.Done(unknown)
	if next, _ := begin(t, &c); session.SlotOf(next.Sequence) != session.SlotOf(unknown.Sequence) {
		t.Fatal("its slot is not free after its answer")
	}
	if c.Resume(unknown) {
		t.Fatal("resumed after its answer")
	}
}

func TestSessionClientGivesUpTheOldestUnknown(t *testing.T) {
	var c Client
	c.SetSession(1)
	var ids []group.CommandID
	for range maxRetained + 1 {
		id, _ := begin(t, &c)
		ids = append(ids, id)
		c.Retain(id)
	}
	if c.Resume(ids[0]) {
		t.Fatal("the oldest of too many is still held")
	}
	if !c.Resume(ids[1]) {
		t.Fatal("the second was given up too")
	}
}

func TestSessionClientNeverOutrunsItsSlots(t *testing.T) {
	var c Client
	c.SetSession(1)
	first, _ := begin(t, &c)
	for range session.SessionSlots - 1 {
		begin(t, &c)
	}
	if _, _, err := c.Begin(); !errors.Is(err, group.ErrOverloaded) {
		t.Fatalf("beyond all slots: %v", err)
	}
	c.Retain(first) // it may lose its slot to a new command
	if id, slots := begin(t, &c); id.Sequence != command(session.SessionSlots+1, 0) || slots != session.SessionSlots {
		t.Fatal(id, slots)
	}
}

func TestSessionClientForgetsAnExpiredSession(t *testing.T) {
	var c Client
	c.SetSession(1)
	old, _ := begin(t, &c)
	c.Reset(1)
	c.Reset(1)
	if c.Session() != 0 {
		t.Fatal("still there")
	}
	c.SetSession(2)
	c.Reset(1) // a late caller
	begin(t, &c)
	c.Done(old)
	c.Retain(old)
	if c.Resume(old) || c.Session() != 2 {
		t.Fatal("the old session's commands touch the new one")
	}
	if _, slots := begin(t, &c); slots != 2 {
		t.Fatalf("the old session's answer freed a slot of the new one: %d", slots)
	}
}

// TestEstablishRegistersOnce: there is one registration for many callers. If it fails, another caller tries again.
func TestEstablishRegistersOnce(t *testing.T) {
	var c Client
	var calls atomic.Int32
	broken := errors.New("broken")
	entered, release := make(chan struct{}), make(chan struct{})
	failing := func(context.Context) (uint64, error) {
		close(entered)
		<-release
		return 0, broken
	}
	firstDone := make(chan error, 1)
	go func() { firstDone <- c.Establish(context.Background(), scheduler.System, failing) }()
	<-entered

	canceled, cancel := context.WithCancel(context.Background())
	cancel()
	if err := c.Establish(canceled, scheduler.System, failing); !errors.Is(err, context.Canceled) {
		t.Fatalf("a caller that gives up: %v", err)
	}

	var wg sync.WaitGroup
	for range 50 {
		wg.Go(func() {
			err := c.Establish(context.Background(), scheduler.System, func(context.Context) (uint64, error) {
				calls.Add(1)
				return 5, nil
			})
			if err != nil {
				t.Error(err)
			}
		})
	}
	close(release)
	wg.Wait()
	if err := <-firstDone; !errors.Is(err, broken) {
		t.Fatalf("the caller whose registration failed: %v", err)
	}
	if calls.Load() != 1 || c.Session() != 5 {
		t.Fatalf("%d registrations, session %d", calls.Load(), c.Session())
	}

	c.Reset(5)
	if err := c.Establish(context.Background(), scheduler.System, func(context.Context) (uint64, error) { return 0, nil }); !errors.Is(err, ErrNoSession) {
		t.Fatalf("a registration without an id: %v", err)
	}
	func() {
		defer func() { _ = recover() }()
		_ = c.Establish(context.Background(), scheduler.System, func(context.Context) (uint64, error) { panic("x") })
	}()
	if err := c.Establish(context.Background(), scheduler.System, func(context.Context) (uint64, error) { return 6, nil }); err != nil || c.Session() != 6 {
		t.Fatalf("after a panic: %v", err)
	}
}

func TestSessionClientIsSharedByManyCallers(t *testing.T) {
	var c Client
	c.SetSession(1)
	var wg sync.WaitGroup
	var mu sync.Mutex
	seen := map[uint64]bool{}
	for caller := range 16 {
		wg.Go(func() {
			for i := range 500 {
				id, slots, err := c.Begin()
				if err != nil || slots <= session.SlotOf(id.Sequence) || slots > 16 {
					t.Error(id, slots, err)
					return
				}
				mu.Lock()
				if seen[id.Sequence] {
					t.Errorf("%v was given out twice", id)
				}
				seen[id.Sequence] = true
				mu.Unlock()
				if (caller+i)%7 == 0 {
					c.Retain(id)
					if !c.Resume(id) {
						t.Errorf("%v is not held", id)
					}
				}
				c.Done(id)
			}
		})
	}
	wg.Wait()
	if id, slots := begin(t, &c); slots != 1 || id.Sequence != command(16*500+1, 0) {
		t.Fatal(id, slots)
	}
}

// TestClientAndTableApplyOnce connects a client and a table by a network that duplicates, delays, reorders and loses
// commands and answers. Each command is applied at most once. If it is answered, it was applied exactly once, and all
// its answers are the same. A client that follows the rules never gets the error that its session has expired.
func TestClientAndTableApplyOnce(t *testing.T) {
	type sent struct {
		id    group.CommandID
		slots int
	}
	rapid.Check(t, func(t *rapid.T) {
		table := session.NewSessions(time.Hour, 10)
		var c Client
		registered, err := table.Register(1, 0)
		if err != nil {
			t.Fatalf("%v", err)
		}
		c.SetSession(registered)
		applied, answered := map[group.CommandID]string{}, map[group.CommandID]string{}
		open, retained := map[group.CommandID]int{}, map[group.CommandID]int{} // with the slots that were in use
		var network []sent
		pick := func(t *rapid.T, from map[group.CommandID]int) group.CommandID {
			if len(from) == 0 {
				t.Skip("none")
			}
			ids := slices.SortedFunc(maps.Keys(from), func(a, b group.CommandID) int { return cmp.Compare(a.Sequence, b.Sequence) })
			return rapid.SampledFrom(ids).Draw(t, "id")
		}
		index := uint64(1)
		t.Repeat(map[string]func(*rapid.T){
			"begin": func(t *rapid.T) {
				id, slots := begin(t, &c)
				open[id] = slots
				network = append(network, sent{id, slots})
			},
			"retry": func(t *rapid.T) {
				id := pick(t, open)
				network = append(network, sent{id, open[id]})
			},
			"never proposed": func(t *rapid.T) {
				id := pick(t, open)
				if _, was := applied[id]; was || slices.ContainsFunc(network, func(m sent) bool { return m.id == id }) {
					t.Skip("it may be")
				}
				c.Done(id)
				delete(open, id)
			},
			"give up": func(t *rapid.T) {
				id := pick(t, open)
				c.Retain(id)
				retained[id] = open[id]
				delete(open, id)
			},
			"resume": func(t *rapid.T) {
				id := pick(t, retained)
				if !c.Resume(id) {
					t.Fatalf("%v is not held", id)
				}
				open[id] = retained[id]
				delete(retained, id)
				network = append(network, sent{id, open[id]})
			},
			"lose": func(t *rapid.T) {
				if len(network) > 0 {
					i := rapid.IntRange(0, len(network)-1).Draw(t, "which")
					network = append(network[:i:i], network[i+1:]...)
				}
			},
			"deliver": func(t *rapid.T) {
				if len(network) == 0 {
					t.Skip("nothing on the way")
				}
				i := rapid.IntRange(0, len(network)-1).Draw(t, "which")
				m := network[i]
				if !rapid.Bool().Draw(t, "again later") {
					network = append(network[:i:i], network[i+1:]...)
				}
				index++
				verdict, answer := table.Lookup(m.id.Session, m.id.Sequence, m.slots)
				switch verdict {
				case session.VerdictFresh:
					if _, twice := applied[m.id]; twice {
						t.Fatalf("%v is applied again", m.id)
					}
					answer = []byte(fmt.Sprint(index))
					applied[m.id] = string(answer)
					table.Store(m.id.Session, m.id.Sequence, int64(index), answer)
				case session.VerdictDuplicate:
					if applied[m.id] != string(answer) {
						t.Fatalf("%v is answered %q, was %q", m.id, answer, applied[m.id])
					}
				default:
					if open[m.id] > 0 || retained[m.id] > 0 {
						t.Fatalf("%v, whose answer nobody has, is %v", m.id, verdict)
					}
					return
				}
				if open[m.id] > 0 && rapid.Bool().Draw(t, "answer arrives") {
					c.Done(m.id)
					delete(open, m.id)
					answered[m.id] = string(answer)
				}
			},
			"snapshot": func(t *rapid.T) {
				var err error
				if table, err = session.DecodeSessions(table.AppendTo(nil), time.Hour, 10); err != nil {
					t.Fatalf("%v", err)
				}
			},
			"": func(t *rapid.T) {
				for id, answer := range answered {
					if applied[id] != answer {
						t.Fatalf("%v was answered %q and applied as %q", id, answer, applied[id])
					}
				}
			},
		})
	})
}

func BenchmarkSessionClient(b *testing.B) {
	for _, open := range []int{0, 100, session.SessionSlots - 1} {
		b.Run(fmt.Sprint(open), func(b *testing.B) {
			var c Client
			c.SetSession(1)
			for range open {
				c.Begin()
			}
			b.ReportAllocs()
			for b.Loop() {
				id, _, err := c.Begin()
				if err != nil {
					b.Fatal(err)
				}
				c.Done(id)
			}
		})
	}
}

// command returns the sequence of the n-th command of a session, in a slot.
func command(n, slot uint64) uint64 { return n<<session.SlotBits | slot }
