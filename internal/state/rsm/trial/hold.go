package trial

import (
	"bytes"
	"errors"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/delta"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/object"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
)

// Held is what the steps of a transaction have changed. A lock keeps it until the decision.
type Held struct {
	Change   []byte // of the state, see package delta
	Requests []byte // see logentry.Requests

	// What is never stored can keep a small state, and the machine that has it, in place of a Change.
	data []byte
	next *program.Decoded
	// claims are repeated by Redo. Those of a stored lock were granted before its entry.
	claims []globalindex.Claim
}

// BeginHolding is called before the steps of a transaction, which count as one command of the tables.
func (t *Trial) BeginHolding() Mark {
	t.holding = true
	if t.tables != nil {
		t.tables.NewCommand()
	}
	return t.LastingMark()
}

// EndHolding takes the steps back.
func (t *Trial) EndHolding(before Mark) {
	t.RollBack(before)
	t.holding = false
}

// Held returns what the steps have changed. transient says that it will be committed in this evaluation, or not at all.
func (t *Trial) Held(before Mark, transient bool) (h Held) {
	requests := slices.Clone(t.requests[before.requests:])
	if transient && len(t.data) <= logentry.BatchBytes {
		h.data, h.next = t.data, t.next
	} else if !bytes.Equal(before.data, t.data) {
		h.Change = delta.Append(nil, before.data, t.data)
	}
	if changes := t.ChangedRows(before); len(changes) > 0 {
		requests.CommitRows(changes)
	}
	h.Requests, h.claims = requests, slices.Clone(t.claims[before.claims:])
	return h
}

// Commit carries out what was held. The state, the timers and the backlog have not grown since.
func (t *Trial) Commit(h *Held) error {
	return errors.Join(t.commitState(h), logentry.CarryOut(h.Requests, t))
}

func (t *Trial) commitState(h *Held) (err error) {
	if len(h.data) > 0 {
		t.setData(h.data, false)
		t.next = h.next
	} else if len(h.Change) > 0 {
		var data []byte
		if data, err = delta.Apply(t.data, h.Change, object.MaxObjectBytes); err == nil {
			t.SetUndecoded(data)
		}
	}
	return err
}
