package testbed

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
)

type Jar struct{ Coins, Letters, Sent int }

// Jars is a type whose groups work together.
type Jars struct {
	*group.Definition[Jar]
	Add     *group.Operation[Jar, int, int]
	Write   *group.Operation[Jar, string, int]
	Close   *group.Operation0[Jar, int]
	Get     *group.Operation0[Jar, Jar]
	Entered chan struct{} // a step of hold runs, and waits for leave
	Leave   chan struct{}
	Hold    *group.Operation0[Jar, int]
}

func NewJars(define func(string, func() *Jar) *group.Definition[Jar], name string, replicas int) *Jars {
	j := &Jars{Definition: define(name, func() *Jar { return new(Jar) }), Entered: make(chan struct{}, 100), Leave: make(chan struct{})}
	if replicas > 0 {
		j.OnDemand(group.OnDemand{Replicas: replicas})
	}
	j.Add = group.Command(j.Definition, "add", func(s *Jar, n int) (int, error) { s.Coins += n; return s.Coins, nil })
	read := group.Command0(j.Definition, "read", func(s *Jar) (int, error) { s.Letters++; return 0, nil })
	j.Write = group.CommandWithMeta(j.Definition, "write", func(m group.Meta, s *Jar, to string) (int, error) {
		s.Sent++
		return s.Sent, read.Send(m, to)
	})
	j.Close = group.Command0WithMeta(j.Definition, "close", func(m group.Meta, s *Jar) (int, error) { group.End(m); return s.Coins, nil })
	j.Get = group.Query0(j.Definition, "get", func(s *Jar) (Jar, error) { return *s, nil })
	j.Hold = group.Command0(j.Definition, "hold", func(*Jar) (int, error) {
		j.Entered <- struct{}{}
		<-j.Leave
		return 0, nil
	})
	return j
}

// Transact repeats a transaction with its key until it has an outcome.
func Transact(ctx context.Context, c group.Caller, steps ...group.Step) error {
	for key := fmt.Sprint(rand.Uint64()); ; {
		if err := group.TransactWithKey(ctx, c, key, steps...); group.OutcomeOf(err) == group.Final || ctx.Err() != nil {
			return err
		}
	}
}

// Total reads jars in one transaction.
func (j *Jars) Total(ctx context.Context, c group.Caller, names []string) (sum Jar, err error) {
	var steps []group.Step
	for _, name := range names {
		steps = append(steps, j.Get.On(name))
	}
	err = Transact(ctx, c, steps...)
	for _, s := range steps {
		one := s.(*group.StepOf[Jar]).Result()
		sum = Jar{sum.Coins + one.Coins, sum.Letters + one.Letters, sum.Sent + one.Sent}
	}
	return sum, err
}

// AwaitLetters fails the test unless all letters arrive, and no more. No sum on the way may have coins.
func (j *Jars) AwaitLetters(ctx context.Context, t *testing.T, c group.Caller, names []string) Jar {
	t.Helper()
	for {
		sum, err := j.Total(ctx, c, names)
		if err != nil || sum.Coins != 0 || sum.Letters > sum.Sent {
			t.Fatalf("the jars have %+v, %v", sum, err)
		}
		if sum.Letters == sum.Sent {
			return sum
		}
	}
}

// CloseWithKey fills a jar and ends it, so that it lingers.
func (j *Jars) CloseWithKey(ctx context.Context, t *testing.T, n *fleet.Node, name, key string) {
	t.Helper()
	if _, err := j.Add.Call(ctx, n, name, 5, group.WithKey(key)); err != nil {
		t.Fatal(err)
	}
	if _, err := j.Close.Call(ctx, n, name); err != nil {
		t.Fatal(err)
	}
}

// PaceHolds lets the next runs of the command hold take these times. Later ones return at once, and stay in j.entered.
func (j *Jars) PaceHolds(times ...time.Duration) {
	go func() {
		defer close(j.Leave)
		for _, d := range times {
			<-j.Entered
			time.Sleep(d)
			j.Leave <- struct{}{}
		}
	}()
}
