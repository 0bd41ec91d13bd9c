package rsm

import (
	"bytes"
	"fmt"
	"io"

	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// hasRows reports whether rows follow the head of the state's snapshot.
func (s *State) hasRows() bool {
	return s.rowsFollow || s.Object.Rows().Total().Rows > 0 || s.Cut.KeepsRowsForBackup()
}

// KeepsRowsForBackup reports whether the state has an earlier version of its rows. See Leader.Cut for how that ends.
func (c *Cut) KeepsRowsForBackup() bool { return c != nil && c.rows != nil }

// frozenRows returns the rows as they are now, nil if there are none.
func (o *Object) frozenRows() *rows.Memory {
	if o.Rows().Total().Rows == 0 {
		return nil
	}
	return o.rows.Pinned()
}

// afterRows returns a function that writes the rows as they are now, and then calls write.
func (s *State) afterRows(write func(io.Writer) error) func(io.Writer) error {
	var earlier *rows.Memory
	if s.Cut != nil {
		earlier = s.Cut.rows
	}
	present := s.Object.frozenRows()
	if present == nil {
		present = new(rows.Memory)
	}
	return func(w io.Writer) error {
		if err := rows.Write(w, earlier, present); err != nil {
			return err
		}
		return write(w)
	}
}

// readRows reads what follows the head, if that announces rows. o is nil for a state machine, which can only have those of an earlier life.
func (s *State) readRows(r io.Reader, o *Object, open rows.Opener) error {
	if !s.rowsFollow {
		return nil
	}
	store := new(rows.Memory)
	earlier, err := store.Read(r, open, nil)
	if s.rowsFollow = false; err != nil {
		return fmt.Errorf("snapshot: %w", err)
	}
	if o != nil {
		o.rows = store
	}
	if s.Cut.savesRows() { // else a copy of the group has dropped the cut, and left the rows as they were
		if s.Cut.rows = earlier; earlier == nil {
			s.Cut.GiveUp()
		}
	}
	return nil
}

func (c *Cut) savesRows() bool { return c != nil && len(c.saved) > 0 && c.saved[0] == rowsSnapshot }

// savedWithRows returns the saved snapshot. rest is what follows the head of the present one.
func (c *Cut) savedWithRows(rest io.Reader) (io.Reader, error) {
	machine := bytes.NewReader(c.saved)
	if _, _, err := (&State{sessions: new(Sessions)}).readHead(machine, false); err != nil {
		return nil, err
	}
	return io.MultiReader(bytes.NewReader(c.saved[:len(c.saved)-machine.Len()]), rows.Earlier(rest), machine), nil
}

// inheritedRows returns what must follow the head of a foreign snapshot that has got the cut of another group.
func (s *State) inheritedRows() io.Reader {
	b := new(bytes.Buffer) // takes all writes
	switch {
	case !s.Cut.KeepsRowsForBackup():
	case s.rowsFollow:
		_ = rows.WritePrefix(b, s.Cut.rows)
	default:
		_ = rows.Write(b, s.Cut.rows, new(rows.Memory))
	}
	return b
}
