package group_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
)

// Stock is the state of a group of type "stock": how many pieces of each article there are.
type Stock struct {
	Pieces map[string]int64
}

// Movement is the argument of the commands.
type Movement struct {
	Article string `json:"article"`
	Pieces  int64  `json:"pieces"`
}

var ErrNotEnough = errors.New("not enough pieces in stock")

var (
	stocks = group.Define("stock", func() *Stock { return &Stock{Pieces: map[string]int64{}} }).Errors(ErrNotEnough)

	receive = group.Command(stocks, "receive", func(s *Stock, m Movement) (int64, error) {
		s.Pieces[m.Article] += m.Pieces
		return s.Pieces[m.Article], nil
	})

	ship = group.Command(stocks, "ship", func(s *Stock, m Movement) (int64, error) {
		left := s.Pieces[m.Article] - m.Pieces
		if left < 0 {
			return 0, fmt.Errorf("article %s has %d: %w", m.Article, s.Pieces[m.Article], ErrNotEnough)
		}
		s.Pieces[m.Article] = left
		return left, nil
	})

	inStock = group.Query(stocks, "in-stock", func(s *Stock, article string) (int64, error) {
		return s.Pieces[article], nil
	})
)

// t stands for the T of a test in these examples.
var t testing.TB = exampleT{}

type exampleT struct{ testing.TB }

func (exampleT) Helper() {}

func Example() {
	ctx := context.Background()
	node := grouptest.New(t, stocks) // in a program: a node of a fleet

	if _, err := receive.Call(ctx, node, "berlin", Movement{"bolt", 100}); err != nil {
		fmt.Println(err)
	}
	left, _ := ship.Call(ctx, node, "berlin", Movement{"bolt", 30})
	fmt.Println(left, "left")

	_, err := ship.Call(ctx, node, "berlin", Movement{"bolt", 80})
	fmt.Println(err)
	fmt.Println(errors.Is(err, ErrNotEnough), group.OutcomeOf(err))

	n, _ := inStock.Call(ctx, node, "berlin", "bolt")
	fmt.Println(n, "in stock")
	// Output:
	// 70 left
	// ship: article bolt has 70: not enough pieces in stock
	// true final
	// 70 in stock
}

func ExampleOperation_CallAll() {
	ctx := context.Background()
	node := grouptest.New(t, stocks)
	delivery := []Movement{{"bolt", 100}, {"nut", 80}, {"bolt", 20}} // thousands are fine, too
	for i, r := range receive.CallAll(ctx, node, "berlin", delivery) {
		if r.Err != nil {
			fmt.Println(delivery[i], r.Err)
		}
	}
	n, _ := inStock.Call(ctx, node, "berlin", "bolt")
	fmt.Println(n, "in stock")
	// Output:
	// 120 in stock
}

func ExampleOperation_Watch() {
	ctx := context.Background()
	node := grouptest.New(t, stocks)
	for pieces, err := range inStock.Watch(ctx, node, "berlin", "bolt") {
		if err != nil {
			fmt.Println(err) // such as group.ErrNoGroup after the end of the group
			return
		}
		fmt.Println(pieces, "in stock")
		if pieces == 100 {
			return
		}
		_, _ = receive.Call(ctx, node, "berlin", Movement{"bolt", 50}) // anybody may do that, through any node
	}
	// Output:
	// 0 in stock
	// 50 in stock
	// 100 in stock
}

// Room is the state of a chat room. It keeps its last events, so that a watcher gets each of them in order, although a watch
// may merge changes that follow each other fast.
type Room struct {
	Events []Event // the last 100
}

// Event is a change of a room.
type Event struct {
	Number int // 1, 2, 3 and so on
	Text   string
}

var (
	rooms = group.Define("room", func() *Room { return new(Room) })

	say = group.Command(rooms, "say", func(r *Room, text string) (group.None, error) {
		next := 1
		if n := len(r.Events); n > 0 {
			next = r.Events[n-1].Number + 1
		}
		r.Events = append(r.Events, Event{next, text})
		r.Events = r.Events[max(0, len(r.Events)-100):]
		return group.None{}, nil
	})

	// All watchers share the answers to a query without an argument.
	events = group.Query0(rooms, "events", func(r *Room) ([]Event, error) { return r.Events, nil })

	closeRoom = group.Command0WithMeta(rooms, "close", func(meta group.Meta, _ *Room) (group.None, error) {
		group.End(meta)
		return group.None{}, nil
	})
)

