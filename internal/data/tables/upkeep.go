package tables

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// Upkeep is what a leader does without a command: it begins and builds indexes, drops what the builds have given up, trims streams and serves their
// consumers. Each entry of an object begins with one step of it.

const (
	// After a failure, a table's upkeep pauses for shortPause while its object is used, and else for longPause.
	shortPause, longPause = int64(time.Second), int64(time.Minute)
)

var everything rows.Range

// adopted returns the record of a table with what the builds of all members have added or dropped. It is r itself if that is nothing.
func (t *Table) adopted(r *record, members Members) *record {
	next := r
	edit := func() *record {
		next = next.clone()
		return next
	}
	if r.KeyShape == "" {
		edit().KeyShape = t.KeyShape
	}
	for _, name := range t.Dropped {
		if (r.index(name) != nil || r.hasConsumer(name)) && members.AllConfirm(t.Name, droppedMark(name)) {
			edit()
			next.Indexes = slices.DeleteFunc(next.Indexes, func(s storedIndex) bool { return s.Name == name })
			next.Consumers = slices.DeleteFunc(next.Consumers, func(c consumer) bool { return c.Name == name })
		}
	}
	for _, x := range t.Indexes {
		if t.declared(r.index(x.Name)) >= 0 {
			continue
		}
		s := t.begun(x)
		if !members.AllHave(t.Name, s.mark()) && !(r.KeyShape == "" && t.allRelyOn(x, members)) {
			continue
		}
		s.Built = r.KeyShape == ""
		s.noteReady()
		if former := edit().index(x.Name); former == nil {
			next.Indexes = append(next.Indexes, *s)
		} else {
			s.Enforced = former.Enforced && x.Unique
			*former = *s
		}
	}
	for _, feed := range t.Feeds {
		if !slices.Contains(r.Feeds, feed.Name) && members.AllHave(t.Name, readerMark(feed.Name)) {
			edit()
			next.Feeds = append(next.Feeds, feed.Name)
		}
	}
	for _, name := range t.Consumers {
		if !r.hasConsumer(name) && members.AllHave(t.Name, readerMark(name)) {
			edit()
			before := r.Trimmed.Number // it also gets the items that a rewind has hidden, since an undo may return them
			next.Consumers = append(next.Consumers, consumer{Name: name, Done: before, Sent: before})
		}
	}
	return next
}

// allRelyOn reports whether the builds of all members have an index, perhaps in another form or for another version of the rows.
// A new table must not begin without it. An index counts as unique only if it is unique in all builds.
func (t *Table) allRelyOn(x *Index, members Members) bool {
	if x.Unique {
		return members.AllHave(t.Name, uniqueMark(x.Name))
	}
	return members.AllHavePrefix(t.Name, indexMarkPrefix(x.Name))
}

// adopt stores and returns what adopted returns.
func (tx *Tx) adopt(t *Table, r *record) *record {
	next := t.adopted(r, tx.leader.Members)
	if next == r {
		return r
	}
	for _, old := range r.Indexes {
		if s := next.index(old.Name); s == nil || s.mark() != old.mark() {
			tx.reset(t, &old)
		}
	}
	tx.dropConsumers(t.Name, r, next)
	for _, name := range next.Feeds[len(r.Feeds):] { // so that it can be dropped before its first item
		if tx.rows.Get(recordSpace, []byte(name)) == nil {
			feed := &record{KeyShape: ChangesShape + t.Name}
			if r.KeyShape != "" { // who has followed it before may have missed changes
				feed.Trimmed.Incarnation = tx.leader.Incarnation
			}
			tx.save(name, feed)
		}
	}
	tx.save(t.Name, next)
	return next
}

func (s *Schema) mayDrop(name string, from rows.Reader, members Members) bool {
	return from.Get(recordSpace, []byte(name)) != nil && members.AllConfirm(name, droppedMark(""))
}

// dropTable removes a table or stream with all that belongs to it.
func (tx *Tx) dropTable(name string) {
	if o := tx.leader.Observer; o != nil {
		_ = o.Changed(Change{Table: name, Dropped: true})
	}
	for _, space := range tx.rows.Spaces() {
		if space == name || strings.HasPrefix(space, indexSpace(name, "")) {
			tx.drop(space)
		}
	}
	r, err := decodeRecord(name, tx.set(recordSpace, []byte(name), nil))
	if err != nil {
		return
	}
	tx.dropConsumers(name, r, new(record))
	if table, feeds := strings.CutPrefix(r.KeyShape, ChangesShape); feeds {
		if source, err := decodeRecord(table, tx.rows.Get(recordSpace, []byte(table))); err == nil {
			source.Feeds = slices.DeleteFunc(source.Feeds, func(feed string) bool { return feed == name })
			tx.save(table, source)
		}
	}
}

