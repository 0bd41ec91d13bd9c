package timers

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

const (
	maxEffects     = 10_000
	maxEffectBytes = 64 << 20 // of all arguments of a group's effects
)

// An Effect is something that the leader's node does outside of the group.
type Effect struct {
	Group       ident.GroupID // that asked for it. After a recovery or restore, that is a former group
	Number      uint64
	Action, Key string
	Arg         []byte

	// If Index is 0, Number counts the group's effects. Otherwise Order does, Number is a hash, and Index is that of the command's entry.
	Index, Order uint64

	Since  int64  // the group's time when it began, in ns since 1970; 0 if the rules did not record that
	Object uint64 // that has started it, see Effects.Object
}

// ID returns what no other effect has.
func (e *Effect) ID() string {
	if e.Index != 0 {
		return fmt.Sprintf("%s-%d-%x", e.Group, e.Index, e.Number)
	}
	return fmt.Sprintf("%s-%d", e.Group, e.Number)
}

// Position is higher for newer effects of a group.
func (e *Effect) Position() uint64 { return cmp.Or(e.Order, e.Number) }

// Precedes reports whether a later batch of a consumer must wait for this one. A batch without a key may be of any stream.
func (e *Effect) Precedes(later *Effect) bool {
	return e.Action == later.Action && (e.Key == later.Key || e.Key == "" || later.Key == "")
}

func (e *Effect) size() int { return len(e.Action) + len(e.Key) + len(e.Arg) }

// NoObject is the Object of an effect whose object can never return.
const NoObject = math.MaxUint64

// Effects are the pending effects of a group. The zero value has none.
//
// A name has one object after another, and an effect belongs to the one that has started it. The effects of the others
// are detached. They still run, but nothing finds, replaces or cancels them, and their results are dropped.
type Effects struct {
	Last     uint64 // position of the newest effect
	Object   uint64 // the identity of the present object: the value of Last when the one before it ended
	bySlot   map[slot]*Effect
	byNumber map[uint64]*Effect
	bytes    int
}

// Clone returns a table with the same effects.
func (t *Effects) Clone() Effects {
	return Effects{t.Last, t.Object, maps.Clone(t.bySlot), maps.Clone(t.byNumber), t.bytes}
}

// Len returns how many effects are pending.
func (t *Effects) Len() int { return len(t.byNumber) }

// Bytes returns the size of their actions, keys and arguments.
func (t *Effects) Bytes() int { return t.bytes }

// Attached returns how many of them are not detached.
func (t *Effects) Attached() int { return len(t.bySlot) }

// IsAttached reports whether an effect belongs to the present object.
func (t *Effects) IsAttached(e *Effect) bool { return e.Object == t.Object }

// NextObject returns an identity that no object of the name has had.
func (t *Effects) NextObject() uint64 { return t.Last + 1 }

// Become makes object the present one. The effects that it has started are attached, and all others are detached.
// Those of the action stays belong to the name instead, so they remain as they are.
func (t *Effects) Become(object uint64, stays string) {
	former := t.Object
	t.Object, t.Last = object, max(t.Last, object)
	clear(t.bySlot)
	for _, e := range t.byNumber {
		if e.Action == stays && e.Object == former {
			e = t.assign(e, object)
		} else if e.Action == stays && e.Object == object {
			e = t.assign(e, NoObject)
		}
		if t.IsAttached(e) {
			t.bySlot[slot{e.Action, e.Key}] = e
		}
	}
}

// Detach is the end of an object before feature.Identities. Its effects are detached for good.
func (t *Effects) Detach() {
	t.Object = t.Last
	for _, e := range t.bySlot {
		t.assign(e, NoObject)
	}
	clear(t.bySlot)
}

// Untrack lets a copy hold the effects of all objects side by side, whatever their keys are.
func (t *Effects) Untrack() {
	t.Object = NoObject - 1
	clear(t.bySlot)
}

// assign replaces a pending effect with a copy for another object, because clones of the table share the effect.
func (t *Effects) assign(e *Effect, object uint64) *Effect {
	moved := *e
	moved.Object = object
	t.byNumber[e.Number] = &moved
	return &moved
}

// Ordered returns the pending effects, the oldest first.
func (t *Effects) Ordered() []*Effect {
	if len(t.byNumber) == 0 { // the iterator would allocate
		return nil
	}
	return slices.SortedFunc(maps.Values(t.byNumber), func(a, b *Effect) int { return cmp.Compare(a.Position(), b.Position()) })
}

// HasBefore reports whether an older effect is pending that precedes e.
func (t *Effects) HasBefore(e *Effect) bool {
	for _, other := range t.byNumber {
		if other.Position() < e.Position() && other.Precedes(e) {
			return true
		}
	}
	return false
}

// Get returns the pending effect with a number, or nil.
func (t *Effects) Get(number uint64) *Effect { return t.byNumber[number] }

// Find returns the pending effect with an action and key, or nil.
func (t *Effects) Find(action, key string) *Effect { return t.bySlot[slot{action, key}] }

// Add adds an effect in place of the one with the same action and key, which it returns.
func (t *Effects) Add(added *Effect) (replaced *Effect, err error) {
	attached := t.IsAttached(added)
	if attached {
		replaced = t.Find(added.Action, added.Key)
	}
	count, size := t.Len()+1, t.bytes+added.size()
	if replaced != nil {
		count, size = count-1, size-replaced.size()
	}
	if count > maxEffects || size > maxEffectBytes {
		return nil, fmt.Errorf("%d effects of %d bytes: %w", t.Len(), t.bytes, group.ErrTooManyPending)
	}
	t.Remove(replaced)
	if t.bySlot == nil {
		t.bySlot, t.byNumber = make(map[slot]*Effect), make(map[uint64]*Effect)
	}
	t.Last = max(t.Last, added.Position())
	if t.byNumber[added.Number] = added; attached {
		t.bySlot[slot{added.Action, added.Key}] = added
	}
	t.bytes += added.size()
	return replaced, nil
}

// Remove removes a pending effect, which may be nil.
func (t *Effects) Remove(e *Effect) {
	if e == nil {
		return
	}
	if t.IsAttached(e) {
		delete(t.bySlot, slot{e.Action, e.Key})
	}
	delete(t.byNumber, e.Number)
	t.bytes -= e.size()
}

// HasRoom reports whether one more effect with a tiny argument fits.
func (t *Effects) HasRoom() bool { return t.Len() < maxEffects && t.bytes < maxEffectBytes-1<<10 }
