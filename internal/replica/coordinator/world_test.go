package coordinator

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/backupcut"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/messages"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

// A world is a few groups without replicas, and a network that loses requests and answers, repeats requests much later, and lets other things happen in
// the middle of each errand. Their clocks differ. All of it runs in one goroutine, by a seed.
type world struct {
	t      *testing.T
	rand   *rand.Rand
	groups map[string]*rsm.State
	skew   map[string]time.Duration
	now    time.Time
	cut    uint64
	faulty bool
	large  bool // the ledgers are too large to compare them for each request
	depth  int
	late   []lateRequest
	copies map[string][]byte // of the backup that runs
	done   []map[string][]byte
	seen   map[string]int
}

type lateRequest struct {
	to string
	r  protocol.Request
}

var (
	objects  = []string{"a", "b", "c", "d"}
	everyone = append([]string{"machine"}, objects...)
	errLost  = errors.New("lost")
)

func bankOf(name string) *bank {
	if name == "machine" {
		return machineBank
	}
	return objectBank
}

func newWorld(t *testing.T, seed uint64, from map[string][]byte) *world {
	w := &world{t: t, rand: rand.New(rand.NewPCG(seed, 1)), groups: map[string]*rsm.State{}, skew: map[string]time.Duration{}, now: time.Unix(1e9, 0), seen: map[string]int{}}
	for i, name := range everyone {
		s := new(rsm.State)
		s.Init(program.Identity{Group: ident.GroupID(1 + i + 10*len(from)), Name: name, Type: bankOf(name), KnownRules: feature.Newest}, group.Config{}, 1, 0)
		if from == nil {
			s.Begin()
			s.Rules = feature.Newest
		} else {
			rest := bytes.NewReader(from[name])
			head, err := s.Transplant(rest, 0)
			w.must(err)
			w.must(s.Restore(io.MultiReader(bytes.NewReader(head), rest), 1))
			if at := time.Unix(0, s.Time); at.After(w.now) {
				w.now = at
			}
		}
		w.groups[name], w.skew[name] = s, time.Duration(w.rand.IntN(8))*time.Second
	}
	return w
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) chance(percent int) bool { return w.faulty && w.rand.IntN(100) < percent }

func (w *world) image(s *rsm.State) []byte {
	write, _, err := s.Capture(feature.Newest)
	w.must(err)
	b := bytes.NewBuffer(s.Head())
	w.must(write(b))
	return b.Bytes()
}

type lastAnswer struct{ answer []byte }

func (l *lastAnswer) Release(out *rsm.Output) { l.answer = out.Answer }

// serve has a group serve a request. One that would have to wait is lost.
func (w *world) serve(name string, r protocol.Request) ([]byte, error) {
	s, now := w.groups[name], w.now.Add(w.skew[name]).UnixNano()
	if w.chance(10) {
		w.must(s.Restore(bytes.NewReader(w.image(s)), s.Index))
	}
	if w.chance(2) { // it is recovered
		rest := bytes.NewReader(w.image(s))
		s.Init(program.Identity{Group: s.Group + 1000, Name: name, Type: s.Type, KnownRules: feature.Newest}, group.Config{}, 1, 0)
		head, err := s.Transplant(rest, 0)
		w.must(err)
		w.must(s.Restore(io.MultiReader(bytes.NewReader(head), rest), 1))
	}
	item := protocol.Item{Kind: protocol.ItemRequest, Body: protocol.TermsOf(s.Build.Definition(), w.cut, 0).Item(r.Encode())}
	for {
		e := &trial.Evaluation{Entry: logentry.AppendItem(logentry.AppendHeader(nil, now), &item), Items: 1}
		if name != "machine" {
			head := s.Head
			if w.large {
				head = func() []byte { return nil }
			}
			before, err := head(), error(nil)
			e, err = s.Evaluate(now, []protocol.Item{item}, false)
			if w.must(err); !bytes.Equal(before, head()) {
				w.t.Fatalf("the evaluation of a request of kind %d has changed the state", r.Kind)
			}
		}
		if e.Entry == nil {
			w.seen["waits"]++
			return nil, errLost
		}
		var last lastAnswer
		if w.must(s.Apply(s.Index+1, e.Entry, &last)); e.Items == 1 {
			return protocol.DecodeResult(last.answer)
		}
	}
}

func (w *world) WithTimeout(ctx context.Context, _ time.Duration) (context.Context, context.CancelFunc) {
	return ctx, func() {}
}

