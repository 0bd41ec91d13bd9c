package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/state/rsm/rowpatch"
)

// The formats. A backup has the lowest one that can express it, so that older programs read as many as possible.
const (
	formatWhole     = 1 + iota // all states are whole
	formatPatched              // large states may have only the chunks that the base lacks
	formatEncrypted            // another backup is in sealed records
	formatSparse               // the list may leave out groups that have not changed since the base
	formatFuzzy                // the states are not those of one cut
	formatEncryptedSparse
	formatEncryptedFuzzy
	newestFormat = formatEncryptedFuzzy
)

// envelopes has the format of the encrypted form of each other format.
var envelopes = map[int]int{
	formatWhole: formatEncrypted, formatPatched: formatEncrypted,
	formatSparse: formatEncryptedSparse, formatFuzzy: formatEncryptedFuzzy,
}

func isEnvelope(format int) bool {
	return format == formatEncrypted || format == formatEncryptedSparse || format == formatEncryptedFuzzy
}

// Head is the beginning of a backup.
type Head struct {
	ID      string        `json:"id"` // sixteen hexadecimal digits that no other backup has
	Created time.Time     `json:"created"`
	Fleet   ident.FleetID `json:"fleet"`
	Node    string        `json:"node"` // that wrote the backup
	// Started is from before the cut. Backups of release 7 and older have none, see Start.
	Started time.Time `json:"started,omitzero"`
	// Base is set if the states of groups that had not changed are in an earlier backup.
	Base *Base `json:"base,omitempty"`
	// Restored is the last --restored of the nodes, after which states can be older than before.
	Restored string `json:"restored,omitempty"`
	// Partial says that only some groups were asked for.
	Partial bool `json:"partial,omitempty"`
	// Selected says which. It is nil if they were too many names, and in backups of release 3.
	Selected *Selected `json:"selected,omitempty"`
	// NextGroup is the GroupID that the fleet would have given next.
	NextGroup ident.GroupID `json:"next_group"`
	// Groups counts the groups of each type. A few may have ended before their state was read.
	Groups map[string]int `json:"groups"`
	// Limits are the limits of balancing that operators have changed.
	Limits map[string]string `json:"limits,omitempty"`
	// Follow has the rules of operators for leading groups near their callers. Backups of release 5 and older have none.
	Follow []FollowRule `json:"follow,omitempty"`
	// Histories says how much history the types keep. Backups of release 4 and older have none.
	Histories map[string]HistoryPolicy `json:"histories,omitempty"`
	// EffectsPaused says that the effects of the whole fleet were paused, including those of groups yet to be added.
	EffectsPaused bool `json:"effects_paused,omitempty"`
	// Processes identifies the processes of the nodes that said how far their logs go.
	Processes map[ident.NodeID]uint64 `json:"processes,omitempty"`
	// Program is nil in backups of release 4 and older, in the envelope of an encrypted one, and if it is too large.
	// A sparse backup leaves it out if its base has the same ProgramSum, see FindProgram.
	Program    *Program `json:"program,omitempty"`
	ProgramSum string   `json:"program_sum,omitempty"`
	// Keys identifies the public keys in the envelope of an encrypted backup. Release 7 does not write it.
	Keys string `json:"keys,omitempty"`
	// Excerpt marks what WriteExcerpt has written: its sender has more of the list.
	Excerpt bool `json:"excerpt,omitempty"`

	// Verdict is stored at the end of the backup, so a reader sets it only there.
	Verdict Verdict `json:"-"`
	// Encrypted follows from the format, and only ReadBase sets it.
	Encrypted bool `json:"-"`
	// Sparse follows from the format. It says that the list may leave out groups that have not changed, see ListsAll.
	Sparse bool `json:"-"`
	// Fuzzy follows from the format. It marks a base that was made without a cut, and can be restored only with an
	// increment.
	Fuzzy bool `json:"-"`
}

// ListsAll reports whether the list has all groups. It needs the verdict.
func (h *Head) ListsAll() bool { return !h.Sparse || h.Verdict.ListsAll }

// Boots returns Processes, which a sparse backup has only in its marks.
func (h *Head) Boots() map[ident.NodeID]uint64 {
	if h.Processes != nil || h.Verdict.Marks == nil {
		return h.Processes
	}
	boots := make(map[ident.NodeID]uint64)
	for node, at := range h.Verdict.Marks.Journals {
		boots[node] = at.Boot
	}
	return boots
}

