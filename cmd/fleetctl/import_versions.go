package main

import (
	"fmt"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// An import stores values in the program's current version, so no migration converts them. A migration can change what the values mean and leave
// the columns as they are, so only the versions show that a file and a table no longer match.

// afterMigration is the remedy for an import whose first rows were migrated.
const afterMigration = "convert the file's values as the migration does, and import all rows again with --mode replace or update; " +
	"if they need no conversion, add --restart"

// versionsDiffer is false if a version is unknown, as it is with release 5 and for plain files.
func versionsDiffer(a, b int) bool { return a != 0 && b != 0 && a != b }

// checkExportedVersions refuses an export whose rows are not in the version that the fleet uses.
func checkExportedVersions(inputs []input) error {
	for _, one := range inputs {
		switch {
		case one.version == asStoredVersion && one.hasRows():
			return usagef("restore the backup and export from that fleet, or add --ignore-versions and --column stored_version= to import the values as they are",
				"%s was exported with --as-stored, so its rows may lack migrations: nothing was imported", one.name)
		case versionsDiffer(one.version, one.table.Version) && one.hasRows():
			return usagef("convert the values if the migration changes them, and add --ignore-versions to import them as they are",
				"%s was exported in version %d, but the fleet uses version %d, and an import applies no migration: nothing was imported",
				one.name, one.version, one.table.Version)
		}
	}
	return nil
}

func (one input) hasRows() bool {
	for range one.rows {
		return true
	}
	return false
}

// versionsOf returns the known versions of tables, by name.
func versionsOf(tables []relation.Table) map[string]int {
	versions := make(map[string]int)
	for _, t := range tables {
		if t.Version != 0 {
			versions[t.Name] = t.Version
		}
	}
	return versions
}

// migrationSince describes the first table that no longer has its earlier version. It returns "" if there is none.
func migrationSince(earlier, now map[string]int) string {
	for _, name := range slices.Sorted(maps.Keys(earlier)) {
		if versionsDiffer(earlier[name], now[name]) {
			return fmt.Sprintf("a deploy has changed %s from version %d to %d", name, earlier[name], now[name])
		}
	}
	return ""
}
