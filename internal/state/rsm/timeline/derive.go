package timeline

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/object"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// With feature.DerivedHistory, a result can overwrite any amount without costing the history. If its versions are too large for the entry, each replica
// derives those of rows and timers from its own copy. The entry still carries the old state, which is at most as large as the new one may be.

// maxCarriedBytes is how many bytes of versions an entry carries for one result.
const maxCarriedBytes = 7 << 20

// A derivation says which versions of one result the replicas derive.
type derivation struct {
	Into history.Derivation `msgpack:"i"`
	// From and To are the offsets of the result in the entry's changes of rows.
	From int `msgpack:"f"`
	To   int `msgpack:"t"`
	// Timers lists the timers by the keys of their versions. With AllOthers, the derived timers are those that it does not list.
	Timers    [][]byte `msgpack:"k,omitempty"`
	AllOthers bool     `msgpack:"a,omitempty"`
	Change    uint8    `msgpack:"c,omitempty"` // the first byte of their versions
}

var derivationsFormat = typedef.NewFormat[[]derivation]()

// addVersions records the versions of the result that is being made. room is what the entry has left for them, and ends says that the
// versions include all timers.
func (h *recorder) addVersions(all []history.Version, room int, ends bool) {
	switch {
	case h.draft.Has(feature.DerivedHistory) && h.label.Operation != operationUpkeep:
		if !h.Add(h.at, h.label, all, min(room, cmp.Or(h.draft.Leader.CarriedBytes, maxCarriedBytes))) {
			h.Add(h.at, h.label, h.derive(all, ends), math.MaxInt)
		}
	case h.draft.Has(feature.DerivedHistory): // its steps are small, and the entries of indexes must get no versions
		h.Add(h.at, h.label, all, math.MaxInt)
	default:
		if h.Rewind.Runs() { // its steps are small enough, and the next ones need the history
			room = math.MaxInt
		}
		if h.MaxVersionBytes = maxCarriedBytes; !h.Add(h.at, h.label, all, room) { // a snapshot of release 5 has no room for a larger one
			h.Restart(h.at, history.TooLarge)
		}
	}
}

// derive leaves the versions of rows and timers to the replicas, and returns the versions that the entry must still carry.
func (h *recorder) derive(all []history.Version, ends bool) (carried []history.Version) {
	// A replica derives from the timers as they are before the entry. So each timer is decided by its first version in the entry.
	derivable := make(map[string]bool)
	for _, v := range h.timers[:h.timersDone] {
		derivable[string(v.Key)] = false
	}
	var ofRows, ofTimers []history.Version
	for _, v := range all {
		derived, decided := derivable[string(v.Key)]
		switch {
		case !history.Owns(v.Space):
			ofRows = append(ofRows, v)
		case v.Space != history.TimerSpace, decided && !derived:
			carried = append(carried, v)
		case decided: // a later version of a derived timer does not count
		case len(v.Old) > 1 && v.Old[0] == h.usualChange():
			derivable[string(v.Key)], ofTimers = true, append(ofTimers, v)
		default: // there was no such timer, or it has run
			derivable[string(v.Key)], carried = false, append(carried, v)
		}
	}
	if len(ofRows)+len(ofTimers) == 0 {
		return carried
	}
	d := derivation{From: h.rowBytesDone, To: h.rows.Len(), AllOthers: ends, Change: h.usualChange()}
	for key, derived := range derivable {
		if derived != d.AllOthers {
			d.Timers = append(d.Timers, []byte(key))
		}
	}
	slices.SortFunc(d.Timers, bytes.Compare)
	d.Into = h.Derive(h.at, h.label, append(ofRows, sortedByKey(ofTimers)...))
	h.derivations = append(h.derivations, d)
	return carried
}

func sortedByKey(versions []history.Version) []history.Version {
	slices.SortFunc(versions, func(a, b history.Version) int { return bytes.Compare(a.Key, b.Key) })
	return versions
}

// Derives implements trial.Recorder.
func (h *recorder) Derives() bool { return len(h.derivations) > 0 }

// Derivations implements trial.Recorder.
func (h *recorder) Derivations() []byte { return derivationsFormat.Append(nil, h.derivations) }

// timerVersions returns the derived versions of timers. before has the timers as they are before the entry.
func (d *derivation) timerVersions(before *timers.Timers) (versions []history.Version) {
	for t := range before.Stored() {
		_, listed := slices.BinarySearchFunc(d.Timers, binfmt.AppendStrings(nil, t.Operation, t.Key), bytes.Compare)
		if listed != d.AllOthers {
			versions = append(versions, timerVersion(d.Change, t.Operation, t.Key, t))
		}
	}
	return sortedByKey(versions)
}

// ReplayRows applies the changes of rows in an entry, and derives the versions that it leaves out. before has the timers as they are before the entry.
func ReplayRows(o *object.Object, before *timers.Timers, changes, derivations []byte) error {
	var all []derivation
	if len(derivations) > 0 {
		var err error
		if all, err = derivationsFormat.Decode(derivations); err != nil {
			return logentry.ErrBadBatch
		}
	}
	store, done := o.OpenStore(), 0
	for _, d := range all {
		if d.From < done || d.To < d.From || d.To > len(changes) {
			return logentry.ErrBadBatch
		}
		old := &oldRows{from: store, Writer: store.Replayer()}
		if store.Replay(changes[done:d.From]) != nil || rows.Apply(changes[d.From:d.To], old) != nil {
			return logentry.ErrBadBatch
		}
		done = d.To
		if d.Into.Apply(append(old.versions, d.timerVersions(before)...), store.Replayer()) {
			continue
		}
		// A replica that is about to install a snapshot cannot read its old rows, and must not fail for that.
		if o.Incomplete = o.RowsErr(); o.Incomplete == nil {
			return fmt.Errorf("the overwritten rows and timers have another checksum than the leader's: %w", protocol.ErrDiffers)
		}
	}
	if store.Replay(changes[done:]) != nil {
		return logentry.ErrBadBatch
	}
	return nil
}

// oldRows is a rows.Writer that collects what it overwrites outside the history.
type oldRows struct {
	rows.Writer
	from     rows.Source
	versions []history.Version
}

func (o *oldRows) Set(space string, key, value []byte) []byte {
	if history.Records(space) {
		o.versions = append(o.versions, history.Version{Space: space, Key: key, Old: o.from.Get(space, key)})
	}
	return o.Writer.Set(space, key, value)
}
