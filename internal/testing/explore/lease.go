package explore

import (
	"fmt"

	"github.com/raftfleet/raftfleet/consensus"
)

// With Scope.Lulls, members have leases and may be quiet. Each has a clock of its own, which counts in ticks and is not related to the others.
// So the search cannot compare a lease with an election. It checks what the lease relies on: by its own clock, a member supports no election
// for a whole election timeout after it has answered a heartbeat.

// lulls is what can happen to a member between its messages. The index is the argument of the action lull.
var lulls = []struct {
	what string
	do   func(*runner) error
}{
	{"time passes without a tick", func(r *runner) error { r.clock.now++; return nil }},
	{"its leader's node seems silent", func(r *runner) error { r.core.Suspect(preVoteTicks); return nil }},
	{"it falls asleep, and is told that its leader is gone", func(r *runner) error {
		r.core.Settle()
		r.core.SleepAlone()
		r.core.ForgetLeader()
		return nil
	}},
	{"it is unloaded, answers its leader meanwhile, and is loaded again", (*runner).reload},
}

// clock is the time of one member, and what it has promised.
type clock struct {
	now, promisedUntil int64
	promisedTo         consensus.MemberID
}

// advance lets one tick pass. Without leases the time stands still, so that there are fewer states.
func (r *runner) advance() {
	if r.scope.Lulls > 0 {
		r.clock.now++
	}
	r.core.Tick(0)
	r.tellTime()
}

// tellTime does what the caller of a member with leases must do.
func (r *runner) tellTime() {
	if r.scope.Lulls > 0 {
		r.core.AllowQuiet(true)
		r.core.SetTime(r.clock.now + 1) // 0 is no time
	}
}

func (r *runner) reload() error {
	if !r.core.Settle() || !r.core.SleepAlone() {
		return nil
	}
	if err := r.settle(); err != nil {
		return err
	}
	rested, ok := r.core.Rest()
	if !ok {
		return nil
	}
	if rested.Leader != r.id {
		r.promise(rested.Leader)
	}
	start := consensus.Start{State: r.disk.state, Snapshot: r.disk.snap, LastIndex: r.disk.last(), Applied: rested.Index, Rested: rested}
	var err error
	r.core, err = consensus.New(r.scope.config(r.id), r.disk, start)
	return err
}

func (r *runner) promise(leader consensus.MemberID) {
	r.clock.promisedTo, r.clock.promisedUntil = leader, r.clock.now+preVoteTicks
}

// checkPromise looks at a message that the member sends.
func (r *runner) checkPromise(m *consensus.Message) error {
	if r.scope.Lulls == 0 {
		return nil
	}
	elects := false
	switch m.Kind {
	case consensus.MsgHeartbeatReply:
		r.promise(m.To)
	case consensus.MsgPreVote, consensus.MsgVote:
		elects = true
	case consensus.MsgPreVoteReply, consensus.MsgVoteReply:
		elects = !m.Reject
	}
	if c := r.clock; elects && c.now < c.promisedUntil {
		return fmt.Errorf("sends %v at time %d, and the lease of %v may last until %d", m, c.now, c.promisedTo, c.promisedUntil)
	}
	return nil
}
