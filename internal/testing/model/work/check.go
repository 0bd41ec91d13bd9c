package work

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/testing/model/rig"
)

const (
	// patience is how long a healthy fleet may take for work that is due. It retries work at least every 90 seconds.
	patience = 150 * time.Second
	// quietTime is long enough for an effect that keeps running to do so several times.
	quietTime = 30 * time.Second
)

// await repeats a check until it returns nil.
func (r *runner) await(kind string, check func(context.Context, rig.Node) error) {
	deadline := r.Now().Add(patience)
	for pause := time.Second; r.GoesOn(); pause = min(2*pause, 4*time.Second) {
		err := r.Try(check)
		if r.stray != "" {
			r.Fail("a result reaches another object", "%s", r.stray)
		}
		if err == nil {
			return
		}
		if r.Now().After(deadline) {
			r.Fail(kind, "%v", err)
		}
		r.Wait(pause)
	}
}

// settle checks the rule after a step. Until its last part it calls no account, because a call could set in motion
// what the fleet has forgotten. elections is their number before the step.
func (r *runner) settle(elections int64, faulty bool) {
	r.awaitCalm()
	var all due
	for _, a := range r.accounts {
		if !slices.ContainsFunc(r.programs[:], func(p *program) bool { return !p.Exports }) {
			a.beginExport()
		}
		d := a.complete(&r.outside)
		all.payments, all.timers = append(all.payments, d.payments...), append(all.timers, d.timers...)
		all.items = append(all.items, d.items...)
		for _, q := range d.questions {
			if r.answered[q.ID] = true; !slices.Contains(a.optional, q.ID) {
				all.questions = append(all.questions, q)
			}
		}
	}
	r.await("work is not done", func(context.Context, rig.Node) error { return r.undone(all) })
	r.retryOversized(all.payments, elections)
	r.await("the operator sees the wrong effects", r.checkEffects)
	r.await("the operator sees the wrong messages", r.checkMessages)
	needsRetry := slices.ContainsFunc(all.timers, func(t task) bool { return t.failing })
	r.await("the operator sees the wrong timers", r.checkTimers)
	r.await("an account has the wrong results", func(ctx context.Context, n rig.Node) (err error) {
		if needsRetry {
			_, err = n.RetryTimers(ctx, view.FailingTimerFilter{})
		}
		for _, a := range r.accounts {
			err = errors.Join(err, r.checkAccount(ctx, n, a))
		}
		return err
	})
	r.noteMoment()
	r.checkCharges(all.payments, r.Elections()-elections, faulty)
	r.forgetStep()
}

// undone describes work that has not reached its service.
func (r *runner) undone(d due) error {
	for _, p := range d.payments {
		if r.charged[p.ID] == 0 {
			return fmt.Errorf("payment %d does not run", p.ID)
		}
	}
	for _, q := range d.questions {
		if !r.asked[q.ID] {
			return fmt.Errorf("question %d does not arrive", q.ID)
		}
	}
	for _, id := range d.items {
		if !r.exported[id] {
			return fmt.Errorf("the consumer does not get item %d", id)
		}
	}
	return nil
}

// retryOversized checks that payments wait if their receipts are too large. Then the provider sends shorter receipts,
// and an operator retries the payments.
func (r *runner) retryOversized(payments []task, elections int64) {
	oversized := slices.DeleteFunc(slices.Clone(payments), func(p task) bool { return r.receipts[p.ID] == 0 })
	if len(oversized) == 0 {
		return
	}
	before := maps.Clone(r.charged)
	r.Wait(quietTime)
	for _, p := range oversized {
		if again := r.charged[p.ID] - before[p.ID]; int64(again) > r.Elections()-elections {
			r.Fail("a result that is too large repeats its work", "payment %d has run %d more times", p.ID, again)
		}
		delete(r.receipts, p.ID)
	}
	r.await("a result that is too large is not reported", func(ctx context.Context, n rig.Node) error {
		if !slices.ContainsFunc(oversized, r.isAwaited) {
			return nil
		}
		return hasProblem(ctx, n, "effect_failing")
	})
	r.await("an operator cannot retry a payment", func(ctx context.Context, n rig.Node) error {
		_, err := n.RetryEffects(ctx, view.EffectFilter{Action: paymentAction})
		return errors.Join(err, r.checkEffects(ctx, n))
	})
	for _, p := range oversized {
		r.charged[p.ID] = 1 // the operator has chosen the repetition
	}
}

