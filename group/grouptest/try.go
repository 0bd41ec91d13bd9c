package grouptest

import (
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
)

// try serves a call of group.Atomically, and asks for its function to run twice. The caller holds the lock.
func (g *Group) try(name string, t typedef.Trial, o *calloption.Options) ([]byte, error) {
	t.Steps.SetToken(o.Token)
	g.live.Name, g.used = name, g.now
	var a typedef.TrialAnswer
	var cause error
	var err error
	g.fire()
	switch absent := g.ended() || g.vacant && g.live.Index == 0; {
	case !absent:
		a, cause, err = g.tryWithClaims(t)
		a.Absent = !g.lives() && o.OnDemand != nil // it has ended, or a hold or a failed command has left it empty, and a read must not create it
	case o.OnDemand != nil:
		a, cause, err = rsm.TryNew(g.typ, name, g.now, t, true, nil)
	default:
		err = group.ErrNoGroup
	}
	if err != nil {
		return nil, &group.CallError{Op: "query", Group: name, Attempts: 1, Outcome: group.OutcomeOf(err), Err: err}
	}
	if p, ok := errors.AsType[*program.Panic](cause); ok {
		fmt.Fprintf(g.t.Output(), "operation %q panicked: %s\n%s", p.Operation, p.Value, p.Stack)
	}
	a.Twice = true
	return typedef.TrialAnswerFormat.Append(nil, a), nil
}
