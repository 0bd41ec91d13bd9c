package main

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/raftfleet/raftfleet/internal/admin/dataimport"
	"github.com/raftfleet/raftfleet/internal/admin/sqlview"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/storage/vfs"
)

// resumeTime is a little less than for how long objects remember the last batches of an import.
const resumeTime = 23 * time.Hour

// importNotes are the file from which an interrupted import continues.
type importNotes struct {
	Tables   string                `json:"tables"` // a hash of their columns, on which the batches depend
	Saved    time.Time             `json:"saved"`
	Progress []dataimport.Progress `json:"progress"` // for each input
	// Rewinds is endedRewinds from when the import began. Release 5 did not note it, so there every rewind counts.
	Rewinds time.Time `json:"rewinds,omitzero"`
	// Versions has those of the tables. Release 5 did not note them, and its nodes do not tell them.
	Versions map[string]int `json:"versions,omitempty"`

	file      string
	continues bool // an earlier run has written the file
}

// openImportNotes refuses to continue an import whose last batch could be applied twice.
func (a *app) openImportNotes(name string, inputs []input, restart bool, rewinds time.Time) (*importNotes, error) {
	dir, err := a.notesDirectory()
	if err != nil {
		return nil, errNoNotes(err)
	}
	fresh, tables := &importNotes{file: filepath.Join(dir, name), Progress: dataimport.NewProgress(len(inputs)), Rewinds: rewinds}, sha256.New()
	var written []relation.Table
	for _, one := range inputs {
		written = append(written, *one.table)
		fmt.Fprintf(tables, "%q %v", one.table.Name, notedColumns(one.table))
	}
	fresh.Tables = fmt.Sprintf("%x", tables.Sum(nil))
	fresh.Versions = versionsOf(written)
	text, err := os.ReadFile(fresh.file)
	if restart || errors.Is(err, os.ErrNotExist) {
		if err := fresh.save(); err != nil {
			return nil, errNoNotes(err)
		}
		return fresh, nil
	}
	old, why := &importNotes{file: fresh.file, continues: true}, ""
	if err != nil || json.Unmarshal(text, old) != nil {
		return nil, usagef("add --restart to begin again", "%s, which has the progress of this import, cannot be read", old.file)
	}
	remedy := "import a file with only the missing rows, or add --restart to apply all rows again"
	switch migration := migrationSince(old.Versions, fresh.Versions); {
	case migration != "":
		why, remedy = migration+", and the remaining rows would not be migrated", afterMigration
	case old.Tables != fresh.Tables || len(old.Progress) != len(inputs):
		why = "a deploy has changed the columns since"
	case time.Since(old.Saved) > resumeTime:
		why = "that was more than 23 hours ago"
	default:
		if len(old.Versions) == 0 {
			old.Versions = fresh.Versions
		}
		return old, nil
	}
	done := 0
	for _, p := range old.Progress {
		done += p.Rows
	}
	return nil, usagef(remedy, "this import was interrupted after %s, and cannot continue safely: %s", plural(done, "row"), why)
}

func errNoNotes(err error) error {
	return usagef("set $XDG_CACHE_HOME to a directory that can be written", "the progress of the import cannot be noted: %v", err)
}

// notesDirectory returns the user's cache directory. Containers and services often have no home that can be written, and get a temporary directory.
func (a *app) notesDirectory() (string, error) {
	if dir := a.cacheFile(""); dir != "" {
		if err := os.MkdirAll(dir, 0o700); err == nil || a.env("XDG_CACHE_HOME") != "" {
			return dir, err
		}
	}
	dir := filepath.Join(cmp.Or(a.env("TMPDIR"), os.TempDir()), fmt.Sprint("raftfleet-", os.Getuid()))
	if err := os.Mkdir(dir, 0o700); !errors.Is(err, os.ErrExist) {
		return dir, err
	}
	// Another user may have made it.
	info, err := os.Lstat(dir)
	if err == nil && (!info.IsDir() || runtime.GOOS != "windows" && info.Mode().Perm() != 0o700) {
		err = fmt.Errorf("%s is not a private directory", dir)
	}
	return dir, err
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
	return vfs.Rename(n.file+".new", n.file)
}

// notedColumns returns the columns in the form that release 5 has hashed, so that its interrupted imports can continue.
func notedColumns(t *relation.Table) (columns []string) {
	for i := range t.Columns {
		c := sqlview.Sent(t, i)
		columns = append(columns, fmt.Sprintf("{%s %s %s %t %t %t}", c.Name, c.Field, c.Type, c.Null, c.Optional, c.Builtin))
	}
	return columns
}
