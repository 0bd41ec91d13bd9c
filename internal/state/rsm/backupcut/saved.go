package backupcut

import (
	"bytes"
	"io"

	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/state/rsm/rowpatch"
	"github.com/raftfleet/raftfleet/internal/state/rsm/snaphead"
)

// Serves reports whether the cut has the saved state for the backup with a number.
func (c *Cut) Serves(number uint64) bool {
	return c.runs() && c.saved != nil && c.since < number && number <= c.number
}

// WriteSaved writes the saved state as a snapshot. Call it only if the cut Serves a backup.
func (c *Cut) WriteSaved(w io.Writer) error {
	machine := bytes.NewReader(c.saved)
	if c.savesRows() {
		if err := snaphead.SkipToRows(machine); err != nil {
			return err
		}
		if _, err := w.Write(c.saved[:len(c.saved)-machine.Len()]); err != nil {
			return err
		}
		if err := rows.Write(w, nil, c.rows); err != nil {
			return err
		}
	}
	_, err := machine.WriteTo(w)
	return err
}

// Large returns the state that was saved for the backup with a number, or nil unless that has large tables.
func (c *Cut) Large(number uint64) *rowpatch.State {
	if !c.Serves(number) || c.rows == nil || c.rows.Total().Bytes < rowpatch.MinBytes {
		return nil
	}
	machine := bytes.NewReader(c.saved)
	if snaphead.SkipToRows(machine) != nil {
		return nil
	}
	head := len(c.saved) - machine.Len()
	return &rowpatch.State{Head: c.saved[:head], Rows: c.rows, Machine: c.saved[head:]}
}

// In returns the cut of a snapshot, or nil if that has none. It lacks its rows.
func In(snapshot io.Reader) (*Cut, error) {
	section, err := readCutOf(snapshot)
	if err != nil {
		return nil, err
	}
	return ReadCut(section)
}

// readCutOf reads the head of a snapshot, and returns the section of its cut.
func readCutOf(snapshot io.Reader) ([]byte, error) {
	_, sections, err := snaphead.ReadHead(snapshot,
		snaphead.SectionConfig, snaphead.SectionSessions, snaphead.SectionPending, snaphead.SectionLedger)
	return sections[snaphead.SectionCut], err
}

// Strip returns a snapshot without its cut. A backup has no use for the state that was saved for an earlier one.
// If that state has rows, the snapshot stays as it is, since they are mixed with the present ones.
func Strip(snapshot io.Reader) (io.Reader, error) {
	var head bytes.Buffer
	section, err := readCutOf(io.TeeReader(snapshot, &head))
	if err != nil {
		return nil, err
	}
	c, err := ReadCut(section)
	if err != nil {
		return nil, err
	}
	if c != nil && !c.savesRows() {
		return io.MultiReader(bytes.NewReader(snaphead.DropLast(head.Bytes(), section)), snapshot), nil
	}
	return io.MultiReader(&head, snapshot), nil
}
