package lifecycle

import (
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// A name has one object after another, and each has an identity, see timers.Effects.Object. An object gives up the name
// when it ends, or when a rewind goes back to a time at which it did not have it. An object that a rewind brings back
// has its old identity. This is what happens to the work of an object that gives up the name:
//
//   - Its timers are canceled. A rewind restores them from the history.
//   - Its effects still run, but their results are dropped unless it has the name again by then.
//   - Its messages are still delivered. The reply to an Ask is dropped unless it has the name again by then.
//   - Its streams are no longer read. They return with it, unless it has ended or another object has appended to them.
//   - Its consumers still get all of its items.

// rememberedObjects is how many earlier objects of a name a history can tell apart.
const rememberedObjects = 16

// EndObject gives the name of an object that has ended to the next one.
func EndObject(effects *timers.Effects, rules uint8) {
	if feature.Identities.In(rules) {
		effects.Become(effects.NextObject(), "")
	} else {
		effects.Detach()
	}
}

// NoteFormer records in a history that an object has had the name until a time. Call it before the record's Ended
// changes.
func NoteFormer(r *history.Record, object uint64, until int64) {
	r.Former = append(formerObjects(r), history.Former{Object: object, Until: until})
	if extra := len(r.Former) - rememberedObjects - 1; extra >= 0 {
		r.Former = r.Former[extra:]
		r.Former[0].Object = timers.NoObject
	}
}

// formerObjects returns a copy of those that the history still covers.
func formerObjects(r *history.Record) []history.Former {
	if len(r.Former) == 0 && r.Ended != 0 { // it has ended before feature.Identities
		return []history.Former{{Object: timers.NoObject, Until: r.Ended}}
	}
	return slices.DeleteFunc(slices.Clone(r.Former), func(f history.Former) bool { return f.Until < r.Since })
}

// ObjectAfterRewind returns the object that has the name after a rewind to a time. existed says whether any object had
// it then, and exists whether one has it now.
func ObjectAfterRewind(r *history.Record, effects *timers.Effects, to int64, existed, exists bool) uint64 {
	if !existed && !exists {
		return effects.Object
	}
	then, former := effects.Object, formerObjects(r)
	if i := slices.IndexFunc(former, func(f history.Former) bool { return f.Until > to }); i >= 0 {
		then = former[i].Object
	}
	if !existed || then == timers.NoObject {
		return effects.NextObject()
	}
	return then
}