// isAwaited reports whether the object that has started a task has its name.
func (r *runner) isAwaited(t task) bool {
	return slices.ContainsFunc(r.accounts, func(a *account) bool { return a.owner == t.Owner })
}

// hasProblem returns an error unless doctor would report a problem of one of some kinds.
func hasProblem(ctx context.Context, n rig.Node, kinds ...string) error {
	status, err := n.Status(ctx)
	if slices.ContainsFunc(status.Problems, func(p view.Problem) bool { return slices.Contains(kinds, p.Kind) }) {
		return nil
	}
	return fmt.Errorf("no problem is one of %v: %+v, with the error %v", kinds, status.Problems, err)
}

// checkCharges checks that no payment has run without a reason.
func (r *runner) checkCharges(payments []task, elections int64, faulty bool) {
	for _, id := range slices.Sorted(maps.Keys(r.charged)) {
		switch again := int64(r.charged[id] - 1); {
		case !has(payments, id):
			r.Fail("a payment runs that is not pending", "%d", id)
		case again > elections && !faulty:
			r.Fail("a payment repeats its work", "%d has run %d more times, with %d elections", id, again, elections)
		case again > 0:
			r.Allow(repeatedPayment)
		}
	}
}

func (r *runner) checkEffects(ctx context.Context, n rig.Node) error {
	pending, err := n.Effects(ctx, view.EffectFilter{}, 1000)
	for _, a := range r.accounts {
		payments, batches := 0, 0
		for _, e := range pending.Oldest {
			if e.Group == a.name && e.Action == paymentAction {
				payments++
			} else if e.Group == a.name {
				batches++
			}
		}
		lacksBatch := len(a.unexported) > 0 && batches == 0
		if payments != len(a.payments) || lacksBatch || (r.works(warehouse) && batches > 0) {
			return fmt.Errorf("%s waits for the payments %v and the items %v, and the list is %+v, with the error %v",
				a.name, a.payments, a.unexported, pending, err)
		}
	}
	return err
}

func (r *runner) checkMessages(ctx context.Context, n rig.Node) error {
	waiting, err := n.Messages(ctx, deskName, 1000)
	for _, a := range r.accounts {
		listed, least := 0, 0
		for _, m := range waiting.Oldest {
			if m.From == a.name {
				listed += m.Waiting
			}
		}
		for _, q := range a.questions {
			if !r.answered[q.ID] {
				least++
			}
		}
		if listed < least || listed > len(a.questions) {
			return fmt.Errorf("%s waits for %v, and the list is %+v, with the error %v", a.name, a.questions, waiting, err)
		}
	}
	return err
}

// checkTimers looks for the timers that cannot fire.
func (r *runner) checkTimers(ctx context.Context, n rig.Node) error {
	if r.works(renewals) {
		return nil
	}
	failing, err := n.FailingTimers(ctx, "account", "", 0)
	for _, a := range r.accounts {
		listed := 0
		for _, o := range failing.Objects {
			if o.Group == a.name {
				listed += o.Failing + o.Failed
			}
		}
		if listed != len(a.timers) {
			return fmt.Errorf("%s has %v, and the list is %+v, with the error %v", a.name, a.timers, failing, err)
		}
	}
	if err == nil && failing.Total > 0 {
		return hasProblem(ctx, n, "timer_failing", "timer_failed")
	}
	return err
}

func (r *runner) checkAccount(ctx context.Context, n rig.Node, a *account) error {
	r.Calls++
	got, err := r.programs[n.Zone].look.Call(ctx, n.Node, a.name)
	if err != nil {
		return err
	}
	if got.Owner != a.owner || !slices.Equal(a.certain(got.Done), a.certain(a.done)) {
		return fmt.Errorf("%s is object %d with %v, and not %d with %v", a.name, got.Owner, got.Done, a.owner, a.done)
	}
	var log []int
	for _, item := range got.Log {
		if log = append(log, item.ID); item.Owner != a.owner {
			return fmt.Errorf("the stream of object %d has item %d of object %d", a.owner, item.ID, item.Owner)
		}
	}
	if !slices.Equal(log[max(0, len(log)-len(a.log)):], a.log) {
		return fmt.Errorf("the stream of %s has %v, and must end with %v", a.name, log, a.log)
	}
	return nil
}
