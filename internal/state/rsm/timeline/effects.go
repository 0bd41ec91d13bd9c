package timeline

import (
	"bytes"
	"encoding/binary"
	"iter"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/upkeep"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// Effects do not go back, so their versions only let a dry run warn. The key of a version is the effect's position, and
// its value is wasAwaited if the object awaited the result until that change. An effect that succeeds without a result,
// or that an operator cancels, changes nothing in the object and leaves no such version.
var wasAwaited = []byte{1}

func effectKey(e *timers.Effect) []byte { return binary.BigEndian.AppendUint64(nil, e.Position()) }

// mayHaveResult is false for the effects that serve consumers and global indexes.
func mayHaveResult(d typedef.Definition, e *timers.Effect) bool {
	return e.Action != globalindex.Reserved && !upkeep.IsBatch(d, e)
}

// EffectChanges implements trial.Recorder.
func (h *recorder) EffectChanges(e *timers.Effect, awaited bool) (undo func()) {
	before := len(h.effects)
	if h.draft.Has(feature.RecordedWork) && mayHaveResult(h.draft.State.Build.Definition(), e) {
		v := history.Version{Space: history.EffectSpace, Key: effectKey(e)}
		if !awaited {
			v.Old = wasAwaited
		}
		h.effects = append(h.effects, v)
	}
	return func() { h.effects = h.effects[:before] }
}

// FinishedEffects yields a value for each effect that has changed since a time. It is true if the object awaited the
// effect's result then, and the effect is no longer pending.
func (h *History) FinishedEffects(since int64) iter.Seq[bool] {
	return func(yield func(bool) bool) {
		pending := make(map[string]bool)
		for _, e := range h.effects.Ordered() {
			pending[string(effectKey(e))] = true
		}
		for w := range h.Before(h.Rows, history.After(since)).Written(history.EffectSpace, rows.Range{}) {
			if !yield(bytes.Equal(w.Old, wasAwaited) && !pending[string(w.Key)]) {
				return
			}
		}
	}
}

// DetachesEffects reports whether a rewind to a time takes the name from an object that awaits the result of an effect.
func (h *History) DetachesEffects(to int64) bool {
	if h.effects.Attached() == 0 {
		return false
	}
	old, _ := h.Before(h.Rows, history.After(to)).State(h.data) // Rewinding reports the error
	if lifecycle.ObjectAfterRewind(&h.Record, &h.effects, to, len(old) > 0, len(h.data) > 0) == h.effects.Object {
		return false
	}
	for _, e := range h.effects.Ordered() {
		if h.effects.IsAttached(e) && mayHaveResult(h.build, e) {
			return true
		}
	}
	return false
}
