package transaction

import (
	"bytes"

	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// A Rehearsal has the commands that the newest lock holds back, so that the hook OnCommand hears of them when they are committed. It is not
// replicated: as for any command of an object, only the leader that ran them can tell.
type Rehearsal struct{ newest *rehearsed }

type rehearsed struct {
	id    protocol.ID
	token uint64
	steps []byte // as in the lock
	runs  []protocol.Run
}

func (r *Rehearsal) note(l *Lock, steps typedef.Steps) {
	r.newest = &rehearsed{id: l.ID, token: l.Token, steps: bytes.Clone(l.Steps), runs: runsOf(steps, l.Results)}
}

func (r *Rehearsal) forget() { r.newest = nil }

// runsIn returns the commands of a lock, if they are known. They stay known, since this evaluation may be discarded.
func (r *Rehearsal) runsIn(l *Lock) []protocol.Run {
	if n := r.newest; n != nil && n.id == l.ID && n.token == l.Token && bytes.Equal(n.steps, l.Steps) {
		return n.runs
	}
	return nil
}

// runsOf returns the commands among steps that have succeeded.
func runsOf(steps typedef.Steps, results [][]byte) (runs []protocol.Run) {
	for i, step := range steps {
		if !step.Query {
			runs = append(runs, protocol.Run{Command: bytes.Clone(step.Body), Result: bytes.Clone(results[i])})
		}
	}
	return runs
}
