// Package tenure stores which idle groups a process has led when it stopped, so that the next process of its node can
// keep leading them without elections.
//
// The list is cut into values of the store. Each has these varints: the format, the process, the round, and then for
// each group in ascending order the distance from the previous GroupID, the term and the index.
package tenure

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

const (
	format = 1
	// groupsInValue keeps a value below store.MaxValueBytes, also if all numbers need ten bytes.
	groupsInValue = 32 << 10
)

// A List has the leaderships of one process.
type List struct {
	Boot  uint64 // identifies the process
	Round uint64 // no group has used a higher one, see consensus.Rested
	Led   []Leadership
}

// A Leadership is that of a sleeping leader whose followers all have its whole log.
type Leadership struct {
	Group       ident.GroupID
	Term, Index uint64 // of its last entry, which is committed
}

func keyOf(part int) string { return fmt.Sprint("led/", part) }

// Save sorts the list and stores it. After an error, Load may find a part of it.
func (l *List) Save(s store.Store) error {
	slices.SortFunc(l.Led, func(a, b Leadership) int { return cmp.Compare(a.Group, b.Group) })
	part := 0
	for some := range slices.Chunk(l.Led, groupsInValue) {
		b, previous := binfmt.AppendNumbers(nil, format, l.Boot, l.Round), ident.GroupID(0)
		for _, led := range some {
			b, previous = binfmt.AppendNumbers(b, uint64(led.Group-previous), led.Term, led.Index), led.Group
		}
		if err := s.Put(keyOf(part), b); err != nil {
			return err
		}
		part++
	}
	return nil
}

// Load returns the list that was saved last, as far as it can be read. A group that it lacks only needs an election.
func Load(s store.Store) (l List) {
	for part := 0; ; part++ {
		b, err := s.Get(keyOf(part))
		if err != nil || !l.add(b) {
			return l
		}
	}
}

// add returns false, and adds nothing, if a value is malformed or is left over from a longer list.
func (l *List) add(value []byte) bool {
	r := binfmt.Reader{Rest: value}
	version, boot, round := r.Uvarint(), r.Uvarint(), r.Uvarint()
	if version != format || l.Boot != 0 && boot != l.Boot {
		return false
	}
	all := l.Led
	for group := ident.GroupID(0); len(r.Rest) > 0 && !r.Failed; {
		group += ident.GroupID(r.Uvarint())
		all = append(all, Leadership{Group: group, Term: r.Uvarint(), Index: r.Uvarint()})
	}
	if r.Failed || boot == 0 {
		return false
	}
	*l = List{Boot: boot, Round: round, Led: all}
	return true
}
