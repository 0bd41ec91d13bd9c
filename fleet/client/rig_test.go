package client_test

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/parallel"
)

func TestMain(m *testing.M) {
	parallel.Main(m)
}

var errEmpty = errors.New("not enough money")

var (
	wallets = group.DefineObject("wallet", func() *int { return new(int) }).OnDemand(group.OnDemand{}).Errors(errEmpty)
	add     = group.Command(wallets, "add", func(sum *int, n int) (int, error) {
		if *sum += n; *sum < 0 {
			return 0, errEmpty
		}
		return *sum, nil
	})
	end     = group.CommandWithMeta(wallets, "end", func(m group.Meta, sum *int, _ group.None) (int, error) { group.End(m); return *sum, nil })
	balance = group.Query0(wallets, "balance", func(sum *int) (int, error) { return *sum, nil })
	atLeast = group.Query(wallets, "at-least", func(sum *int, n int) (int, error) {
		if *sum < n {
			return 0, errEmpty
		}
		return *sum, nil
	})

	stocks  = group.DefineObject("stock", func() *int { return new(int) }).OnDemand(group.OnDemand{}).KeepKeys(0, 1)
	deliver = group.Command(stocks, "deliver", func(count *int, n int) (int, error) { *count += n; return *count, nil })

	notes = group.Define("note", func() *string { return new(string) })
	write = group.Command(notes, "write", func(s *string, text string) (int, error) { *s = text; return len(text), nil })
	read  = group.Query0(notes, "read", func(s *string) (string, error) { return *s, nil })
)

const (
	adminToken  = "token-of-the-administrator"
	walletToken = "token-of-the-front-end"
	readToken   = "token-of-the-dashboard"
	tokens      = "admin all " + adminToken + "\nfront call:wallet " + walletToken + "\nboard read " + readToken
	// patient is a time limit that a busy machine does not reach.
	patient = 5 * time.Minute
)

func start(t *testing.T, nodes int, change ...func(*fleet.Config)) *fleettest.Fleet {
	t.Parallel()
	configs := make([]fleet.Config, nodes)
	for i := range configs {
		configs[i] = fleet.Config{Types: []group.Type{wallets, stocks, notes}, Admin: "127.0.0.1:0", AdminToken: tokens, CallTimeout: patient}
		for _, f := range change {
			f(&configs[i])
		}
	}
	return fleettest.StartWith(t, configs...)
}

func addresses(f *fleettest.Fleet) (all []string) {
	for _, n := range f.Nodes() {
		all = append(all, n.AdminAddr())
	}
	return all
}

func connect(t *testing.T, token string, addresses ...string) *client.Client {
	return connectWith(t, client.Config{Addresses: addresses, Token: token, CallTimeout: patient})
}

func connectWith(t *testing.T, config client.Config) *client.Client {
	t.Helper()
	c, err := client.New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// is returns a function that checks the result of a call.
func is[T comparable](t *testing.T, want T) func(T, error) {
	return func(got T, err error) {
		t.Helper()
		if err != nil || got != want {
			t.Fatalf("got %v, %v; want %v", got, err, want)
		}
	}
}

// fails checks that an error is a CallError with a cause and an outcome.
func fails(t *testing.T, err, cause error, outcome group.Outcome) *group.CallError {
	t.Helper()
	call, ok := errors.AsType[*group.CallError](err)
	if !ok || !errors.Is(err, cause) || group.OutcomeOf(err) != outcome {
		t.Fatalf("got %v (%s); want %v (%s)", err, group.OutcomeOf(err), cause, outcome)
	}
	return call
}

func errorOf[T any](_ T, err error) error { return err }

// awaitBalance returns when a wallet has a balance.
func awaitBalance(t *testing.T, c group.Caller, name string, want int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patient)
	defer cancel()
	for got, err := range balance.Watch(ctx, c, name) {
		if err != nil {
			t.Error(err)
			break
		} else if got == want {
			return
		}
	}
	got, err := balance.Call(t.Context(), c, name)
	t.Fatalf("the watch has not seen a balance of %d; a query gives %d, %v", want, got, err)
}

// proxy stands between a client and a node.
type proxy struct {
	address string
	refuses atomic.Bool // new connections
	mutes   atomic.Bool // the node's bytes are dropped

	mu          sync.Mutex
	connections []net.Conn
}

func newProxy(t *testing.T, node string) *proxy {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &proxy{address: l.Addr().String()}
	var tasks sync.WaitGroup
	t.Cleanup(func() { l.Close(); p.cut(); tasks.Wait() })
	tasks.Go(func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			p.mu.Lock()
			if p.refuses.Load() {
				in.Close()
			} else if out, err := net.Dial("tcp", node); err != nil {
				in.Close()
			} else {
				p.connections = append(p.connections, in, out)
				tasks.Go(func() { io.Copy(out, in); out.Close() })
				tasks.Go(func() { io.Copy(unlessMuted{in, p}, out); in.Close() })
			}
			p.mu.Unlock()
		}
	})
	return p
}

type unlessMuted struct {
	io.Writer
	*proxy
}

func (w unlessMuted) Write(b []byte) (int, error) {
	if w.mutes.Load() {
		return len(b), nil
	}
	return w.Writer.Write(b)
}

// cut closes all connections, and refuses new ones until restore.
func (p *proxy) cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refuses.Store(true)
	for _, c := range p.connections {
		c.Close()
	}
	p.connections = nil
}

func (p *proxy) restore() {
	p.mutes.Store(false)
	p.refuses.Store(false)
}

// lossy is a client that reaches only one node at a time, and can lose that node's answers.
type lossy struct {
	*client.Client
	now, next *proxy
}

func newLossy(t *testing.T, f *fleettest.Fleet) *lossy {
	l := &lossy{now: newProxy(t, f.Node(0).AdminAddr()), next: newProxy(t, f.Node(1).AdminAddr())}
	l.next.cut()
	l.Client = connect(t, walletToken, l.now.address, l.next.address)
	return l
}

// switchNode cuts the client off from its node, and lets it reach the other one.
func (l *lossy) switchNode() {
	l.now.cut()
	l.now, l.next = l.next, l.now
	l.now.restore()
}

// loseAnswer runs a call whose answer is lost. When applied has returned, the client can reach another node.
func loseAnswer[T any](l *lossy, call func() (T, error), applied func()) (T, error) {
	result := make(chan group.Result[T], 1)
	l.now.mutes.Store(true)
	go func() {
		value, err := call()
		result <- group.Result[T]{Value: value, Err: err}
	}()
	applied()
	l.switchNode()
	r := <-result
	return r.Value, r.Err
}
