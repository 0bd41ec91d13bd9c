package history

import (
	"bytes"
	"iter"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// A Written is a key that has versions.
type Written struct {
	Key     []byte
	Changed bool   // from the position on
	Old     []byte // what it had before that, if it has Changed
}

// longRun is how many versions of a key a scan reads in a segment before it searches for the next key.
const longRun = 16

// A run is what a scan has found for one key.
type run struct {
	key      []byte
	versions [][]byte // from the position on, the oldest first
	long     bool     // some are left out
	present  []byte
}

// Written yields the keys of a range that have versions, in its order. It also yields those with only earlier ones, so that each step takes little time.
func (p *Past) Written(space string, r rows.Range) iter.Seq[Written] {
	return func(yield func(Written) bool) {
		for found := range p.overlay(func(func(run) bool) {}, space, r) {
			w, versions := Written{Key: found.key}, p.versionsOf(space, found)
			for range versions {
				w.Changed = true
				break
			}
			if w.Changed {
				w.Old = p.resolve(versions, func() []byte { return p.Reader.Get(space, w.Key) })
			}
			if !yield(w) {
				return
			}
		}
	}
}

// Scan implements rows.Source.
func (p *Past) Scan(space string, r rows.Range) iter.Seq2[[]byte, []byte] {
	present := func(yield func(run) bool) {
		for key, value := range p.Reader.Scan(space, r) {
			if !yield(run{key: key, present: value}) {
				return
			}
		}
	}
	return func(yield func(key, value []byte) bool) {
		p.check(space)
		for found := range p.overlay(present, space, r) {
			value := found.present
			if found.versions != nil || found.long {
				value = p.resolve(p.versionsOf(space, found), func() []byte { return found.present })
			}
			if value == nil && p.Skip != nil {
				if err := p.Skip(); err != nil {
					p.fail(err)
					return
				}
			} else if value != nil && !yield(found.key, value) {
				return
			}
		}
	}
}

func (p *Past) versionsOf(space string, found run) iter.Seq[[]byte] {
	if found.long {
		return p.stored(space, found.key)
	}
	return slices.Values(found.versions)
}

// overlay adds the versions of all segments to the runs of the present.
func (p *Past) overlay(runs iter.Seq[run], space string, r rows.Range) iter.Seq[run] {
	for _, s := range slices.Backward(p.segments) {
		if s.has(space) {
			runs = merge(p.runsIn(s.slot, space, r), runs, r.Reverse)
		}
	}
	return runs
}

// merge yields the keys of two sequences in order, and joins the runs of a key that both have.
func merge(older, newer iter.Seq[run], reverse bool) iter.Seq[run] {
	return func(yield func(run) bool) {
		next, stop := iter.Pull(older)
		defer stop()
		o, more := next()
		for n := range newer {
			for ; more && !bytes.Equal(o.key, n.key) && bytes.Compare(o.key, n.key) > 0 == reverse; o, more = next() {
				if !yield(o) {
					return
				}
			}
			same := more && bytes.Equal(o.key, n.key)
			if same {
				n.versions, n.long = append(o.versions, n.versions...), o.long || n.long
			}
			if !yield(n) {
				return
			}
			if same {
				o, more = next()
			}
		}
		for more && yield(o) {
			o, more = next()
		}
	}
}

// runsIn yields the keys of a range that have versions in a segment.
func (p *Past) runsIn(s slot, space string, r rows.Range) iter.Seq[run] {
	prefix := slices.Clip(spacePrefix(space, 0))
	rest := rows.Range{Reverse: r.Reverse}.Prefix(prefix).From(appendEscaped(prefix, r.Low))
	if r.High != nil {
		rest = rest.Before(appendEscaped(prefix, r.High))
	}
	from := p.from.appendTo(nil)
	return func(yield func(run) bool) {
		for rest := rest; !rest.Empty(); {
			var shared []byte // the key of a version without its position
			var found run
			length := 0
			for key, value := range p.Reader.Scan(s.versions, rest) {
				if own := key[:len(key)-positionBytes]; !bytes.Equal(own, shared) {
					if shared != nil && !yield(found) {
						return
					}
					shared, length = own, 0
					found = run{key: bytes.ReplaceAll(own[len(prefix):len(own)-len(endOfPart)], []byte{0, 0xff}, []byte{0})}
				}
				if length++; length == longRun {
					found.long = true
					break
				}
				if bytes.Compare(key[len(shared):], from) < 0 {
					continue
				} else if r.Reverse {
					found.versions = slices.Insert(found.versions, 0, value)
				} else {
					found.versions = append(found.versions, value)
				}
			}
			if shared == nil || !yield(found) || !found.long {
				return
			}
			if r.Reverse {
				rest = rest.Before(shared)
			} else {
				rest = rest.After(shared)
			}
		}
	}
}
