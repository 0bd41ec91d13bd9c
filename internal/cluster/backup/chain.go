package backup

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Chain reads a backup and those that it is based on as if they were one. They follow each other in one stream, the newest first.
type Chain struct {
	// Head is the beginning of the newest backup.
	Head Head
	// TempDir is where the changed chunks of large states wait for their base. Default: os.TempDir.
	TempDir string

	from    *bufio.Reader
	present *Reader
	end     error                   // io.EOF, or io.ErrUnexpectedEOF after damage
	newest  []Entry                 // set at the end of the newest backup
	wanted  map[ident.GroupID]Entry // whose states are in earlier backups
	selects func(*Group) bool       // if set, no other states are read
	spool   spool
	state   io.Reader // of the present group
}

// NewChain reads the beginning of the newest backup.
func NewChain(from io.Reader) (*Chain, error) {
	c := &Chain{from: bufio.NewReaderSize(from, 64<<10), end: io.EOF}
	var err error
	if c.present, err = c.newReader(); err != nil {
		return nil, err
	}
	c.Head, c.state = c.present.Head, c.present
	return c, nil
}

func (c *Chain) newReader() (*Reader, error) {
	r, err := NewReader(c.from)
	if err == nil && r.format == formatEncrypted {
		return nil, fmt.Errorf("backup %s: %w", r.Head.ID, ErrEncrypted)
	}
	return r, err
}

// Next goes to the next group of the newest backup, wherever its state is. It returns errors like Reader.Next. The error is
// ErrNoBase if a backup is missing, or another one is in its place.
func (c *Chain) Next() (*Group, error) {
	for {
		g, err := c.present.Next()
		if c.state = c.present; err == nil && c.present.patch {
			if err := c.keepPatch(g); err != nil {
				return nil, err
			}
			continue
		}
		if err == nil && c.wanted != nil {
			now, wanted := c.wanted[g.ID]
			if now.chunked() {
				c.state = c.assemble(now)
			} else if !wanted || now.Index != g.Index {
				continue
			}
			g = &now.Group
		}
		entries, listed := c.present.Entries()
		switch {
		case errors.Is(err, io.ErrUnexpectedEOF) && listed:
			c.end = err
		case !errors.Is(err, io.EOF):
			return g, err
		}
		if c.wanted == nil {
			c.Head.Verdict = c.present.Head.Verdict
			c.newest, c.wanted = entries, make(map[ident.GroupID]Entry)
			for _, e := range entries {
				if e.Place == InBase || e.Place == Patched {
					c.wanted[e.ID] = e
				}
			}
		}
		for _, e := range entries {
			switch now, wanted := c.wanted[e.ID]; {
			case !wanted:
			case e.Place == Here && (now.chunked() || now.Index == e.Index):
				delete(c.wanted, e.ID)
			case e.chunked() && !now.chunked() && now.Index == e.Index: // release 3 wrote the newer backup
				e.Group = now.Group
				c.wanted[e.ID] = e
			}
		}
		if len(c.wanted) == 0 {
			return nil, c.end
		}
		if err := c.nextFile(); err != nil {
			return nil, err
		}
	}
}

// ErrNoBase is returned if the backup that another one is based on is missing.
var ErrNoBase = errortable.ErrNoBaseBackup

func (c *Chain) nextFile() error {
	from := c.present.Head
	if from.Base == nil {
		clear(c.wanted) // so that a caller who goes on after damage reaches the end
		return fmt.Errorf("backup %s is based on no other, and has not all groups: %w", from.ID, ErrDamaged)
	}
	next, err := c.newReader()
	switch {
	case errors.Is(err, ErrNotBackup):
		return fmt.Errorf("%d groups had not changed since backup %s of %s: %w", len(c.wanted), from.Base.ID, from.Base.Created.Format(TimeFormat), ErrNoBase)
	case err != nil:
		return err
	case next.Head.ID != from.Base.ID:
		return fmt.Errorf("%d groups had not changed since backup %s of %s, and backup %s was given: %w", len(c.wanted), from.Base.ID, from.Base.Created.Format(TimeFormat), next.Head.ID, ErrNoBase)
	}
	c.present = next
	return nil
}

// TimeFormat is how errors and events show the time of a backup.
const TimeFormat = "2006-01-02 15:04:05 MST"

// Read reads the state of the present group, like Reader.Read.
func (c *Chain) Read(p []byte) (int, error) { return c.state.Read(p) }

// Entries returns the list of all groups of the newest backup, and whether it is there. It is after Next has returned io.EOF.
func (c *Chain) Entries() (all []Entry, complete bool) { return c.newest, c.wanted != nil }
