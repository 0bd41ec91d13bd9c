package tables

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// Nothing that a build publishes or stores shows that a key function has changed: the same executable can have another one after a restart. So each process
// compares its functions with the rows of the tables that it uses. A small table is compared whole before its first use. Of a large one that is a sample, and
// KeyChecks.Step compares the rest.

const (
	// The sample of a large table has sampleRun rows from each of sampleRuns places, and sampleEnd rows from each end.
	sampleRuns, sampleRun, sampleEnd = 32, 4, 64
	// stepLookups is about how many rows and index entries one step reads.
	stepLookups = 500
)

// A Misfit is the error for a stored row to which this build gives another key, in its table or in an index.
type Misfit struct {
	table *Table
	index *Index // nil for the key of the table
	space string // with key: the row or index entry that shows it
	key   []byte
}

// ErrOtherKey returns the error for a row that this build would store under another key.
func (t *Table) ErrOtherKey(key []byte) error { return &Misfit{table: t, space: t.Name, key: key} }

// ErrOtherEntry returns the error for an entry that this build would not give its row.
func (t *Table) ErrOtherEntry(x *Index, row Row) error {
	return &Misfit{table: t, index: x, space: indexSpace(t.Name, x.Name), key: row.place}
}

// Error quotes no key, since it may be that of another caller's row.
func (m *Misfit) Error() string { return m.Detail() + ": " + ErrMismatch.Error() }

// Detail says what has changed, and what to do.
func (m *Misfit) Detail() string {
	if m.index != nil {
		return fmt.Sprintf("table %q, index %q: its function has changed: give it a new Version: %v", m.table.Name, m.index.Name, ErrIndexNotReady)
	}
	return fmt.Sprintf("table %q: this build gives a stored row another key: use the key function and migration of the build that wrote it, or move the rows with Rekey", m.table.Name)
}

// Is matches ErrMismatch, and for an index also ErrIndexNotReady.
func (m *Misfit) Is(target error) bool {
	return target == ErrMismatch || m.index != nil && target == ErrIndexNotReady
}

// KeyChecks remembers how far this build's key functions were compared with the rows of one object. It is not replicated. The zero value has compared
// nothing. It is safe for concurrent use.
type KeyChecks struct {
	unfinished atomic.Bool
	found      atomics.Pointer[Misfit]

	mu     sync.Mutex
	sums   [2]uint64 // of rows that no other build has changed since the checks began
	tables []*keyCheck
	moving bool // see Tx.Rekey
}

// A keyCheck is the part of KeyChecks for one table.
type keyCheck struct {
	table   *Table
	sampled int64     // how many rows it had at the last sample
	left    []string  // the spaces that are not compared to their end
	cursor  []byte    // in the first of them
	misfits []*Misfit // at most one for the table and for each index
}

// Status reports whether Step has work, and returns one of the misfits that were found, or nil.
func (k *KeyChecks) Status() (unfinished bool, found *Misfit) {
	if k == nil {
		return false, nil
	}
	return k.unfinished.Load(), atomics.Load(&k.found)
}