// FollowRule is a catalog.FollowRule.
type FollowRule struct {
	Type   string `json:"type,omitempty"`
	Prefix string `json:"prefix,omitempty"`
	On     bool   `json:"on"`
}

// HistoryPolicy is that of a type.
type HistoryPolicy struct {
	Keep       time.Duration `json:"keep_ns"`
	MaxBytes   int64         `json:"max_bytes,omitempty"`
	Overridden bool          `json:"overridden,omitempty"` // by an operator
}

// Program is what the writing node knows of the types. It serves queries of the backup, and a restore ignores it.
type Program struct {
	Tables []relation.Table `json:"tables"`
	// NewStates has the snapshot of a new machine, by type. It may lack any type.
	NewStates map[string][]byte `json:"new_states,omitempty"`
}

// maxProgram is the size of Head.Program as JSON, so that the head fits into a record.
const maxProgram = 1 << 20

// Verdict is what the writer of a backup knows only at its end. See view.Backup for the fields.
type Verdict struct {
	// Checked says that the writer records its doubts here. Release 4 and older report them only in the log and the events of the node.
	Checked bool `json:"checked,omitempty"`

	Unconfirmed []string `json:"unconfirmed,omitempty"`
	Disturbed   bool     `json:"disturbed,omitempty"`

	// Ended is from after the last state was read. Backups of release 7 and older have none.
	Ended time.Time `json:"ended,omitzero"`

	// ListsAll says that the list of a sparse backup has all groups after all, because the changes were not known.
	ListsAll bool `json:"lists_all,omitempty"`
	// Marks and Totals are nil in a backup of selected groups, and before cluster version 8.
	Marks  *Marks  `json:"marks,omitempty"`
	Totals *Totals `json:"totals,omitempty"`
}

// Marks say from where on the next backup asks for changes.
type Marks struct {
	Journals map[ident.NodeID]Position `json:"journals,omitempty"`
	// Catalog and Index identify the state of the catalog. A recovered catalog has another GroupID.
	Catalog ident.GroupID `json:"catalog"`
	Index   uint64        `json:"index"`
	// Pauses is a hash of the records that pause effects. They decide Group.EffectsPaused, but are no part of a group's
	// record.
	Pauses string `json:"pauses,omitempty"`
}

// A Position is a moment in the journal of a node's process.
type Position struct {
	Boot   uint64 `json:"boot"`
	Number uint64 `json:"number"`
}

// Totals are the counts of view.Backup, which a sparse list does not show.
type Totals struct {
	Groups    int   `json:"groups"`
	Unchanged int   `json:"unchanged"`
	Bytes     int64 `json:"bytes"`
}

// SameSeries reports whether two backups are of the same groups and the same history, so that the newer one supersedes the other.
func (h Head) SameSeries(o Head) bool {
	return h.Fleet == o.Fleet && h.Restored == o.Restored && h.Partial == o.Partial && reflect.DeepEqual(h.Selected, o.Selected)
}

// Selected is a view.Selection.
type Selected struct {
	Names  []string `json:"names,omitempty"`
	Prefix string   `json:"prefix,omitempty"`
	Type   string   `json:"type,omitempty"`
}

// maxSelected is how many names Head.Selected can have, so that the head fits into a record.
const maxSelected = 1000

// SelectedBy returns Head.Selected for a selection.
func SelectedBy(s view.Selection) *Selected {
	if s.All() || len(s.Names) > maxSelected {
		return nil
	}
	return new(Selected(s))
}

// Base names the backup that another one is based on.
type Base struct {
	ID      string    `json:"id"`
	Created time.Time `json:"created"`
}

// Group describes a group. Its state follows in the backup.
type Group struct {
	Name     string        `json:"name"`
	Type     string        `json:"type"`
	ID       ident.GroupID `json:"group_id"`
	Replicas int           `json:"replicas"`
	// Require and PreferLeader are those of group.Placement.
	Require      map[string]string `json:"require,omitempty"`
	PreferLeader map[string]string `json:"prefer_leader,omitempty"`
	Config       []byte            `json:"config,omitempty"` // as the catalog has it
	// Index is that of the last entry of the group's log that the state contains. It is 0 if that entry may not be committed.
	Index uint64 `json:"index"`
	// Kept says that the group was removed, and its state was kept. Another group may have its name.
	Kept bool `json:"kept,omitempty"`
	// EffectsPaused says that a restore had paused the group's effects. Backups of release 7 and older do not record it.
	EffectsPaused bool `json:"effects_paused,omitempty"`
	// Unused are the names of groups that nobody had used. They have all but their names in common, and no state. Name is the first.
	Unused []string `json:"unused,omitempty"`
	// Unsettled says that the next backup must read the group, even if no journal names it.
	Unsettled bool `json:"unsettled,omitempty"`

	// PatchFrom asks a Source for a patch that leads from these rows to the state. It fails if it has none.
	PatchFrom rowpatch.Digest `json:"-"`

	packed *packedNames // in place of Unused, see AddUnused
}