// A watcher that needs each change, and not only the newest state, watches the last events, and skips those that it has seen.
func ExampleOperation0_Watch_eachChange() {
	ctx := context.Background()
	node := grouptest.New(t, rooms)
	seen := 0
	for all, err := range events.Watch(ctx, node, "room/42") {
		if err != nil {
			fmt.Println("the room is closed:", errors.Is(err, group.ErrNoGroup))
			return
		}
		for _, e := range all {
			if e.Number <= seen {
				continue
			}
			if e.Number > seen+1 && seen > 0 {
				fmt.Println("more than 100 events at once: load the room again")
			}
			fmt.Println(e.Number, e.Text)
			seen = e.Number
		}
		if seen == 0 { // now others talk, and the next answer has all that they said
			for _, text := range []string{"hello", "is anybody here?", "bye"} {
				_, _ = say.Call(ctx, node, "room/42", text)
			}
			_, _ = closeRoom.Call(ctx, node, "room/42")
		}
	}
	// Output:
	// 1 hello
	// 2 is anybody here?
	// 3 bye
	// the room is closed: true
}

func ExampleCallJSON() {
	ctx := context.Background()
	node := grouptest.New(t, stocks)

	result, _ := group.CallJSON(ctx, node, stocks, "berlin", "receive", []byte(`{"article": "nut", "pieces": 9007199254740993}`), false)
	fmt.Println(string(result))

	_, err := group.CallJSON(ctx, node, stocks, "berlin", "receive", []byte(`{"article": "nut", "pieces": "ten"}`), false)
	fmt.Println(err)

	_, err = group.CallJSON(ctx, node, stocks, "berlin", "recieve", nil, false)
	fmt.Println(err)
	// Output:
	// 9007199254740993
	// receive of group "berlin": invalid argument: JSON line 1, column 34: field "pieces": found string, which is not integer; want {"article": string, "pieces": integer}
	// unknown operation: run the same version of the program on all nodes: type "stock" (group "berlin") has no command "recieve"; commands: receive, ship; queries: in-stock
}

func ExampleOperations() {
	for _, o := range group.Operations(stocks) {
		fmt.Println(o.Name, o.Query, o.Argument, "->", o.Result)
	}
	// Output:
	// in-stock true string -> integer
	// receive false {"article": string, "pieces": integer} -> integer
	// ship false {"article": string, "pieces": integer} -> integer
}

func ExampleOutcomeOf() {
	id, _ := group.ParseCommandID("000000000000002a-0000000000000007")
	err := error(&group.CallError{
		Op: "add", Group: "orders", Attempts: 3,
		Outcome: group.Unknown, CommandID: id, Err: context.DeadlineExceeded,
	})
	fmt.Println(err)
	fmt.Println(group.OutcomeOf(err), errors.Is(err, context.DeadlineExceeded))
	// Output:
	// add of group "orders" failed after 3 attempts: context deadline exceeded (outcome unknown: send it again with command id 000000000000002a-0000000000000007)
	// unknown true
}

// Stopwatch has a command that needs the time. It must use the time in Meta, not the clock.
type Stopwatch struct{ Started time.Time }

func ExampleCommand0WithMeta() {
	timers := group.Define("timer", func() *Stopwatch { return new(Stopwatch) })
	start := group.Command0WithMeta(timers, "start", func(meta group.Meta, t *Stopwatch) (time.Time, error) {
		t.Started = meta.Time
		return t.Started, nil
	})
	node := grouptest.New(t, timers)
	at, err := start.Call(context.Background(), node, "tea")
	fmt.Println(at.Format(time.RFC3339Nano), err)
	// Output: 2026-01-01T00:00:00Z <nil>
}

// Each node has its own hooks. A node that needs hooks registers the type with them, instead of the type without hooks.
func ExampleWithHooks() {
	stock := group.WithHooks(stocks, group.Hooks{
		OnElected: func(name string, term uint64) { fmt.Println(name, "is led from here") },
		WhileLeading: func(ctx context.Context, c group.Caller, name string, term uint64) {
			<-ctx.Done() // here a job runs on one node at a time
		},
	})
	fmt.Println(stock.TypeName(), len(group.Operations(stock)) > 0)
	// Output: stock true
}
