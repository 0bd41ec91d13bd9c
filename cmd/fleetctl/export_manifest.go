package main

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
)

// manifestName is that of a file in the directory of an export. Release 5 and shell patterns skip it, because it begins with a dot.
const manifestName = ".raftfleet-export.json"

// asStoredVersion is the version of a table in an export with --as-stored, whose rows may have any version.
const asStoredVersion = -1

// A manifest has what an import must know about the files of an export, and cannot see in them.
type manifest struct {
	Files map[string]exportedFile `json:"files"` // by name
}

type exportedFile struct {
	Version int  `json:"version,omitempty"`  // see relation.Table
	RawText bool `json:"raw_text,omitempty"` // some of its text is not UTF-8
}

func (m manifest) write(dir string) error {
	path := filepath.Join(dir, manifestName)
	text, err := json.Marshal(m)
	if err == nil {
		err = os.WriteFile(path, append(text, '\n'), 0o600)
	}
	if err != nil {
		return err
	}
	return syncPath(path)
}

// findInManifest returns what the manifest beside a file says about it, or the zero value if there is none.
func findInManifest(file string) (exportedFile, error) {
	path := filepath.Join(filepath.Dir(file), manifestName)
	text, err := os.ReadFile(path)
	var m manifest
	if err == nil {
		err = json.Unmarshal(text, &m)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return exportedFile{}, usagef("export again, or remove it to import the values as they are", "%s cannot be read: %v", path, err)
	}
	return m.Files[filepath.Base(file)], nil
}
