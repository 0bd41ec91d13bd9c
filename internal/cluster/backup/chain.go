package backup

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Chain reads a backup and those that it is based on as if they were one. They follow each other in one stream, the newest first.
type Chain struct {
	// Head is the beginning of the newest backup.
	Head Head
	// TempDir is where the changed chunks and rows of large states wait for their base. Default: os.TempDir.
	TempDir string
	// Older counts the files after the newest one that have been needed so far.
	Older int

	from    *bufio.Reader
	present *Reader
	end     error                   // io.EOF, or io.ErrUnexpectedEOF after damage
	list    mergedList              // of the files whose end was read
	merged  *Reader                 // the last of these files
	wanted  map[ident.GroupID]Entry // the listed groups whose states are in earlier backups
	ended   bool                    // no other file is read
	selects func(*Group) bool       // if set, no other states are read
	spool   spool
	rows    map[ident.GroupID]rowPatches
	state   io.Reader // of the present group
}

// NewChain reads the beginning of the newest backup. The error is ErrFuzzy if that cannot be restored by itself.
func NewChain(from io.Reader) (*Chain, error) {
	c := &Chain{from: bufio.NewReaderSize(from, 64<<10), end: io.EOF}
	c.wanted, c.rows = make(map[ident.GroupID]Entry), make(map[ident.GroupID]rowPatches)
	var err error
	if c.present, err = c.newReader(); err != nil {
		return nil, err
	}
	if c.present.Head.Fuzzy {
		return nil, fmt.Errorf("backup %s: %w", c.present.Head.ID, ErrFuzzy)
	}
	c.Head, c.state = c.present.Head, c.present
	return c, nil
}

func (c *Chain) newReader() (*Reader, error) {
	r, err := NewReader(c.from)
	if err == nil && isEnvelope(r.format) {
		return nil, fmt.Errorf("backup %s: %w", r.Head.ID, ErrEncrypted)
	}
	return r, err
}

// Next goes to the next group of the newest backup, wherever its state is. It returns errors like Reader.Next. The error is
// ErrNoBase if a backup is missing, or another one is in its place.
func (c *Chain) Next() (*Group, error) {
	for !c.ended {
		g, err := c.present.Next()
		if err == nil {
			g, err = c.take(g)
		} else {
			err = c.endFile(err)
		}
		if g != nil || err != nil {
			return g, err
		}
	}
	return nil, c.end
}

// take decides what becomes of a state in the present file. It returns the group if Read now gives its state.
func (c *Chain) take(g *Group) (*Group, error) {
	c.state = c.present
	if c.present.rowPatch { // each kind of patch waits for the whole state, and is applied to it below
		return nil, c.keepRows(g)
	} else if c.present.patch {
		return nil, c.keepPatch(g)
	}
	if c.list.decides(g.ID) {
		now, wanted := c.wanted[g.ID]
		if now.chunked() {
			c.state = c.assemble(now)
		} else if !wanted || !now.restsOn(g.Index) {
			return nil, nil
		}
		g, c.state = &now.Group, c.withRows(g)
	}
	return g, nil
}

func (c *Chain) selected(g *Group) bool { return c.selects == nil || c.selects(g) }

// endFile handles an error of the present file. If that is its end, it goes on to the next file that is needed.
func (c *Chain) endFile(err error) error {
	entries, listed := c.present.Entries()
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF) && c.present.finished:
		c.end, c.ended = err, !listed
	case !errors.Is(err, io.EOF):
		return err
	}
	if c.ended {
		return nil
	}
	if c.merged != c.present {
		c.merge(entries)
	}
	if c.ended = c.list.complete && len(c.wanted) == 0; c.ended {
		return nil
	}
	return c.nextFile()
}

// merge takes the list of the present file, and finds out which states are still wanted.
func (c *Chain) merge(entries []Entry) {
	if c.merged == nil {
		c.Head.Verdict = c.present.Head.Verdict
	}
	c.merged = c.present
	for _, e := range entries {
		switch now, wanted := c.wanted[e.ID]; {
		case e.Place == RowsPatched:
			c.wantBeneath(e)
		case !c.list.decides(e.ID) && (e.Place == InBase || e.Place == Patched):
			c.wanted[e.ID] = e
		case !wanted:
		case e.Place == Here && (now.chunked() || now.restsOn(e.Index)):
			delete(c.wanted, e.ID)
		case e.chunked() && !now.chunked() && now.restsOn(e.Index): // release 3 wrote the newer backup, or it is a link
			e.Group = now.Group
			c.wanted[e.ID] = e
		}
	}
	c.list.add(entries, c.present.Head.ListsAll())
}

// ErrNoBase is returned if the backup that another one is based on is missing.
var ErrNoBase = errortable.ErrNoBaseBackup

func (c *Chain) nextFile() error {
	from := c.present.Head
	if from.Base == nil {
		c.ended = true // so that a caller who goes on after damage reaches the end
		return fmt.Errorf("backup %s is based on no other, and has not all groups: %w", from.ID, ErrDamaged)
	}
	c.Older++
	next, err := c.newReader()
	c.ended = err != nil // a stream that is decrypted or joined would repeat its error forever
	lacking := "some"
	if c.list.complete {
		lacking = strconv.Itoa(len(c.wanted))
	}
	switch {
	case errors.Is(err, ErrNotBackup):
		return fmt.Errorf("%s groups had not changed since backup %s of %s: %w",
			lacking, from.Base.ID, from.Base.Created.Format(TimeFormat), ErrNoBase)
	case err != nil:
		return err
	case next.Head.ID != from.Base.ID:
		return fmt.Errorf("%s groups had not changed since backup %s of %s, and backup %s was given: %w",
			lacking, from.Base.ID, from.Base.Created.Format(TimeFormat), next.Head.ID, ErrNoBase)
	}
	c.present = next
	return nil
}

// TimeFormat is how errors and events show the time of a backup.
const TimeFormat = "2006-01-02 15:04:05 MST"

// Read reads the state of the present group, like Reader.Read.
func (c *Chain) Read(p []byte) (int, error) { return c.state.Read(p) }

// Entries returns the list of all groups of the newest backup, also those that a sparse one leaves out, and whether it
// is complete. It is after Next has returned io.EOF.
func (c *Chain) Entries() (all []Entry, complete bool) { return c.list.all(), c.list.complete }
