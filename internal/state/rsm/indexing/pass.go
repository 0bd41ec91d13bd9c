package indexing

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/tables"
)

// One step of a pass reads about so much.
const maxStepEntries, stepBytes = 4000, 2 << 20

func (v *view) stepEntries() int { return cmp.Or(v.IndexLimits.StepEntries, maxStepEntries) }

// beginPass has all rows of an index scanned. With builds, the object also makes its own entries anew.
func (s *Stage) beginPass(x globalindex.Kept, builds bool) {
	if builds {
		s.drop(entrySpace(x.Name))
	}
	if s.view().empty(x.Shape) || !builds && x.Layout == 0 {
		s.setPass(x.Name, nil)
		return
	}
	s.setPass(x.Name, &pass{Began: s.Draft.State.Index + 1, Time: s.Draft.Now, Builds: builds})
}

// startOver is for a change whose keys this build cannot compute. The state may not have the change yet, so it does not ask whether there are rows.
func (s *Stage) startOver(x *globalindex.Kept) {
	if x.Unique {
		s.drop(entrySpace(x.Name))
	}
	next := pass{Began: s.Draft.State.Index + 1, Time: s.Draft.Now, Builds: x.Unique}
	if p, encoded := s.view().pass(x.Name); encoded != nil {
		next.Time = p.Time
	}
	s.setPass(x.Name, &next)
	s.startEffect()
}

// setPass stores a pass, or ends it for nil.
func (s *Stage) setPass(index string, p *pass) {
	var value []byte
	if p != nil {
		value = passFormat.Append(nil, *p)
	}
	if j := s.Draft.Journal(); !bytes.Equal(j.Get(passSpace, []byte(index)), value) {
		j.Set(passSpace, []byte(index), value)
	}
}

// advance notes that the entries of some rows were sent, unless the pass has changed since they were read.
func (s *Stage) advance(to *globalindex.Pass) bool {
	p, encoded := s.view().pass(to.Index)
	if encoded == nil || !bytes.Equal(encoded, to.From) {
		return false
	}
	if p.From = to.To; len(to.To) == 0 {
		s.setPass(to.Index, nil)
	} else {
		s.setPass(to.Index, &p)
	}
	return true
}

var errNothingToBuild = errors.New("the object has all its own entries")

// build makes the object's own entries for some more rows, in the first unique index that lacks any and can go on. If only is not empty, it looks at
// no other index.
func (s *Stage) build(only string) error {
	failure := errNothingToBuild
	for i := 0; s.policy != nil && i < len(s.policy.Indexes); i++ {
		x := &s.policy.Indexes[i]
		if p, _ := s.view().pass(x.Name); p.Builds && (only == "" || x.Name == only) {
			if failure = s.buildStep(x, p); failure == nil {
				return nil
			}
		}
	}
	return failure
}

func (s *Stage) buildStep(x *globalindex.Kept, p pass) error {
	d := s.Draft
	if d.Leader.DiskFull || d.Leader.Members.ShortOfSpace() {
		return fmt.Errorf("global index %q: %w", x.Name, tables.ErrNoSpace)
	}
	d.State.AnnounceUpkeep(d.State.Build)
	places, next, err := s.view().placesFrom(x.Shape, p.From)
	if err != nil {
		return err
	}
	for _, place := range places {
		d.Journal().Set(entrySpace(x.Name), slices.Concat(place.Key, place.Row), entryValue(place.Key))
	}
	if p.From, p.Builds = next, next != nil; next == nil && x.Layout == 0 {
		s.setPass(x.Name, nil)
	} else {
		s.setPass(x.Name, &p)
	}
	return nil
}

// placesFrom computes the entries of the rows from a key on, for one step. next is nil if no row follows.
func (v *view) placesFrom(x globalindex.Shape, from []byte) (places []globalindex.Place, next []byte, err error) {
	d, read, count := v.declared(x), 0, 0
	for key, row := range v.scan(x, from) {
		if d == nil {
			return nil, nil, x.ErrNoKeys()
		}
		if max(count, len(places)) >= v.stepEntries() || read >= stepBytes {
			return places, key, nil
		}
		keys, err := d.KeysOf(row)
		if err == nil {
			err = checkKeys(x, v.Name, key, keys)
		}
		if err != nil {
			return nil, nil, err
		}
		for _, k := range keys {
			places, read = append(places, globalindex.Place{Key: k, Object: v.Name, Row: key}), read+len(k)+len(key)
		}
		read, count = read+len(row), count+1
	}
	return places, nil, nil
}