// groupRecord is the content of kindGroup.
type groupRecord struct {
	Group
	// Patch says that only the chunks follow that the base lacks.
	Patch bool `json:"patch,omitempty"`
	// RowPatch says that a patch of package rowpatch follows.
	RowPatch bool `json:"row_patch,omitempty"`
	// Sums continues the sums of the chunks of the group with this ID. No state follows. They have no kind of their own, so that
	// release 3 skips them in a list.
	Sums chunkSums `json:"sums,omitempty"`
}

// MaxUnused is the maximum number of names in Group.Unused.
const MaxUnused = 500

// Place says where the state of a group is.
type Place string

const (
	Here    Place = "here"    // in this backup
	InBase  Place = "base"    // in an earlier one: the group had not changed
	Patched Place = "patch"   // the changed chunks are in this backup, the others in earlier ones
	Missing Place = "missing" // nowhere, since it could not be read
	Removed Place = "removed" // the base has it, but the group has gone since
	Unused  Place = "unused"  // there is none: nobody had used these groups
	// Hidden has names in Group.Unused that no longer belong to unused groups. Only sparse lists have it.
	Hidden Place = "hidden"
	// RowsPatched says that only the changed rows are in this backup. Only sparse lists have it.
	RowsPatched Place = "rows"
)

// Entry is a group in the list at the end of a backup, as it was then. Its configuration may be newer than that in the base.
type Entry struct {
	Group
	Bytes int64 `json:"bytes"` // of its state
	Place Place `json:"place"`
	// Sum is the first half of the SHA-256 of the state, in hexadecimal. Release 2 wrote none.
	Sum   string `json:"sum,omitempty"`
	Error string `json:"error,omitempty"` // why the state is missing
	// Chunks counts the sums of chunks that the backup has for the state.
	Chunks int `json:"chunks,omitempty"`
	// Rows identifies large tables on which a patch can build. With RowsPatched, Bytes counts only the rows, and
	// Sum is empty. A missing group keeps that of the base, so that an outage does not cost its whole state.
	Rows rowpatch.Digest `json:"rows,omitempty"`

	sums chunkSums
}

// hasState reports whether the backup or one of its ancestors has the state.
func (e *Entry) hasState() bool {
	return e.Place == Here || e.Place == InBase || e.Place == Patched || e.Place == RowsPatched
}

// patchable reports whether the next backup may write only a part of the state.
func (e *Entry) patchable() bool { return e.hasState() && !e.Kept && e.Bytes >= smallState }

// inBase returns the entry of a later backup, in which the state is the same.
func (e Entry) inBase(g Group) Entry {
	e.Group, e.Place = g, InBase
	return e
}

// chunked reports whether the state must be assembled from chunks.
func (e *Entry) chunked() bool { return e.Place == Patched || e.Place == InBase && e.Chunks > 0 }

// memory returns about how much memory the entry needs while the list grows, if its record has size bytes.
func (e *Entry) memory(size int) int {
	return size + 400 + 16*len(e.Group.Unused) + 100*(len(e.Require)+len(e.PreferLeader))
}

// Each returns an entry for each group, also for those of Unused.
func (e Entry) Each() []Entry {
	if e.Place != Unused {
		return []Entry{e}
	}
	all := make([]Entry, e.NumUnused())
	for i, name := range e.unusedNames() {
		all[i] = e
		all[i].Name, all[i].Group.Unused, all[i].packed = name, nil, nil
	}
	return all
}

// end is the last record of a backup.
type end struct {
	Entries int    `json:"entries"`
	Bytes   int64  `json:"bytes"`  // of the file before the block with this record
	SHA256  string `json:"sha256"` // of these bytes
	Verdict
}

