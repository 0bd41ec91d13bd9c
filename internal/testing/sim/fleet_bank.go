package sim

import (
	"context"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/testing/bank"
	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
)

// tellers are the clients of a bank, see package bank. One whose node crashes repeats its call through another, with the same key.
type tellers struct {
	f          *fleetRun
	bank       bank.Bank
	names      []*name
	early      []*bank.Call // the first ones that ended while a node ran release 5
	void       bool         // an operator has removed an account that could never begin
	incomplete bool         // the newest backup says that it lacks groups, or is unconfirmed
	unsettled  bool         // transactions from the backup may still be under way
}

// VoidBanks caps the banks whose histories a search does not check. Its Reason and Of are names in Result.Counts.
var VoidBanks = driver.Allowance{
	Reason: "banks that are not checked because they lack an account", Of: "banks", Burst: 3, PerMille: 100,
}

func (f *fleetRun) newTellers() *tellers {
	t := &tellers{f: f, bank: bank.Bank{Now: func() int64 { return f.now }, Functions: f.plan.functions}}
	for i := range bank.Accounts {
		t.names = append(t.names, &name{text: bank.Name(i)})
	}
	return t
}

const tellerCount = 4

// open starts the tellers. In a restored fleet, the transactions that were undecided at the cut go on, and move coins without a call in this
// history. They are over when an audit has held the locks of all accounts. So the first calls are checked only for sums and letters.
func (t *tellers) open() {
	if t.f.plan.rollsOut {
		t.upgradeNext()
	}
	if t.f.restoring == nil {
		t.serve()
		return
	}
	t.unsettled = true
	left := tellerCount + 1
	settle := func() {
		if left--; left == 0 {
			t.unsettled = false
			t.bank.Forget()
			t.serve()
		}
	}
	t.later(t.bank.NewAudit, settle)
	for range tellerCount {
		t.later(t.draw, settle)
	}
}

// earlyCalls is how many calls end before the first node is upgraded.
const earlyCalls = 20

// upgradeNext restarts one node after another with the present release. The one that has founded the fleet comes last, so the rules cannot rise
// before an older node has joined.
func (t *tellers) upgradeNext() {
	f := t.f
	if f.healing || f.plan.release5 == 0 {
		return
	}
	if len(t.early) == earlyCalls && len(f.serving()) == len(f.machines) {
		f.plan.release5--
		f.machines[f.plan.release5].close()
	}
	f.after(time.Second, t.upgradeNext)
}

// repeatEarly repeats the keys of the early transfers, if all nodes are upgraded.
func (t *tellers) repeatEarly(ctx context.Context, api *fleet.Node) {
	if t.f.plan.release5 > 0 {
		return
	}
	for _, c := range t.early {
		if repeated, violation := c.Repeat(ctx, api); violation != nil {
			t.f.violate(Serial, "%v", violation)
		} else if repeated {
			t.f.result.Counts["transfers repeated after the upgrade"]++
		}
	}
}

func (t *tellers) serve() {
	var next func()
	next = func() { t.later(t.draw, next) }
	for range tellerCount {
		next()
	}
}

func (t *tellers) draw() *bank.Call { return t.bank.NewCall(t.f.random, fmt.Sprint(t.f.newID())) }

// later makes a call after a pause, unless the run heals by then.
func (t *tellers) later(call func() *bank.Call, then func()) {
	f := t.f
	f.after(time.Duration(f.about(f.plan.think+f.plan.leisure+50*time.Millisecond)), func() {
		if !f.healing {
			f.open++
			t.try(call(), then)
		}
	})
}

func (t *tellers) try(c *bank.Call, then func()) {
	f, over := t.f, false
	next := func() {
		if !over {
			f.after(time.Duration(f.about(300*time.Millisecond)), func() { t.try(c, then) })
			return
		}
		f.open--
		f.result.Counts["calls of the bank"]++
		if f.plan.release5 > 0 && len(t.early) < earlyCalls {
			t.early = append(t.early, c)
		}
		then()
	}
	m := f.anyServing()
	if m == nil || f.fleetID == 0 {
		next()
		return
	}
	m.run(func(p *process, api *fleet.Node) {
		ctx, cancel := f.clientTime(p)
		defer cancel()
		var violation error
		if over, violation = c.Try(ctx, api); violation != nil && !t.void {
			f.violate(Serial, "%v", violation)
		}
	}, next)
}

// close checks the history and the letters when all is well.
func (t *tellers) close() error {
	f := t.f
	f.result.Counts[VoidBanks.Of]++
	if t.void {
		f.result.Counts[VoidBanks.Reason]++
		return nil
	}
	if t.unsettled {
		t.bank.Forget()
	}
	calls, err := t.bank.Check(0)
	if f.result.Checked += int64(calls); err != nil {
		f.violate(Serial, "%v", err)
	}
	return f.through(f.machines[:1], func(ctx context.Context, m *machine, api *fleet.Node) error {
		t.repeatEarly(ctx, api)
		letters, err := bank.AwaitLetters(ctx, api, func() error { return scheduler.Sleep(ctx, m.node.process, time.Second) })
		if f.result.Counts["letters"] += int64(letters); f.restoring != nil {
			f.result.Counts["banks restored"]++
		}
		return err
	})
}
