package fleet_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// awaitDirect waits for the cluster version, and creates two jars. Then their transactions are direct.
func awaitDirect(t *testing.T, n *fleet.Node, j *jars, first, last string) {
	eventually(t, "transactions are direct", n.TransactsDirectly)
	noErrors(t, transact(patiently(t), n, j.Add.On(first, 0), j.Add.On(last, 0)))
}

// onFirstPrepare lets a function make the next direct prepare of a node. The channel is closed when that node has resolved the prepare.
func onFirstPrepare(n *fleet.Node, f func(post func())) <-chan struct{} {
	var first atomic.Pointer[protocol.ID]
	resolved := make(chan struct{})
	resolve := sync.OnceFunc(func() { close(resolved) })
	n.WrapErrands(func(r protocol.Request, post func()) {
		if r.PreparesDirect() && first.CompareAndSwap(nil, new(r.DirectPrepare().Transaction)) {
			f(post)
			return
		}
		post()
		if id := first.Load(); id != nil && *id == r.Head().Transaction() && r.Kind == protocol.RequestResolve {
			resolve()
		}
	})
	return resolved
}

func (d distantJars) wantCoins(want ...int) {
	d.t.Helper()
	for i, coins := range want {
		if got, err := d.Get.Call(patiently(d.t), d.nodes[0], jarName(i)); got.Coins != coins || err != nil {
			d.t.Errorf("jar %d has %d coins, %v; want %d", i, got.Coins, err, coins)
		}
	}
}

// withDirectJars is withDistantJars for jars that have 4 coins each, in a fleet whose transactions can be direct.
func withDirectJars(t *testing.T, count int, test func(distantJars)) {
	t.Parallel()
	withDistantJars(t, feature.Newest, count, test)
}

// Hazard 300: the participant asks for the decision while the coordinator has the transaction only in memory.
func TestHazard300_AnInquiryDoesNotAbortAParkedTransaction(t *testing.T) {
	withDirectJars(t, 2, func(d distantJars) {
		answered := make(chan struct{})
		answer := sync.OnceFunc(func() { close(answered) })
		d.nodes[0].WrapErrands(func(r protocol.Request, post func()) {
			if post(); r.Kind == protocol.RequestInquire {
				answer()
			}
		})
		onFirstPrepare(d.nodes[1], func(post func()) { post(); <-answered })
		d.transact(0, 0, 1)
		d.wantCoins(5, 5)
	})
}

// withSlowJars is withDirectJars with the real clock, since that of a bubble stands still while anything waits for a running step. The jars are on
// the second node, so the first one repeats a request that takes long.
func withSlowJars(t *testing.T, test func(distantJars)) {
	j := newJars(group.DefineObject, "jar", 1)
	d := distantJars{jars: j, t: t, nodes: startApart(t, j, 2, map[string]int{jarName(0): 1, jarName(1): 1}).Nodes()}
	eventually(t, "transactions are direct", d.nodes[1].TransactsDirectly)
	awaitDirect(t, d.nodes[0], j, jarName(0), jarName(1))
	d.wantCoins(0, 0)
	test(d)
}

// Hazard 300: the coordinator gives up a transaction whose step still runs, and commits its result later.
func TestHazard300_ACoordinatorThatHangsAbortsAndFreesItsParticipant(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	j, ctx := newJars(group.DefineObject, "jar", 1), patiently(t)
	n := fleettest.Start(t, 1, j).Node(0)
	leave := sync.OnceFunc(func() { close(j.Leave) })
	defer leave()
	var losesAbort atomic.Bool // the coordinator answers no inquiry, so it must repeat the abort
	n.LoseErrands(func(r protocol.Request) bool {
		return r.Kind == protocol.RequestResolve && r.Resolve().LockToken == 0 && losesAbort.Swap(false)
	})
	awaitDirect(t, n, j, "a", "b")
	losesAbort.Store(true)
	err := group.Transact(ctx, n, j.Add.On("a", 1), j.Add.On("b", 1), j.Hold.On("b"))
	if !errors.Is(err, group.ErrAborted) || group.OutcomeOf(err) != group.NotProposed {
		t.Errorf("the error is %v", err)
	}
	if got, err := j.Get.Call(ctx, n, "a"); got.Coins != 0 || err != nil {
		t.Errorf("the participant has %d coins, %v", got.Coins, err)
	}
	leave()
	if sum, err := j.Total(ctx, n, []string{"a", "b"}); sum.Coins != 0 || err != nil {
		t.Errorf("%d coins, %v", sum.Coins, err)
	}
}

