package backup

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// A Parent is what an increment must know of the backup that it is based on. It never changes, so it can have several
// children, also after a failed one.
type Parent struct {
	Head Head
	// Entries has at least the unsettled and the missing groups. Any other entry can only make the increment smaller.
	Entries []Entry
}

// ReadParent reads a backup to its end. It needs no key for an encrypted one. If the backup is sparse and its ancestors
// follow it, the newest first, then the result has their groups too. Head.ListsAll says whether it has all groups.
func ReadParent(from io.Reader) (*Parent, error) {
	in := bufio.NewReaderSize(from, 64<<10)
	head, entries, err := ReadBase(in)
	if err != nil {
		return nil, err
	}
	var list mergedList
	list.add(entries, head.ListsAll())
	for base := head.Base; !list.complete && base != nil; {
		older, entries, err := ReadBase(in)
		if errors.Is(err, ErrNotBackup) || (err == nil && older.ID != base.ID) {
			break
		} else if err != nil {
			return nil, fmt.Errorf("backup %s: %w", base.ID, err)
		}
		list.add(entries, older.ListsAll())
		base = older.Base
	}
	head.Verdict.ListsAll = head.Sparse && list.complete
	return &Parent{Head: head, Entries: list.all()}, nil
}

// Describe says what a child has. If the parent has all groups, the result is exact also where Count has had to guess.
func (p *Parent) Describe(child Head, entries []Entry) view.Backup {
	if child.ListsAll() || !p.Head.ListsAll() {
		return Describe(child, entries)
	}
	var list mergedList
	list.add(entries, false)
	list.add(p.Entries, true)
	child.Verdict.ListsAll = true
	return Describe(child, list.entries)
}

// Excerpt returns what an increment needs while the changes are known: the groups that it must read, and the large
// states. A backup without marks has no excerpt, and is returned itself.
func (p *Parent) Excerpt() *Parent {
	if p.Head.Verdict.Marks == nil {
		return p
	}
	short := &Parent{Head: p.Head}
	short.Head.Program, short.Head.Sparse, short.Head.Verdict.ListsAll = nil, true, false
	for _, e := range p.Entries {
		if e.mustBeRead() || e.patchable() {
			short.Entries = append(short.Entries, e)
		}
	}
	return short
}

func (e *Entry) mustBeRead() bool { return e.Place == Missing || (e.Unsettled && e.hasState()) }

// Unsettled returns the groups that an increment must read, even if no journal names them.
func (p *Parent) Unsettled() (groups []ident.GroupID) {
	for i := range p.Entries {
		if e := &p.Entries[i]; e.mustBeRead() {
			groups = append(groups, e.ID)
		}
	}
	return groups
}

// ErrNeedsList is returned instead of a backup that is based on what WriteExcerpt has written, if it would be larger
// than with the whole list. Clients recognize it by its text.
var ErrNeedsList = errors.New("the changes since the earlier backup are not known, so its whole list is needed")

// WriteExcerpt is like WriteList for the parent's Excerpt. The parent must have marks.
func (p *Parent) WriteExcerpt(to io.Writer) error {
	short := p.Excerpt()
	short.Head.Excerpt, short.Head.Fuzzy = true, false
	return WriteList(to, short.Head, short.Entries)
}

// Count returns the totals of a sparse child that has asked for some groups and written a list. used and unused count
// the groups of the fleet at its cut.
//
// Bytes is exact if the parent has all changed groups. Otherwise a group counts as having had its present size, and
// a removed one as having had none.
func (p *Parent) Count(asked []Group, list []Entry, used, unused int) Totals {
	t := Totals{Groups: used + unused - len(asked), Unchanged: used - len(asked)}
	if before := p.Head.Verdict.Totals; before != nil {
		t.Bytes = before.Bytes
	}
	known := make(map[ident.GroupID]int64, len(p.Entries))
	for _, e := range p.Entries {
		known[e.ID] = e.Bytes
	}
	inBase := make(map[ident.GroupID]bool)
	for i := range list {
		e := &list[i]
		if e.Place == Unused || e.Place == Hidden {
			continue
		}
		before, had := known[e.ID]
		if !had && !p.Head.ListsAll() && e.ID < p.Head.NextGroup {
			before = e.Bytes
		}
		t.Bytes += e.Bytes - before
		if e.Place == InBase {
			inBase[e.ID] = true
		} else if e.hasState() {
			t.Groups++
		}
	}
	for i := range asked {
		if inBase[asked[i].ID] {
			t.Unchanged++
			t.Groups++
		}
	}
	return t
}

// Child returns the parent of the next link. list and unlisted are the results of Writer.Close and Job.Run.
func Child(head Head, list, unlisted []Entry) *Parent {
	return (&Parent{Head: head, Entries: append(slices.Clip(list), unlisted...)}).Excerpt()
}

// FindProgram reads a backup and its ancestors, the newest first, until one has the program of the newest. It returns
// nil if there is none.
func FindProgram(from io.Reader) (*Program, error) {
	in := bufio.NewReaderSize(from, 64<<10)
	for {
		r, err := NewReader(in)
		if errors.Is(err, ErrNotBackup) { // a Chain says which file is missing
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		if r.Head.Program != nil || r.Head.ProgramSum == "" || !r.Head.Sparse {
			return r.Head.Program, nil
		}
		for !r.finished {
			if _, err := r.Next(); err != nil && !r.finished && !errors.Is(err, ErrDamaged) {
				return nil, err
			}
		}
	}
}
