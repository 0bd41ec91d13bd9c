package catalog

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog/packed"
)

// This file has the two large lists of a snapshot: the named groups and the unused ones. Up to release 6, they have
// whole records and whole names. Later formats have the rows of the table, and leave out the beginning that a name has
// in common with the one before.
//
// Equal states must have equal bytes, whatever their history. So a snapshot numbers its specs and nodes anew, in the
// order in which they first appear, and has each of them at that place.

// maxRowBytes is more than the value of any row.
const maxRowBytes = 1 << 20

func (img *image) hasRows() bool { return img.version > versionWithoutSubscribers }

var (
	errOutOfOrder   = errors.New("records are out of order or repeat")
	errWrongList    = errors.New("a group is listed with its name and does not have it, or the reverse")
	errMalformedRow = errors.New("the row of a group is malformed")
)

func errWrongID(id ident.GroupID) error {
	return fmt.Errorf("group identifier %s repeats or was never given", id)
}

// commonValue is a common that can be compared by its content.
type commonValue struct {
	Spec
	recovered string
}

func (v *commonValue) fields(c *coder, inRows bool) {
	v.Spec.fields(c)
	if inRows {
		c.string(&v.Home, MaxName)
		c.string(&v.recovered, MaxReason)
	}
}

// A listWriter writes one of the two lists.
type listWriter struct {
	*coder
	inRows     bool
	name, last []byte
	byContent  map[commonValue]int
	byAddress  map[common]int // saves comparing configurations
}

func (img *image) newListWriter(c *coder, length int) *listWriter {
	c.count(&length, maxListed)
	return &listWriter{coder: c, inRows: img.hasRows(), byContent: make(map[commonValue]int)}
}

// begin writes what a row shares with others, and then w.name.
func (w *listWriter) begin(shared common) {
	number, known := w.byAddress[shared]
	if known {
		w.int(&number)
	} else {
		w.writeCommon(shared)
	}
	if !w.inRows {
		w.string(new(string(w.name)), MaxName)
		return
	}
	same := packed.CommonPrefix(w.name, w.last)
	w.int(&same)
	w.bytes(new(w.name[same:]), MaxName)
	w.name, w.last = w.last, w.name
}

func (w *listWriter) writeCommon(shared common) {
	value := commonValue{*shared.spec, shared.recovered}
	number, known := w.byContent[value]
	if !known {
		number = len(w.byContent)
		w.byContent[value] = number
	}
	remember(&w.byAddress, maxSpecs, shared, number)
	w.int(&number)
	if !known {
		value.fields(w.coder, w.inRows)
	}
}

func (img *image) writeUnused(c *coder) {
	w := img.newListWriter(c, img.unusedList.Len())
	for row := range img.unusedList.After("") {
		if c.err != nil {
			return
		}
		w.name = row.AppendName(w.name[:0])
		w.begin(row.Shared)
	}
}

func (img *image) writeGroups(c *coder) {
	w := img.newListWriter(c, img.groups.rows.Len())
	if !w.inRows {
		for g := range img.groups.after("") {
			if c.err != nil {
				return
			}
			g.fields(c)
		}
		return
	}
	numbers, given := make([]uint64, len(img.groups.nodes)), uint64(0) // from 1, by the numbers of the table
	var fresh []ident.NodeID
	var nodes, value []byte
	for row := range img.groups.rows.After("") {
		if c.err != nil {
			return
		}
		fresh, nodes = fresh[:0], nodes[:0]
		r := binfmt.Reader{Rest: row.Value}
		for inTable := (binfmt.Reader{Rest: r.Next()}); len(inTable.Rest) > 0; {
			n := inTable.Uvarint()
			if numbers[n] == 0 {
				given++
				numbers[n], fresh = given, append(fresh, img.groups.nodes[n])
			}
			nodes = binary.AppendUvarint(nodes, numbers[n]-1)
		}
		value = append(binfmt.AppendBytes(value[:0], nodes), r.Rest...)
		w.name = row.AppendName(w.name[:0])
		w.begin(row.Shared)
		id(c, &row.ID)
		list(c, &fresh, maxRowBytes, id[ident.NodeID])
		c.bytes(&value, maxRowBytes)
	}
}

// A listReader reads what a listWriter has written.
type listReader struct {
	*coder
	img     *image
	left    int
	name    string
	commons []common
	buffer  []byte
	spelled []byte // memory for the next name
}

func (img *image) newListReader(c *coder) *listReader {
	r := &listReader{coder: c, img: img}
	c.count(&r.left, maxListed)
	return r
}

func (r *listReader) more() bool {
	r.left--
	return r.left >= 0 && r.err == nil
}

// require keeps the first error, and reports whether there is none.
func (r *listReader) require(holds bool, otherwise error) bool {
	if r.err == nil && !holds {
		r.err = otherwise
	}
	return r.err == nil
}

func (r *listReader) setName(name string) {
	r.require(name > r.name, errOutOfOrder)
	r.name = name
}

// begin reads what listWriter.begin has written.
func (r *listReader) begin() (shared common) {
	var number, same int
	r.int(&number)
	if number == len(r.commons) {
		value := new(commonValue)
		value.fields(r.coder, r.img.hasRows())
		r.commons = append(r.commons, common{r.img.shared.spec(&value.Spec), value.recovered})
	}
	if r.img.hasRows() {
		r.int(&same)
	}
	if !r.require(number >= 0 && number < len(r.commons) && same >= 0 && same <= len(r.name), errMalformedRow) {
		return shared
	}
	r.buffer = r.read(r.buffer, MaxName-same)
	r.spelled = append(append(r.spelled[:0], r.name[:same]...), r.buffer...)
	r.setName(string(r.spelled))
	return r.commons[number]
}

func (img *image) readUnused(c *coder) {
	img.unused = newRowTable()
	img.unused.Fill(func(yield func(string, rowContent) bool) {
		for r := img.newListReader(c); r.more(); {
			shared := r.begin()
			if r.err != nil || !yield(r.name, rowContent{Shared: common{spec: shared.spec}}) {
				return
			}
		}
	})
}

func (img *image) readGroups(c *coder) {
	t, read := newGroupTable(), (*listReader).record
	if img.hasRows() {
		read = (*listReader).row
	}
	img.table = t
	t.rows.Fill(func(yield func(string, rowContent) bool) {
		var g Group
		for r := img.newListReader(c); r.more(); {
			row := read(r, &g)
			switch {
			case r.err != nil:
			case !g.Phase.named():
				r.err = errWrongList
			case g.ID <= ident.Catalog || uint64(g.ID) >= img.nextGroup || t.rows.HasID(g.ID):
				r.err = errWrongID(g.ID)
			case !yield(g.Name, row):
				return
			}
		}
	})
}

// record reads a group in the format of release 6.
func (r *listReader) record(g *Group) rowContent {
	g.fields(r.coder)
	r.setName(g.Name)
	r.img.shared.share(g)
	return r.img.table.write(g)
}

func (r *listReader) row(g *Group) rowContent {
	t, row := r.img.table, rowContent{Shared: r.begin()}
	var fresh []ident.NodeID
	id(r.coder, &row.ID)
	list(r.coder, &fresh, maxRowBytes, id[ident.NodeID])
	for _, node := range fresh {
		next := uint64(len(t.nodes))
		r.require(t.number(node) == next, errMalformedRow)
	}
	if r.err == nil {
		r.buffer = r.read(r.buffer, maxRowBytes)
		row.Value = r.buffer
		r.require(t.read(g, r.name, row), errMalformedRow)
	}
	return row
}
