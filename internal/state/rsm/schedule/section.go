package schedule

import (
	"encoding/binary"
	"fmt"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// A group's pending timers and effects in a snapshot. All numbers are varints, and each string has its length before it. The parts in
// brackets are in version 2, which comes with feature.TaggedSnapshots. Version 3 comes with feature.HeldTimers: it has held and detached, and counts refusals in tries.
// Version 4 replaces it under the same rules, and adds period, phase and since. Only a timer with a period has a phase.
// Version 5 comes with feature.FailedTimers and feature.Identities. It adds failed timers, failure and object.
//
//	version   1 to 5
//	[count    operations whose timers are held]
//	count     timers: time, operation, key, command, [tries], held, period, phase, failure
//	last      position of the newest effect
//	object    see timers.Effects. Before version 5, the effects up to this position are detached
//	count     pending effects, the oldest first: group, number, action, key, argument, [position, index], since, object
const pendingVersion = 5

// AppendPending appends the pending timers and effects to dst.
func AppendPending(dst []byte, all *timers.Timers, effects *timers.Effects, rules uint8) []byte {
	long := feature.TaggedSnapshots.In(rules)
	version := 1 + binfmt.ByteOf(long) + 2*binfmt.ByteOf(feature.HeldTimers.In(rules))
	if feature.Identities.In(rules) {
		version = 5
	}
	if dst = append(dst, version); long {
		dst = binfmt.AppendStrings(binary.AppendUvarint(dst, uint64(len(all.Held()))), all.Held()...)
	}
	dst = binary.AppendUvarint(dst, uint64(all.Len()+all.NumFailed()))
	if all.Len()+all.NumFailed() > 0 { // the iterators would allocate
		dst = appendTimers(dst, all, version, long)
	}
	if dst = binary.AppendUvarint(dst, effects.Last); version > 2 {
		dst = binary.AppendUvarint(dst, effects.Object)
	}
	dst = binary.AppendUvarint(dst, uint64(effects.Len()))
	for _, e := range effects.Ordered() {
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(e.Group)), e.Number)
		dst = binfmt.AppendBytes(binfmt.AppendStrings(dst, e.Action, e.Key), e.Arg)
		if long {
			dst = binary.AppendUvarint(binary.AppendUvarint(dst, e.Order), e.Index)
		}
		if version > 3 {
			dst = binary.AppendVarint(dst, e.Since)
		}
		if version > 4 {
			dst = binary.AppendUvarint(dst, e.Object)
		}
	}
	return dst
}

func appendTimers(dst []byte, all *timers.Timers, version byte, long bool) []byte {
	for t := range all.Stored() {
		dst = binfmt.AppendBytes(binfmt.AppendStrings(binary.AppendVarint(dst, t.At), t.Operation, t.Key), t.Command)
		if long {
			dst = binary.AppendUvarint(dst, t.Tries())
		}
		if version > 2 {
			dst = logentry.AppendPeriod(append(dst, binfmt.ByteOf(t.Held)), t)
		}
		if version > 4 {
			dst = logentry.AppendFailure(dst, t)
		}
	}
	return dst
}

// ReadPending reads what AppendPending wrote.
func ReadPending(b []byte) (set timers.Timers, effects timers.Effects, err error) {
	if len(b) == 0 || b[0] < 1 || b[0] > pendingVersion {
		return set, effects, fmt.Errorf("read the pending timers: unknown version: %w", binfmt.ErrUnknownVersion)
	}
	r, long := binfmt.Reader{Rest: b[1:]}, b[0] > 1
	if long {
		var held []string
		for n := r.Uvarint(); n > 0 && !r.Failed; n-- {
			held = append(held, r.Text())
		}
		set.Hold(held)
	}
	for n := r.Uvarint(); n > 0 && !r.Failed; n-- {
		t := &timers.Timer{At: r.Varint(), Operation: r.Text(), Key: r.Text(), Command: r.Bytes()}
		if long {
			t.SetTries(r.Uvarint())
		}
		t.Held = b[0] > 2 && r.Uvarint() != 0
		if b[0] > 3 {
			logentry.ReadPeriod(&r, t)
		}
		if b[0] > 4 {
			logentry.ReadFailure(&r, t)
		}
		r.Failed = r.Failed || set.Set(t) != nil
	}
	if effects.Last = r.Uvarint(); b[0] > 2 {
		effects.Object = r.Uvarint()
		r.Failed = r.Failed || effects.Object > effects.Last
	}
	for n, last := r.Uvarint(), effects.Last; n > 0 && !r.Failed; n-- {
		e := &timers.Effect{Group: ident.GroupID(r.Uvarint()), Number: r.Uvarint(), Action: r.Text(), Key: r.Text(), Arg: r.Bytes()}
		if long {
			e.Order, e.Index = r.Uvarint(), r.Uvarint()
		}
		if b[0] > 3 {
			e.Since = r.Varint()
		}
		switch {
		case b[0] > 4:
			e.Object = r.Uvarint()
		case e.Position() > effects.Object:
			e.Object = effects.Object
		default:
			e.Object = timers.NoObject
		}
		_, err := effects.Add(e)
		r.Failed = r.Failed || err != nil || effects.Last != last
	}
	if r.Failed || len(r.Rest) != 0 {
		return set, effects, fmt.Errorf("read the pending timers: byte %d of %d is not as expected: %w", len(b)-len(r.Rest), len(b), binfmt.ErrMalformed)
	}
	return set, effects, nil
}

// AppendChecksum appends what the members of a state machine compare of their timers and effects. Arguments are left out: they
// may have types that encode themselves.
func AppendChecksum(b []byte, all *timers.Timers, effects *timers.Effects) []byte {
	b = binary.AppendUvarint(b, uint64(all.Len()))
	for t := range all.All() {
		b = binfmt.AppendStrings(binary.AppendVarint(b, t.At), t.Operation, t.Key)
		if t.Every != 0 {
			b = logentry.AppendPeriod(b, t)
		}
	}
	for _, e := range effects.Ordered() {
		b = binfmt.AppendStrings(binary.AppendUvarint(b, e.Number), e.Action, e.Key)
	}
	return b
}

// JoinEffects returns the effects of a group that has ended, followed by those of the next one. The next one may be
// a backup of the same object. An effect that both have keeps its place, and belongs to the restored object.
//
// The restored object keeps its identity, which its questions carry. Its successors get higher ones than any object of
// either group has had.
func JoinEffects(old, next *timers.Effects, rules uint8) (timers.Effects, error) {
	all := timers.Effects{Object: next.Object, Last: old.Last + next.Last}
	if !feature.Identities.In(rules) { // then Object is the position up to which the effects are detached
		all.Object += old.Last
	}
	for _, e := range old.Ordered() {
		left := *e
		left.Object = timers.NoObject
		if isPendingIn(next, e) {
			left.Object = all.Object
		}
		_, _ = all.Add(&left) // they had room
	}
	for _, e := range next.Ordered() {
		if all.Get(e.Number) != nil {
			continue
		}
		moved := *e
		moved.Order, moved.Object = old.Last+e.Position(), timers.NoObject
		if next.IsAttached(e) {
			moved.Object = all.Object
		}
		if _, err := all.Add(&moved); err != nil {
			return all, err
		}
	}
	return all, nil
}

// isPendingIn reports whether the present object of a table has started an effect too. The effects that maintain
// global indexes stay with their group.
func isPendingIn(effects *timers.Effects, e *timers.Effect) bool {
	same := effects.Find(e.Action, e.Key)
	return same != nil && same.ID() == e.ID() && e.Action != globalindex.Reserved
}