// Hazard 311: the caller repeats a transaction while a slow step runs, and the step runs again.
func TestHazard311_SlowStepsRunOnce(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	a, b := jarName(0), jarName(1)
	var all sync.WaitGroup // the cases only wait, so they share one of the slots for parallel tests
	defer all.Wait()
	run := func(name string, times []time.Duration, test func(distantJars)) {
		all.Go(func() {
			t.Run(name, func(t *testing.T) {
				withSlowJars(t, func(d distantJars) {
					d.PaceHolds(times...)
					test(d)
					d.wantCoins(1, 1)
					if again := len(d.Entered); again > 0 {
						t.Errorf("%d steps ran again", again)
					}
				})
			})
		})
	}
	for name, times := range map[string][]time.Duration{
		"first": {7500 * time.Millisecond, 0}, "last": {0, 5 * time.Second}, "both": {3 * time.Second, 4500 * time.Millisecond},
	} {
		run(name, times, func(d distantJars) {
			noErrors(d.t, group.Transact(patiently(d.t), d.nodes[0], d.Add.On(a, 1), d.Hold.On(a), d.Add.On(b, 1), d.Hold.On(b)))
		})
	}
	run("the first coordinates, and is slow", []time.Duration{0, 7500 * time.Millisecond}, func(d distantJars) {
		r := d.directRequest(d.Hold.On(a), d.Add.On(b, 0))
		if got, err := d.nodes[0].SendDirect(patiently(d.t), a, r, 1); got.Status != protocol.StatusDone || err != nil {
			d.t.Errorf("%+v, %v", got, err)
		}
		noErrors(d.t, transact(patiently(d.t), d.nodes[0], d.Add.On(a, 1), d.Add.On(b, 1)))
	})
	run("a copy comes just after the result", []time.Duration{0, 1500 * time.Millisecond}, func(d distantJars) {
		r := d.directRequest(d.Hold.On(a), d.Add.On(b, 0))
		if got, err := d.nodes[0].SendDirect(patiently(d.t), b, r, 2); got.Status != protocol.StatusDone || err != nil {
			d.t.Errorf("%+v, %v", got, err)
		}
		noErrors(d.t, transact(patiently(d.t), d.nodes[0], d.Add.On(a, 1), d.Add.On(b, 1)))
	})
	run("the first coordinates, and the last is too slow", []time.Duration{0, 8 * time.Second}, func(d distantJars) {
		r := d.directRequest(d.Add.On(a, 1), d.Add.On(b, 1), d.Hold.On(b))
		if got, err := d.nodes[0].SendDirect(patiently(d.t), a, r, 1); got.Status != protocol.StatusAborted || err != nil {
			d.t.Errorf("%+v, %v", got, err)
		}
	})
}

func TestACoordinatorWithoutAQuorumProposesNoDecision(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	for name, duringPrepare := range map[string]bool{"before the transaction": false, "during a slow prepare": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fleettest.Synctest(t, func(t *testing.T) {
				j, ctx := newJars(group.DefineObject, "jar", 0), patiently(t)
				f := startApart(t, j, 3, map[string]int{"a": 0})
				n := f.Node(0)
				noErrors(t, n.AddConsensusGroup(ctx, "b", 3, j))
				awaitDirect(t, n, j, "a", "b")
				noErrors(t, n.TransferLeader(ctx, "b", n.Name()))
				_, err := j.Total(ctx, n, []string{"a", "b"})
				noErrors(t, err)
				if duringPrepare {
					onFirstPrepare(n, func(post func()) { post(); time.Sleep(2500 * time.Millisecond); f.Stop(1); f.Stop(2) })
				} else {
					time.Sleep(time.Second) // the coordinator is idle
					f.Stop(1)
					f.Stop(2)
				}
				if err := group.Transact(ctx, n, j.Add.On("a", 1), j.Add.On("b", 1)); !errors.Is(err, group.ErrAborted) {
					t.Errorf("the error is %v", err)
				}
				if coins, err := j.Add.Call(ctx, n, "a", 0); coins != 0 || err != nil {
					t.Errorf("the participant has %d coins, %v", coins, err)
				}
			})
		})
	}
}

func TestTheFirstObjectAnswersWhileTheLastIsDown(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		j, ctx := newJars(group.DefineObject, "jar", 0), patiently(t)
		f := startApart(t, j, 3, map[string]int{"a": 0, "b": 2})
		n := f.Node(0)
		awaitDirect(t, n, j, "a", "b")
		transfer := func(key string) error { return group.TransactWithKey(ctx, n, key, j.Add.On("a", 1), j.Add.On("b", -1)) }
		noErrors(t, transfer("known"))
		_, err := j.Get.Call(ctx, n, "a") // it waits for the decision
		noErrors(t, err)
		f.Stop(2)
		eventually(t, "no request is sent on the broken connection", func() bool {
			_, err := j.Add.Call(briefly(t), n, "b", 0)
			return group.OutcomeOf(err) == group.NotProposed
		})
		noErrors(t, transfer("known"))
		if err := transfer("new"); !errors.Is(err, group.ErrAborted) {
			t.Errorf("a new key: %v", err)
		}
	})
}

