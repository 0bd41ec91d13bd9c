package main

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/raftfleet/raftfleet/internal/admin/dataimport"
)

// resumeTime is a little less than for how long objects remember the last batches of an import.
const resumeTime = 23 * time.Hour

// importNotes are the file from which an interrupted import continues.
type importNotes struct {
	Tables   string                `json:"tables"` // a hash of their columns, on which the batches depend
	Saved    time.Time             `json:"saved"`
	Progress []dataimport.Progress `json:"progress"` // for each input

	file      string
	continues bool // an earlier run has written the file
}

// openImportNotes refuses to continue an import whose last batch could be applied twice.
func (a *app) openImportNotes(name string, inputs []input, restart bool) (*importNotes, error) {
	fresh, tables := &importNotes{file: a.cacheFile(name)}, sha256.New()
	if fresh.file == "" {
		return nil, usagef("set $HOME or $XDG_CACHE_HOME to a directory that can be written", "an import needs a place to note its progress")
	}
	for _, one := range inputs {
		fmt.Fprintf(tables, "%q %v", one.table.Name, one.table.Columns)
		fresh.Progress = append(fresh.Progress, dataimport.Progress{ID: rand.Text()})
	}
	fresh.Tables = fmt.Sprintf("%x", tables.Sum(nil))
	text, err := os.ReadFile(fresh.file)
	if restart || errors.Is(err, os.ErrNotExist) {
		if err := errors.Join(os.MkdirAll(filepath.Dir(fresh.file), 0o700), fresh.save()); err != nil {
			return nil, usagef("set $XDG_CACHE_HOME to a directory that can be written", "the progress of the import cannot be noted: %v", err)
		}
		return fresh, nil
	}
	old, why := &importNotes{file: fresh.file, continues: true}, ""
	switch {
	case err != nil || json.Unmarshal(text, old) != nil:
		return nil, usagef("add --restart to begin again", "%s, which has the progress of this import, cannot be read", old.file)
	case old.Tables != fresh.Tables || len(old.Progress) != len(inputs):
		why = "a deploy has changed the columns since"
	case time.Since(old.Saved) > resumeTime:
		why = "that was more than 23 hours ago"
	default:
		return old, nil
	}
	done := 0
	for _, p := range old.Progress {
		done += p.Rows
	}
	return nil, usagef("import a file with only the missing rows, or add --restart to apply all rows again",
		"this import was interrupted after %s, and cannot continue safely: %s", plural(done, "row"), why)
}

func (n *importNotes) save() error {
	n.Saved = time.Now()
	text, err := json.Marshal(n)
	if err == nil {
		err = os.WriteFile(n.file+".new", text, 0o600)
	}
	if err == nil {
		err = syncPath(n.file + ".new")
	}
	if err != nil {
		return err
	}
	return os.Rename(n.file+".new", n.file)
}
