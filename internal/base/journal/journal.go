// Package journal remembers which keys have changed since any earlier moment. It has one record for each key, so a key
// that changes often displaces no other, and each operation costs only as much as its result.
package journal

import "iter"

// A Key is either a number or a name.
type Key struct {
	ID   uint64 `msgpack:"i,omitempty"`
	Name string `msgpack:"n,omitempty"`
}

// A Journal has the time of the last change of each key. The caller chooses the clock, and does the locking.
// A key needs up to about 100 bytes.
type Journal struct {
	limit   int
	floor   uint64 // all changes after this time are known
	at      index
	records []record // a ring through the first one, which has no key
}

// An index finds the record of a key. Most keys are numbers, for which a map of their own is smaller and faster.
type index struct {
	ids   map[uint64]int32
	names map[string]int32
}

func (x index) get(key Key) int32 {
	if key.Name == "" {
		return x.ids[key.ID]
	}
	return x.names[key.Name]
}

func (x index) set(key Key, record int32) {
	if key.Name == "" {
		x.ids[key.ID] = record
	} else {
		x.names[key.Name] = record
	}
}

func (x index) remove(key Key) {
	if key.Name == "" {
		delete(x.ids, key.ID)
	} else {
		delete(x.names, key.Name)
	}
}

type record struct {
	key          Key
	time         uint64
	older, newer int32
}

// New returns a journal that learns of all changes after a time. Beyond limit keys, it forgets the oldest.
func New(limit int, after uint64) *Journal {
	at := index{ids: make(map[uint64]int32), names: make(map[string]int32)}
	return &Journal{limit: limit, floor: after, at: at, records: make([]record, 1)}
}

// Note records a change. Its time must not be before that of an earlier one.
func (j *Journal) Note(key Key, time uint64) {
	i := j.at.get(key)
	switch {
	case i != 0 && j.records[i].time == time:
		return
	case i != 0:
		j.unlink(i)
	case len(j.records) > j.limit:
		i = j.records[0].newer
		j.unlink(i)
		j.floor = max(j.floor, j.records[i].time)
		j.at.remove(j.records[i].key)
		j.at.set(key, i)
	default:
		i = int32(len(j.records))
		j.records = append(j.records, record{})
		j.at.set(key, i)
	}
	newest := j.records[0].older
	j.records[i] = record{key: key, time: time, older: newest}
	j.records[newest].newer, j.records[0].older = i, i
}

func (j *Journal) unlink(i int32) {
	r := &j.records[i]
	j.records[r.older].newer, j.records[r.newer].older = r.newer, r.older
}

// Floor returns the earliest time since which all changes are known.
func (j *Journal) Floor() uint64 { return j.floor }

// Since returns the keys that have changed after a time, the newest first, or false if they are not all known. Then the
// sequence is empty. The journal must not change while it is read.
func (j *Journal) Since(time uint64) (keys iter.Seq[Key], known bool) {
	known = time >= j.floor
	return func(yield func(Key) bool) {
		for i := j.records[0].older; known && i != 0 && j.records[i].time > time; i = j.records[i].older {
			if !yield(j.records[i].key) {
				return
			}
		}
	}, known
}
