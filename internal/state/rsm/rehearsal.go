package rsm

import (
	"bytes"

	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// A rehearsal has the commands that the newest lock holds back, so that the hook OnCommand hears of them when they are committed. It is not
// replicated: as for any command of an object, only the leader that ran them can tell.
type rehearsal struct {
	id    ID
	token uint64
	steps []byte // as in the lock
	runs  []Run
}

// noteRehearsal keeps the steps of a new lock, if somebody wants to hear of them.
func (e *evaluator) noteRehearsal(l *Lock, steps typedef.Steps) {
	if e.allRuns {
		e.state.rehearsal = &rehearsal{id: l.ID, token: l.Token, steps: bytes.Clone(l.Steps), runs: e.runsOf(steps, l.Results)}
	}
}

// runsOf returns the commands among steps that have succeeded, if somebody wants to hear of them.
func (e *evaluator) runsOf(steps typedef.Steps, results [][]byte) (runs []Run) {
	for i, step := range steps {
		if e.allRuns && !step.Query {
			runs = append(runs, Run{Command: bytes.Clone(step.Body), Result: bytes.Clone(results[i])})
		}
	}
	return runs
}

// endRehearsal passes the commands of a lock to the item that commits it. The rehearsal stays, since this evaluation may be discarded.
func (e *evaluator) endRehearsal(l *Lock, commit bool) {
	r := e.state.rehearsal
	if commit && r != nil && r.id == l.ID && r.token == l.Token && bytes.Equal(r.steps, l.Steps) {
		e.committed = r.runs
	}
}