func (w *world) Post(_ context.Context, to Address, requests ...protocol.Request) []group.Result[protocol.Answer] {
	results := slices.Repeat([]group.Result[protocol.Answer]{{Err: errLost}}, len(requests))
	for i, r := range requests {
		for w.depth < 3 && w.chance(40) {
			w.step()
		}
		if w.chance(30) {
			w.late = append(w.late, lateRequest{to.Name, r})
		}
		if w.chance(8) {
			continue
		}
		result, err := w.serve(to.Name, r)
		if results[i].Err = err; err == nil {
			results[i].Value, results[i].Err = protocol.DecodeAnswer(result)
			w.seen[fmt.Sprint("status ", results[i].Value.Status)]++
		}
		if w.chance(8) {
			results[i] = group.Result[protocol.Answer]{Err: errLost}
		}
	}
	return results
}

// Command makes the world a group.Caller. Each call has a key, since it may be repeated.
func (w *world) Command(ctx context.Context, name string, body []byte, _ ...group.CallOption) ([]byte, error) {
	return Transact(ctx, w, fmt.Sprint(w.rand.Uint64()), body)
}

type caller struct {
	group.Caller
	command func(ctx context.Context, name string, body []byte, _ ...group.CallOption) ([]byte, error)
}

func (c caller) Command(ctx context.Context, name string, body []byte, _ ...group.CallOption) ([]byte, error) {
	return c.command(ctx, name, body)
}

func pick[T any](w *world, all []T) T { return all[w.rand.IntN(len(all))] }

func errandsOf(s *rsm.State) []Errand { return append(TransactionErrands(s), MessageErrands(s)...) }

// step does one thing.
func (w *world) step() {
	w.depth++
	defer func() { w.depth-- }()
	ctx := w.t.Context()
	w.now = w.now.Add(time.Duration(w.rand.IntN(200)) * time.Millisecond)
	switch n := w.rand.IntN(100); {
	case n < 7:
		from, to := pick(w, everyone), pick(w, everyone)
		_, _ = bankOf(from).pay.Call(ctx, caller{command: func(_ context.Context, name string, body []byte, _ ...group.CallOption) ([]byte, error) {
			r, _ := protocol.CommandRequest(body, &calloption.Options{Key: fmt.Sprint(w.rand.Uint64())})
			w.late = append(w.late, lateRequest{name, r})
			return w.serve(name, r)
		}}, from, to)
	case n < 14:
		b, amount := objectBank, 1+w.rand.IntN(60)
		_ = group.Transact(ctx, caller{command: w.Command}, b.add.On(pick(w, objects), -amount), b.add.On(pick(w, objects), amount), b.pay.On(pick(w, objects), pick(w, everyone)))
	case n < 28 && len(w.late) > 0:
		r := pick(w, w.late[max(0, len(w.late)-60):])
		_, _ = w.serve(r.to, r.r)
	case n < 36:
		w.backUpOne()
	default:
		if errands := errandsOf(w.groups[pick(w, everyone)]); len(errands) > 0 {
			_ = pick(w, errands)(ctx, w)
		}
	}
}

// backUpOne begins a backup, or copies one more group.
func (w *world) backUpOne() {
	if w.copies == nil {
		w.cut, w.copies = w.cut+1, map[string][]byte{}
		return
	}
	name := everyone[len(w.copies)]
	state, saved, _, err := backupcut.AtCut(bytes.NewReader(w.image(w.groups[name])), w.cut)
	w.must(err)
	w.seen[fmt.Sprint("saved ", saved)]++
	if w.copies[name], _ = io.ReadAll(state); len(w.copies) == len(everyone) {
		w.cut, w.done, w.copies = w.cut+1, append(w.done, w.copies), nil
	}
}

// check runs all errands without faults. Then no money is lost or made, and each message has arrived once and in its turn.
func (w *world) check(what string) {
	w.faulty = false
	for busy, rounds := true, 0; busy; rounds++ {
		if busy = false; rounds == 100 {
			w.t.Fatalf("%s: the errands never end", what)
		}
		for _, name := range everyone {
			for _, run := range errandsOf(w.groups[name]) {
				_, busy = run(w.t.Context(), w), true
			}
		}
	}
	accounts, sum := map[string]*account{}, 0
	for _, name := range everyone {
		accounts[name] = w.groups[name].View().(interface{ State() any }).State().(*account)
		sum += accounts[name].Coins
	}
	if sum != len(everyone)*firstCoins {
		w.t.Fatalf("%s: the accounts have %d coins, and had %d", what, sum, len(everyone)*firstCoins)
	}
	for from, sender := range accounts {
		for to, receiver := range accounts {
			if sender.Sent[to] != receiver.Received[from] || receiver.Disorder {
				w.t.Fatalf("%s: %s has sent %d messages to %s, which has received %d; out of order: %t", what, from, sender.Sent[to], to, receiver.Received[from], receiver.Disorder)
			}
			w.seen["messages"] += sender.Sent[to]
		}
	}
}

const firstCoins = 100

type account struct {
	Coins          int
	Sent, Received map[string]int
	Disorder       bool
}

type letter struct {
	From   string
	Number int
}