// Follow begins all checks again if another build may have changed the rows since they were made. sum is that of all rows.
func (k *KeyChecks) Follow(sum uint64) {
	if k == nil {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.moving || !slices.Contains(k.sums[:], sum) {
		k.forget()
		k.sums[1], k.moving = sum, false
	}
	k.sums[0] = sum // the other one may be that of an entry in flight
}

// Expect ends an evaluation that has begun with Follow. sum is that of all rows if its entry is applied.
func (k *KeyChecks) Expect(sum uint64) {
	if k == nil {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.sums[1] = sum; k.moving {
		k.forget()
		k.moving = false
	}
}

// Adopt takes over the checks that begun has of tables for which k has none. Both must have followed the same rows, and begun must
// not be used afterwards.
func (k *KeyChecks) Adopt(begun *KeyChecks) {
	if begun == nil || begun == k {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	begun.mu.Lock()
	defer begun.mu.Unlock()
	for _, c := range begun.tables {
		if k.of(c.table) == nil {
			k.tables = append(k.tables, c)
		}
	}
	if len(begun.tables) > 0 {
		k.sums[1] = begun.sums[1] // the entry of the call that began them may be in flight
	}
	begun.forget()
	k.publish()
}

func (k *KeyChecks) forget() {
	k.tables = nil
	k.publish()
}

func (k *KeyChecks) publish() {
	var found *Misfit
	unfinished := false
	for _, c := range k.tables {
		if unfinished = unfinished || len(c.left) > 0; found == nil && len(c.misfits) > 0 {
			found = c.misfits[0]
		}
	}
	k.unfinished.Store(unfinished)
	atomics.Store(&k.found, found)
}

func (k *KeyChecks) of(t *Table) *keyCheck {
	for _, c := range k.tables {
		if c.table == t {
			return c
		}
	}
	return nil
}

// add remembers a misfit that an operation has met by itself.
func (k *KeyChecks) add(m *Misfit) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if c := k.of(m.table); c != nil {
		c.add(m)
		k.publish()
	}
}

func (c *keyCheck) add(m *Misfit) {
	if !slices.ContainsFunc(c.misfits, func(known *Misfit) bool { return known.index == m.index }) {
		c.misfits = append(c.misfits, &Misfit{m.table, m.index, m.space, bytes.Clone(m.key)})
	}
	if m.index == nil { // nothing can be done with the table anyway
		c.left = nil
	}
}

// checkKeys returns a *Misfit if the key of a table has changed, or that of an index which the operation uses.
func (tx *Tx) checkKeys(t *Table, r *record, uses func(*Index) bool) error {
	if tx.past != nil && tx.fits != t {
		return tx.checkPastKeys(t, uses)
	}
	k := tx.keys
	if k == nil || t.KeysOf == nil || tx.fits == t {
		return nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	from := tx.unnoted()
	c, size := k.of(t), from.Size(t.Name)
	switch {
	case c == nil || k.moving || slices.ContainsFunc(c.misfits, func(m *Misfit) bool { return !m.remains(from, r) }):
		k.tables = slices.DeleteFunc(k.tables, func(old *keyCheck) bool { return old == c })
		c = &keyCheck{table: t, left: t.checkedSpaces(r)}
		k.tables = append(k.tables, c)
		c.sample(from, r)
		k.publish()
	case tx.leader == nil && size.Rows > 2*c.sampled && !slices.Contains(k.sums[:], from.Total().Sum): // a follower, whose rows come from any build
		c.sample(from, r)
		k.publish()
	}
	for _, m := range c.misfits {
		if m.index == nil || uses(m.index) {
			return m
		}
	}
	if len(c.misfits) == 0 {
		tx.fits = t
	}
	return nil
}

// checkedSpaces returns the spaces to compare. A row shows that its entry is missing, but only an entry shows that it should not be there.
func (t *Table) checkedSpaces(r *record) []string {
	spaces := []string{t.Name}
	for i := range r.Indexes {
		if s := &r.Indexes[i]; t.declared(s) >= 0 && (s.Form.Partial || s.Form.multiKey() || !s.Built) {
			spaces = append(spaces, indexSpace(t.Name, s.Name))
		}
	}
	return spaces
}

func (c *keyCheck) sample(from rows.Reader, r *record) {
	size := from.Size(c.table.Name)
	if c.sampled = size.Rows; isSmall(size) { // only a multi-key index can have more entries than the sample takes
		c.left = slices.DeleteFunc(c.left, func(space string) bool { return from.Size(space).Rows <= stepRows })
		c.cursor = nil
	}
	for _, space := range c.table.checkedSpaces(r) {
		some := sampleOf(from, space, isSmall(size))
		for _, p := range some {
			c.table.compare(from, r, space, p, c.add)
		}
	}
}

// sampleOf returns all pairs of a space, or some from its ends and from evenly spaced keys between them.
func sampleOf(from rows.Reader, space string, all bool) []pair {
	if all {
		sample, _ := fetch(nil, from, space, everything, stepRows+1)
		return sample
	}
	sample, _ := fetch(nil, from, space, everything, sampleEnd)
	last, _ := fetch(nil, from, space, rows.Range{Reverse: true}, sampleEnd)
	if len(sample) == 0 || len(last) == 0 {
		return append(sample, last...)
	}
	low, high := sample[0].key, last[0].key
	common := 0
	for common < min(len(low), len(high)) && low[common] == high[common] {
		common++
	}
	number := func(key []byte) uint64 {
		var b [8]byte
		copy(b[:], key[common:])
		return binary.BigEndian.Uint64(b[:])
	}
	sample = append(sample, last...)
	for i, read := uint64(1), 0; i <= sampleRuns && read < stepBytes; i++ {
		at := number(low) + (number(high)-number(low))/(sampleRuns+1)*i
		run, _ := fetch(nil, from, space, everything.From(binary.BigEndian.AppendUint64(low[:common:common], at)), sampleRun)
		for _, p := range run {
			sample, read = append(sample, p), read+len(p.value)
		}
	}
	return sample
}

// Step compares the next rows of a table that was only sampled. The rows must not change meanwhile.
func (k *KeyChecks) Step(from rows.Reader) {
	k.Follow(from.Total().Sum)
	k.mu.Lock()
	defer k.mu.Unlock()
	defer k.publish()
	i := slices.IndexFunc(k.tables, func(c *keyCheck) bool { return len(c.left) > 0 })
	if i < 0 {
		return
	}
	c := k.tables[i]
	r, err := c.table.record(from)
	if err != nil {
		c.left = nil
		return
	}
	space, rest := c.left[0], everything
	if c.cursor != nil {
		rest = rest.Rest(c.cursor)
	}
	next, more := fetch(nil, from, space, rest, stepLookups/(1+len(r.Indexes)))
	if c.cursor = nil; more {
		c.cursor = bytes.Clone(next[len(next)-1].key)
	} else {
		c.left = c.left[1:]
	}
	for _, p := range next {
		c.table.compare(from, r, space, p, c.add)
	}
}

// compare reports the misfits that one row or index entry shows. A row that this build cannot read shows none.
func (t *Table) compare(from rows.Reader, r *record, space string, p pair, report func(*Misfit)) {
	var keys Keys
	if space == t.Name {
		var err error
		if keys, err = t.keysAt(p.key, p.value); err != nil {
			if m, is := errors.AsType[*Misfit](err); is {
				report(m)
			}
			return
		}
	}
	for n := range r.Indexes {
		s := &r.Indexes[n]
		i, entries := t.declared(s), indexSpace(t.Name, s.Name)
		if i < 0 {
			continue
		}
		missing := s.covers(p.key) && slices.ContainsFunc(keys.indexed(i), func(indexed []byte) bool {
			return from.Get(entries, slices.Concat(indexed, p.key)) == nil
		})
		if missing || space == entries && t.checkEntry(t.Indexes[i], t.rowOf(from, p)) != nil {
			report(&Misfit{t, t.Indexes[i], space, p.key})
		}
	}
}

// checkEntry returns an error if a row that was found through an index does not belong there. A row that this build cannot read passes.
func (t *Table) checkEntry(x *Index, row Row) error {
	if keys, err := t.keysAt(row.Key, row.Value); row.Value == nil || err == nil && !keys.indexed(slices.Index(t.Indexes, x)).Has(row.Indexed) {
		return t.ErrOtherEntry(x, row)
	}
	return nil
}

// remains reports whether the rows still show a misfit. Another leader may have changed them.
func (m *Misfit) remains(from rows.Reader, r *record) (still bool) {
	if value := from.Get(m.space, m.key); value != nil {
		m.table.compare(from, r, m.space, pair{m.key, value}, func(found *Misfit) { still = still || found.index == m.index })
	}
	return still
}
