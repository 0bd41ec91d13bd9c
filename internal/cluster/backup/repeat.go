package backup

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/bufpool"
)

// A backup that a restart has disturbed must begin again at a new cut, but a stream cannot be taken back. So a node holds back the beginning,
// and starts over by itself as long as nothing has left it. After that only the owner of the file can start over.

// Attempts is how often a node tries a disturbed backup, and how often the owner of the file then asks the node.
const Attempts = 3

// TurnGap is how long no increment must run, so that a backup that waits for its turn is sure to try in that time.
const TurnGap = 2 * time.Second

// ErrDisturbed marks the error of a backup that its node could not repeat, and that will probably succeed the next time.
var ErrDisturbed = errors.New("the backup was disturbed")

// faultOf returns the error for a record of kindFault.
func faultOf(text string) error {
	if rest, disturbed := strings.CutPrefix(text, ErrDisturbed.Error()); disturbed {
		return fmt.Errorf("%w%s", ErrDisturbed, rest)
	}
	return fmt.Errorf("the backup was not finished: %s", text)
}

// Repeat calls write until it has stored a backup that was not disturbed, but at most Attempts times. write passes the finished backup to
// accept before it publishes the file, and discards the file if accept returns an error. A disturbed backup can be restored, so write stores it
// too, and removes it only after it has stored a successor.
//
// stored is the backup that remains, or nil. err is the error of the last attempt, so both can be set.
func Repeat(write func(accept func(view.Backup) error) error) (stored *view.Backup, err error) {
	for range Attempts {
		var made view.Backup
		err = write(func(b view.Backup) error {
			if made = b; stored != nil && len(made.Missing) > len(stored.Missing) {
				return errLacksMore
			}
			return nil
		})
		disturbed := errors.Is(err, ErrDisturbed)
		if err == nil {
			stored, disturbed = &made, made.Disturbed
		}
		if !disturbed {
			break
		}
	}
	return stored, err
}

var errLacksMore = errors.New("the next attempt lacked more groups")

type held struct {
	bufpool.Chain
	may func(bytes int) bool
}

// Hold keeps all that follows the head in memory, until may returns false or the backup ends. Call it before the first group.
func (w *Writer) Hold(may func(bytes int) bool) { w.held = &held{may: may} }

// Rewind forgets all that follows the head. It returns false if that is no longer held.
func (w *Writer) Rewind() bool {
	if w.held == nil {
		return false
	}
	w.held.Release()
	w.written, w.number, w.group, w.entries = int64(len(w.head)), 1, nil, nil
	w.records.Reset()
	w.sum.Reset()
	w.sum.Write(w.head)
	return true
}

func (w *Writer) release() {
	if w.held != nil && w.err == nil {
		w.err = w.held.MoveTo(w.to)
	}
	w.held = nil
}