// Behind reports whether upkeep would begin something that the builds have added or dropped. That waits until the object is used.
func (s *Schema) Behind(from rows.Reader, members Members) bool {
	return slices.ContainsFunc(s.Dropped, func(name string) bool { return s.mayDrop(name, from, members) }) ||
		slices.ContainsFunc(s.Tables, func(t *Table) bool {
			r, err := t.record(from)
			return err == nil && r.KeyShape != "" && (t.adopted(r, members) != r || r.Failure == "" && t.released(r, members))
		})
}

// released reports whether work can go on that has waited for the builds of other members.
func (t *Table) released(r *record, members Members) bool {
	return t.unbuilt(r, members) != nil || r.trimWaits() && t.agreed(members)
}

// unbuilt returns an index that upkeep builds, or nil. A stale one waits for the builds of all members, and with nil for members it always does.
func (t *Table) unbuilt(r *record, members Members) *storedIndex {
	for i := range r.Indexes {
		if s := &r.Indexes[i]; t.builds(s, members) {
			return s
		}
	}
	return nil
}

func (t *Table) builds(s *storedIndex, members Members) bool {
	return !s.Built && t.declared(s) >= 0 && (s.Cursor != nil || members != nil && (s.Enforced || members.AllHave(t.Name, s.mark())))
}

// Due returns when upkeep that has begun needs an entry, 0 for never. now is the time of the last one.
// With positionsWait, a consumer's new position is no reason by itself, and is stored with the next entry.
func (s *Schema) Due(from rows.Reader, now int64, pending Pending, positionsWait bool) (first int64) {
	for _, t := range s.Tables {
		r, err := t.record(from)
		if err != nil {
			continue
		}
		if positionsWait {
			r = t.advanced(r, pending)
		}
		at := t.due(from, r, pending)
		switch {
		case at == 0:
			continue
		case r.Failure != "":
			at = max(at, r.FailedAt+longPause)
		case at > now: // items that expire one after another share an entry
			at = max(at, now+shortPause)
		}
		if at = max(at, now); first == 0 || at < first {
			first = at
		}
	}
	return first
}

func (t *Table) due(from rows.Reader, r *record, pending Pending) int64 {
	last := r.lastNumber(from, t.Name)
	if r.Failure != "" || t.unbuilt(r, nil) != nil || slices.ContainsFunc(r.Consumers, func(c consumer) bool { return t.consumerDue(c, last, pending) }) {
		return 1
	}
	at := t.trimDue(from, r)
	if at == 0 && slices.ContainsFunc(r.Consumers, func(c consumer) bool { return c.Sent < last }) {
		return math.MaxInt64 // so the object does not end unused while this build lacks the consumer
	}
	return at
}

// Upkeep does one step. turn makes each table the first one in turn, since a step may not reach all.
func (tx *Tx) Upkeep(turn uint64) {
	l, all := tx.leader, tx.schema.Tables
	for _, name := range tx.schema.Dropped {
		if tx.schema.mayDrop(name, tx.rows, l.Members) {
			tx.dropTable(name)
		}
	}
	for i := range uint64(len(all)) {
		t := all[(turn+i)%uint64(len(all))]
		r, err := t.record(tx.rows)
		if err != nil || r.KeyShape == "" {
			continue
		}
		if l.NamesStreams {
			tx.keyFormerBatches(t)
		}
		if r = tx.adopt(t, r); tx.stepIsOver() || l.Now < r.FailedAt+shortPause && r.Failure != "" {
			continue
		}
		if at := t.due(tx.rows, r, l.pending); at != 0 && at <= l.Now || t.released(r, l.Members) {
			tx.keepUp(t, r.clone())
		}
	}
}

func (tx *Tx) stepIsOver() bool { return int64(tx.changed())+tx.read.Bytes >= stepBytes/2 }

func (tx *Tx) keepUp(t *Table, r *record) {
	err, at := tx.serveConsumers(t, r), tx.leader.Now
	for i := range r.Indexes {
		if s := &r.Indexes[i]; t.builds(s, tx.leader.Members) && !tx.stepIsOver() {
			if failed := tx.buildWithinLimits(t, r, s); failed != nil {
				err = failed
			} else {
				at = 0 // no pause while another index gets on
			}
		}
	}
	if r.Failure, r.FailedAt = "", 0; err != nil {
		r.Failure, r.FailedAt = fmt.Sprintf("%.1000s", err), at
	} else if own, all := tx.mayTrim(t, r); own && !all {
		r.FailedAt = tx.leader.Now
	}
	tx.save(t.Name, r)
	tx.trim(t, r, stepRows)
}

func (tx *Tx) buildWithinLimits(t *Table, r *record, s *storedIndex) error {
	if err := tx.checkKeys(t, r, func(x *Index) bool { return x.Name == s.Name }); err != nil {
		return err
	}
	was, before, size := *s, tx.leader.Journal.Len(), tx.rows.Total().Bytes
	failed := tx.build(t, s)
	if err := tx.MayHaveGrown(size); err != nil {
		*s = was
		tx.leader.Journal.RollBack(before)
		return fmt.Errorf("index %q: %w", s.Name, err)
	}
	return failed
}