// Hazard 301: a leader proposes a parked transaction in a later term, after another leader has aborted it.
func TestHazard301_AParkedTransactionEndsWithItsTerm(t *testing.T) {
	withDirectJars(t, 2, func(d distantJars) {
		ctx := patiently(d.t)
		calling, giveUp := context.WithCancel(ctx)
		resume := make(chan struct{})
		resolved := onFirstPrepare(d.nodes[1], func(post func()) { post(); giveUp(); <-resume })
		_ = group.Transact(calling, d.nodes[0], d.Add.On(jarName(0), 1), d.Add.On(jarName(1), 1))
		noErrors(d.t, d.nodes[0].TransferLeader(ctx, jarName(1), d.nodes[2].Name()))
		d.wantCoins(4, 4) // it waits for the participant's inquiry
		noErrors(d.t, d.nodes[0].TransferLeader(ctx, jarName(1), d.nodes[1].Name()))
		close(resume)
		<-resolved
		d.wantCoins(4, 4)
	})
}

// Hazard 302: the caller's node repeats a transaction, and the participant commits the locks of both copies.
func TestHazard302_ARepeatedTransactionCommitsOneLock(t *testing.T) {
	withDirectJars(t, 2, func(d distantJars) {
		r := d.directRequest(d.Add.On(jarName(0), 1), d.Add.On(jarName(1), 1))
		if a, err := d.nodes[0].SendDirect(patiently(d.t), jarName(1), r, 2); a.Status != protocol.StatusDone || err != nil {
			d.t.Errorf("%+v, %v", a, err)
		}
		d.wantCoins(6, 6)
	})
}

// directRequest runs a transaction whose first group is the first jar, and returns a request that runs it again.
func (d distantJars) directRequest(steps ...group.Step) protocol.Request {
	recorder := &stepsRecorder{Caller: d.nodes[0]}
	noErrors(d.t, group.Transact(patiently(d.t), recorder, steps...))
	return protocol.DirectBegin{First: jarName(0), Steps: recorder.steps}.Request()
}

type stepsRecorder struct {
	group.Caller
	steps []byte
}

func (r *stepsRecorder) Command(ctx context.Context, name string, steps []byte, opts ...group.CallOption) ([]byte, error) {
	r.steps = steps
	return r.Caller.Command(ctx, name, steps, opts...)
}

// Hazard 303: the first group is only a participant, and does not learn the outcome for the caller's key.
func TestHazard303_TheFirstGroupKeepsTheKeyOfADirectTransaction(t *testing.T) {
	t.Parallel()
	for name, lost := range map[string]bool{"it is told": false, "it inquires": true} {
		t.Run(name, func(t *testing.T) {
			fleettest.Synctest(t, func(t *testing.T) {
				j, ctx := newJars(group.DefineObject, "jar", 1), patiently(t)
				errEmpty := errors.New("empty")
				j.Errors(errEmpty)
				take := group.Command0(j.Definition, "take", func(s *jar) (int, error) {
					if s.Coins--; s.Coins < 0 {
						return 0, errEmpty
					}
					return s.Coins, nil
				})
				n := fleettest.Start(t, 1, j).Node(0)
				var inquired atomic.Bool
				n.LoseErrands(func(r protocol.Request) bool {
					if r.Kind == protocol.RequestInquire {
						inquired.Store(true)
					}
					return lost && r.Kind == protocol.RequestResolve && !inquired.Swap(false)
				})
				awaitDirect(t, n, j, "a", "b")
				for round := range 2 { // in the second round, all steps would succeed
					for _, pair := range [][2]string{{"a", "b"}, {"b", "a"}} {
						err := group.TransactWithKey(ctx, n, "from "+pair[1], j.Add.On(pair[0], 1), take.On(pair[1]))
						if failed, ok := errors.AsType[*group.StepError](err); !ok || failed.Step != 1 || !errors.Is(err, errEmpty) {
							t.Errorf("round %d, from %s: %v", round, pair[1], err)
						}
					}
					last, first := j.Add.On("b", 5), j.Add.On("a", 3)
					if err := group.TransactWithKey(ctx, n, "fill", last, first); err != nil || first.Result() != 3 || last.Result() != 5 {
						t.Errorf("round %d: %d and %d coins, %v", round, first.Result(), last.Result(), err)
					}
				}
				if err := group.TransactWithKey(ctx, n, "fill", j.Add.On("a", 1)); !errors.Is(err, group.ErrKeyReused) {
					t.Errorf("the key for other steps: %v", err)
				}
			})
		})
	}
}
