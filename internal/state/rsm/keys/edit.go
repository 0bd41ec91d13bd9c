package keys

import (
	"encoding/binary"
	"fmt"
	"math/bits"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/edit"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/stage"
)

// editKeyTime is how long the key of an edit lasts, whatever the type says about those of its commands.
const editKeyTime = 24 * time.Hour

// applyEdit serves an operator's edit. Its key does not keep a failure, so that the operator can fix the cause and go on. All batches of an import share one
// record, which is among the brief keys and so takes no room of the application.
//
//	answer of the record = last batch(uvarint) its answer
func applyEdit(c *stage.Context, r *protocol.Command) ([]byte, error) {
	switch {
	case !c.IsObject: // no leader proposes this
		return nil, protocol.ErrEditOfMachine
	case !feature.Edits.In(c.Rules):
		return nil, protocol.ErrEditTooEarly
	}
	command, err := edit.Decode(r.Body)
	if err != nil {
		return nil, err
	}
	keyed, key, fingerprint := r.Key.ID != protocol.ID{}, ledger.KeyFor(ledger.RecordOutcome, r.Key.ID), fingerprintOf(r)
	var last uint64
	if first := c.Recall(key, c.Now); keyed && first != nil {
		var n int
		switch last, n = binary.Uvarint(first.Answer()); {
		case first.Fingerprint() == fingerprint:
			return first.Answer()[n:], nil
		case command.Batch == last:
			return nil, group.ErrKeyReused
		case command.Batch < last:
			return protocol.EncodeAnswer(nil, nil, int(c.Rules)), nil
		}
	} else if keyed && c.BriefBytes() >= maxBriefBytes {
		return nil, fmt.Errorf("it remembers too many edits and transactions: %w", group.ErrOverloaded)
	}
	if err := c.Refusal(); err != nil {
		return nil, err
	}
	result, _, err := c.Run(stage.Command{Body: r.Body, Token: r.Token, Edit: true, Existing: !command.Creates()})
	if keyed && err == nil && feature.EditContinuity.In(c.Rules) { // the fields of relation.Continuity
		result = binary.AppendUvarint(binary.AppendUvarint(result, last), (c.Life()+1)/2)
	}
	answer := protocol.EncodeAnswer(result, err, int(c.Rules))
	if keyed && err == nil {
		c.Remember(key, editKeyTime, fingerprint, append(binary.AppendUvarint(nil, command.Batch), answer...))
	}
	return answer, nil
}

// LastEdit returns the last batch that the object has applied under the key of an edit. It returns 0 if it remembers none, or has taken an edit with
// another key since.
func LastEdit(l *ledger.Ledger, key string) uint64 {
	own := ledger.Remembered(l.Get(ledger.KeyFor(ledger.RecordOutcome, protocol.HashOf([]byte(key)))))
	if own == nil {
		return 0
	}
	halves := make(map[protocol.ID]bool)
	for range bits.Len(relation.MaxChangeRows) {
		key += relation.SplitSuffix
		halves[protocol.HashOf([]byte(key))] = true
	}
	for id, other := range l.Outcomes() { // only those of edits last as long
		if other.Until() > own.Until() && !halves[id] {
			return 0
		}
	}
	batch, _ := binary.Uvarint(own.Answer())
	return batch
}