// firstLine returns the first line of a backup. The checksums of the heads of blocks begin with it, so a block never passes for one
// of another backup.
func firstLine(format int, id string) string {
	return fmt.Sprintf("raftfleet backup, format %04d, id %s\n", format, id)
}

var lineBytes = len(firstLine(formatWhole, zeroID))

// parseFirstLine returns format 0 for a line that is not known.
func parseFirstLine(line []byte) (format int, id string) {
	for format := formatWhole; format <= newestFormat && len(line) == lineBytes; format++ {
		if id := string(line[lineBytes-len(zeroID)-1 : lineBytes-1]); string(line) == firstLine(format, id) {
			return format, id
		}
	}
	return 0, ""
}

// zeroID is as long as an ID.
const zeroID = "0000000000000000"

// Kinds of records.
const (
	kindHead   = 1 + iota // Head
	kindGroup             // Group: its state follows
	kindState             // a part of the state
	kindDone              // length and CRC-32C of the state
	kindVoid              // no data: the state could not be read to its end
	kindEntry             // Entry
	kindEnd               // end
	kindFault             // text: why the backup was given up
	kindSealed            // an encrypted part of another backup
)

const (
	blockHead = 20
	blockMark = 0x6b6c4252 // "RBlk", little endian

	// fullBlock is the size of the records from which on a block is written.
	fullBlock = 256 << 10
	// maxState is the size of a record with a part of a state.
	maxState = 64 << 10
	// maxRecord is more than any record has: the largest is a Group with a Config of 1 MiB.
	maxRecord = 2 << 20
	// maxBlock is the maximum size of the records of a block, and of the block without its head.
	maxBlock = fullBlock + maxRecord + 64<<10
	// The list of groups may need maxList of memory, and listPerByte more for each byte of the file. That is enough for
	// as many groups as a fleet can have. Without a limit, a few kilobytes could unpack to any number of entries.
	maxList     = 1 << 30
	listPerByte = 64
)

// ErrNotBackup is returned for a file that is not a backup, or has a newer format.
var ErrNotBackup = errortable.ErrNotBackup

// ErrFuzzy is returned for a base of a continuous backup that is given without an increment.
var ErrFuzzy = fmt.Errorf("it is a base of a continuous backup, and is consistent only together with an increment: "+
	"give one of the increments that build on it: %w", ErrNoBase)

// ErrRestoring is returned instead of a backup of a fleet that has only a part of its groups back.
var ErrRestoring = errors.New("the fleet is being restored")

// ErrDamaged is the error of all damage, also if the end is missing.
var ErrDamaged = errortable.ErrDamagedBackup

// A DamageError says where a backup is damaged. Next can be called again after it: the groups that follow may be intact.
type DamageError struct {
	Group  string // that is damaged, or the last one before the damage; may be empty
	Reason string
}

func (e *DamageError) Error() string {
	if e.Group == "" {
		return fmt.Sprintf("%v: %s", ErrDamaged, e.Reason)
	}
	return fmt.Sprintf("%v in or after group %q: %s", ErrDamaged, e.Group, e.Reason)
}

func (e *DamageError) Unwrap() error { return ErrDamaged }

func decode[T any](b []byte) (v T, err error) {
	if err := json.Unmarshal(b, &v); err != nil {
		return v, fmt.Errorf("a record of %d bytes cannot be read: %v", len(b), err)
	}
	return v, nil
}

// Describe says what a backup has.
func Describe(h Head, entries []Entry) view.Backup {
	v := view.Backup{ID: h.ID, Created: h.Created, Fleet: h.Fleet, Node: h.Node, Missing: []view.MissingGroup{}}
	v.Unconfirmed, v.Disturbed = h.Verdict.Unconfirmed, h.Verdict.Disturbed
	if h.Base != nil {
		v.Base = h.Base.ID
	}
	for _, e := range entries {
		switch e.Place {
		case Missing:
			v.Missing = append(v.Missing, view.MissingGroup{Group: e.Name, Error: e.Error})
		case Unused:
			v.Groups += e.NumUnused()
		case InBase:
			v.Unchanged++
			fallthrough
		case Here, Patched, RowsPatched:
			v.Groups++
			v.Bytes += e.Bytes
		}
	}
	if t := h.Verdict.Totals; t != nil && !h.ListsAll() {
		v.Groups, v.Unchanged, v.Bytes = t.Groups, t.Unchanged, t.Bytes
	}
	return v
}
