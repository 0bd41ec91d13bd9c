package past

import (
	"fmt"
	"hash/crc32"
	"maps"
	"strings"
	"time"
)

// History stores a value of more than 64 bytes as a delta from the next one, and a segment has the changes of at most a quarter of the window.
const wide, segmentShare = 64, 4

// textOf returns a text of about some width. Those of one key differ only in a few places, which depend on the change.
func textOf(key, id, width int) string {
	var b strings.Builder
	for word := 0; b.Len() < width; word++ {
		if fmt.Fprintf(&b, "word %d of %d; ", word, key); (word+id)%7 == 0 {
			fmt.Fprintf(&b, "%d!", id)
		}
	}
	return b.String()
}

func (r row) textSum() uint32 { return crc32.ChecksumIEEE([]byte(r.Text)) }

func (r row) String() string {
	return fmt.Sprintf("{%d %d %d %d %d:%x}", r.Key, r.Code, r.Tag, r.Value, len(r.Text), r.textSum())
}

// anyRow returns one that is tiny, about as large as history stores whole, or wide.
func (r *runner) anyRow(key, code, id int) row {
	width := pick(r.Rand, 0, 25, 120, 120, 300)
	if r.settings.MaxBytes == 0 && r.chance(1) {
		width = 5000
	}
	return row{key, code, r.IntN(3), id, textOf(key, id, width)}
}

func updatesWideRow(before, after map[int]row) bool {
	for key, old := range before {
		if next := after[key]; len(old.Text) > wide && len(next.Text) > wide && next != old {
			return true
		}
	}
	return false
}

// age makes changes that begin a new segment, unless the window is long, and reads across the segments.
func (r *runner) age() {
	r.Wait(min(r.settings.Keep/segmentShare, 30*time.Second) + 100*time.Millisecond)
	r.catchUp()
	r.write()
	r.Operate(r.reads(r.oldTime())...)
}

// churn gives a row more versions in one segment than a scan reads in one go.
func (r *runner) churn(o *object) {
	key := r.IntN(6)
	for range 18 {
		p := r.newOp(o, change{})
		p.Put = []row{{key, key, r.IntN(3), p.ID, textOf(key, p.ID, 120)}}
		r.call(r.newCall(p))
	}
	r.times = r.times[:max(1, len(r.times)-r.IntN(30))] // so that the others are not outnumbered
	r.catchUp()
	r.Operate(r.reads(r.anyTime())...)
}

// countSegments counts a use of the past that has needed several segments of one of the objects, and what else it has crossed.
func (r *runner) countSegments(what string, at int64, of ...*object) {
	all := make(map[string]bool)
	for _, o := range of {
		if segments, crossed := r.crossed(o, at); segments > 1 {
			maps.Copy(all, crossed)
			all[""], all[", three or more"] = true, all[", three or more"] || segments > 2
		}
	}
	for detail, did := range all {
		if did {
			r.Counts[what+" across segments"+detail]++
		}
	}
}

// crossed returns the least number of segments that the changes after a time are in. It does not see those that the size limit has begun.
func (r *runner) crossed(o *object, at int64) (segments int, what map[string]bool) {
	what = map[string]bool{" and a migration": r.migrated > at}
	var opened int64
	for i, v := range o.versions[1:] {
		if before := o.versions[i]; v.timed.from <= at || v.Trail == before.Trail && v.shown.Rows == before.shown.Rows {
			what[" after a restore"] = what[" after a restore"] || v.cause == aRestore
			continue
		}
		if time.Duration(v.timed.from-opened) >= r.settings.Keep/segmentShare {
			segments, opened = segments+1, v.timed.to
		}
		for detail, is := range map[string]bool{" and a delta": v.delta, " and an end": v.life == ended, " and an import": v.cause == anImport} {
			what[detail] = what[detail] || is
		}
	}
	maps.DeleteFunc(what, func(_ string, did bool) bool { return !did })
	return segments, what
}
