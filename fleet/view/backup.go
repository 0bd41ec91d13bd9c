package view

import (
	"io"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Selection says which groups to back up or to restore. The zero value selects all.
type Selection struct {
	Names  []string // only groups with these names
	Prefix string   // only groups whose names begin with it
	Type   string   // only groups of this type
}

// All reports whether all groups are selected.
func (s Selection) All() bool { return len(s.Names) == 0 && s.Prefix == "" && s.Type == "" }

// Has reports whether a group is selected.
func (s Selection) Has(name, typeName string) bool {
	return (len(s.Names) == 0 || slices.Contains(s.Names, name)) && strings.HasPrefix(name, s.Prefix) && (s.Type == "" || s.Type == typeName)
}

// BackupOptions say what to back up. The zero value is everything.
type BackupOptions struct {
	Selection
	// Since is an earlier backup. The states of groups that have not changed since are left out, and so are the unchanged parts
	// of large states. The new backup is then worth nothing without the earlier one, which may be encrypted.
	//
	// If the earlier backup is incremental too, the backups that it is based on may follow it, the newest first.
	// Without them, [Backup.Bytes] is an estimate, and a group is written in full if most of its replicas have
	// restarted.
	Since io.Reader
}

// RestoreOptions say what to restore. The zero value is everything. That needs a fleet without groups, unless the backup has only
// selected groups.
type RestoreOptions struct {
	Selection
	// As is a new name for the group, if Names has only one.
	As string
	// Partial restores what is intact, if the backup is damaged or lacks groups.
	Partial bool
	// KeepExisting leaves a group out if the fleet has one of its name, and lists it in [Restored.Existing]. Otherwise the restore fails there.
	// A group that has ended and lingers is kept too.
	KeepExisting bool
	// DropLingering first removes the selected groups that have ended and linger, with their keys and pending effects. No selected group may be
	// in use. Without it or KeepExisting, a restore of several groups is refused while such groups linger.
	DropLingering bool
	// PauseEffects keeps the effects of the restored groups from running until they are resumed, for example to rehearse a restore. If all
	// groups are selected, that includes groups that are added later. Calls, timers and hooks work as usual.
	PauseEffects bool
	// DryRun changes nothing. It reads the selected states, checks their types and their keys in unique global indexes,
	// and returns the result or the refusal of the restore. Unless KeepExisting is set, it assumes that you first remove
	// the selected groups that the fleet has now, and lists them in [Restored.Existing]. It reserves no keys.
	DryRun bool
	// AllowDuplicates restores selected groups even if several rows then share a key in a unique global index. Lookups of
	// such a key fail, and no other row can take it, until you change or delete the extra rows. A full restore into an
	// empty fleet always allows duplicates.
	AllowDuplicates bool
}

// Backup describes a backup.
type Backup struct {
	ID      string        `json:"id"`
	Created time.Time     `json:"created"`
	Fleet   ident.FleetID `json:"fleet"`
	Node    string        `json:"node"` // that wrote it
	// Base is the ID of the earlier backup that has the states of the unchanged groups, or "".
	Base string `json:"base,omitempty"`
	// Groups counts all groups that it has, with the unchanged ones.
	Groups    int   `json:"groups"`
	Unchanged int   `json:"unchanged"`
	Bytes     int64 `json:"bytes"` // of all states; an estimate if the base is itself incremental
	// Missing are the groups whose state could not be read.
	Missing []MissingGroup `json:"missing"`
	// Unconfirmed has the reasons why the backup may hold only a part of a message or transaction. It can be restored anyway.
	Unconfirmed []string `json:"unconfirmed,omitempty"`
	// Disturbed says that something is missing or unconfirmed because of a passing event, such as a restart, and that too much had been
	// written by then to start over. Another backup will probably be complete.
	Disturbed bool `json:"disturbed,omitempty"`
}

// MissingGroup is a group whose state is not in a backup.
type MissingGroup struct {
	Group string `json:"group"`
	Error string `json:"error"`
}

// Restored says what a restore did.
type Restored struct {
	Groups  int      `json:"groups"`  // that were added
	Already int      `json:"already"` // that an earlier attempt to restore the same backup had added
	Damaged []string `json:"damaged"` // groups whose states are damaged
	Missing []string `json:"missing"` // groups whose states are not in the backup
	// Existing are the groups that were left out because of [RestoreOptions.KeepExisting], sorted. See also
	// [RestoreOptions.DryRun].
	Existing []string `json:"existing,omitempty"`
	// Unlisted says that the list at the end of the backup is damaged or missing. It may have had other groups, which nobody can name.
	Unlisted bool `json:"unlisted"`
	// Unconfirmed is [Backup.Unconfirmed].
	Unconfirmed []string `json:"unconfirmed,omitempty"`
	// DuplicateKeys counts the keys of unique global indexes that several rows have after the restore, and Duplicates
	// lists the first 1,000. Both are also set if the restore is refused because of them. For a full restore or a new
	// name, only a dry run sets them.
	DuplicateKeys int                 `json:"duplicate_keys,omitempty"`
	Duplicates    []RestoredDuplicate `json:"duplicates,omitempty"`
	// Unindexed is empty if the global indexes have all restored rows. Otherwise it says why the restore has stopped
	// waiting for them. They then catch up in the background.
	Unindexed string `json:"unindexed,omitempty"`
	// OverdueTimers counts the timers whose time is over, which fire as soon as the restore is complete. PendingEffects
	// counts the effects and the batches of consumers that run then, unless they are paused, but not those that the timers
	// will start. All of this work may have been done since the backup. Both cover the groups that Groups counts,
	// and those that an interrupted attempt has added.
	OverdueTimers  int `json:"overdue_timers,omitempty"`
	PendingEffects int `json:"pending_effects,omitempty"`
	// StillPaused counts the restored groups whose effects were paused when the backup was made. They are paused again,
	// as with [RestoreOptions.PauseEffects]. It also counts those that an interrupted attempt has paused.
	StillPaused int `json:"still_paused,omitempty"`
}

// RestoredDuplicate is a key of a unique global index that several rows have after a restore.
type RestoredDuplicate struct {
	Type  string `json:"type"`
	Index string `json:"index"`
	Key   string `json:"key"` // as text, with strings in quotes
	// InBackup has the object of each restored row with the key, for at most 10 rows. InFleet has the objects of the other
	// rows.
	InBackup []string `json:"in_backup"`
	InFleet  []string `json:"in_fleet,omitempty"`
}