type bank struct {
	*group.Definition[account]
	add     *group.Operation[account, int, int]
	pay     *group.Operation[account, string, int]
	receive *group.Operation[account, letter, int]
}

var objectBank, machineBank *bank

func init() {
	objectBank, machineBank = newBank(group.DefineObject[account]), newBank(group.Define[account])
}

func newBank(define func(string, func() *account) *group.Definition[account]) *bank {
	b := &bank{Definition: define("account", func() *account {
		return &account{Coins: firstCoins, Sent: map[string]int{}, Received: map[string]int{}}
	})}
	b.add = group.Command(b.Definition, "add", func(a *account, n int) (int, error) {
		if a.Coins += n; a.Coins < 0 && n < 0 {
			return 0, errors.New("too few coins")
		}
		return a.Coins, nil
	})
	b.receive = group.Command(b.Definition, "receive", func(a *account, l letter) (int, error) {
		a.Coins++
		a.Received[l.From]++
		a.Disorder = a.Disorder || a.Received[l.From] != l.Number
		return 0, nil
	})
	b.pay = group.CommandWithMeta(b.Definition, "pay", func(m group.Meta, a *account, to string) (int, error) {
		a.Coins--
		a.Sent[to]++
		return 0, b.receive.Send(m, to, letter{m.Name, a.Sent[to]})
	})
	return b
}

// Hazard 230: requests between groups are lost, repeated and overtaken, also while a backup reads the groups.
func TestHazard230_MessagesAndTransactionsConserveMoneyAlsoInBackups(t *testing.T) {
	seen := map[string]int{}
	for seed := range uint64(8) {
		w := newWorld(t, seed, nil)
		w.faulty = true
		for range 400 {
			w.step()
		}
		w.check(fmt.Sprintf("seed %d", seed))
		for _, r := range w.late { // after all streams were closed
			if r.r.Kind != protocol.RequestBegin {
				_, _ = w.serve(r.to, r.r)
			}
		}
		w.check(fmt.Sprintf("seed %d, after late requests", seed))
		for i, backup := range w.done {
			newWorld(t, seed, backup).check(fmt.Sprintf("seed %d, backup %d", seed, i))
		}
		for what, n := range w.seen {
			seen[what] += n
		}
	}
	t.Log(seen)
	for _, what := range []string{"messages", "waits", "saved true", "saved false", "status 1", "status 2", "status 3"} {
		if seen[what] == 0 {
			t.Errorf("%s: never", what)
		}
	}
}

type failing struct {
	Poster
	err   error
	kinds []protocol.RequestKind
}

func (f *failing) Post(_ context.Context, _ Address, requests ...protocol.Request) []group.Result[protocol.Answer] {
	f.kinds = append(f.kinds, requests[0].Kind)
	return []group.Result[protocol.Answer]{{Err: f.err}}
}

// The router says this of a request that was under way while its group was recovered.
func TestAGroupThatWasReplacedDoesNotCountAsRemoved(t *testing.T) {
	p := &failing{Poster: new(world), err: &group.CallError{Outcome: group.Unknown, Err: group.ErrNoGroup}}
	if err := Inquire(t.Context(), p, "b", transaction.Lock{Coordinator: "a"}); err == nil || len(p.kinds) != 1 {
		t.Errorf("the participant has sent requests of the kinds %v: %v", p.kinds, err)
	}
	if Resolve(t.Context(), p, protocol.ID{1}, transaction.Participant{Name: "b"}) == nil || Close(t.Context(), p, "b", nil) == nil {
		t.Error("a request counts as done")
	}
}

func TestAStreamStaysTheSameWhenABuildAlsoSendsToOthers(t *testing.T) {
	toLast := func(receivers ...string) (messages.Pair, []messages.Message) {
		d := group.Define("sender", func() *int { return new(int) })
		receive := group.Command0(d, "receive", func(*int) (int, error) { return 0, nil })
		group.Command0WithMeta(d, "send", func(m group.Meta, _ *int) (n int, err error) {
			for _, to := range receivers {
				err = errors.Join(err, receive.Send(m, to))
			}
			return 0, err
		})
		w := newWorld(t, 1, nil)
		s := w.groups["machine"]
		s.Type = d
		s.Begin()
		_, err := w.serve("machine", protocol.Command{Body: []byte("\x04send\x80")}.Request())
		w.must(err)
		pairs := slices.Collect(messages.Pairs(&s.Ledger))
		return pairs[len(pairs)-1], slices.Collect(messages.Messages(&s.Ledger, "z", 0))
	}
	pair, messages := toLast("z")
	if again, replayed := toLast("index", "z"); again != pair || replayed[0].Number != messages[0].Number {
		t.Errorf("%+v with %+v has become %+v with %+v", pair, messages, again, replayed)
	}
}
