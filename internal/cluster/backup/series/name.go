package series

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"regexp"
	"strconv"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
)

// A Kind is the extension of a file. None is ".backup", so the rotation of full backups ignores these files.
type Kind string

const (
	Base Kind = "base"
	// An Increment is not known to be a point.
	Increment Kind = "increment"
	Point     Kind = "point"
	// A Mark says that its parent is a point. An increment that is too large for memory needs its name before that is
	// known. A mark has its parent's ID, and no content.
	Mark Kind = "mark"
)

// A File is what a listing says about one file.
type File struct {
	Series string
	Kind   Kind
	// Start and End are whole milliseconds. Only a point has an End after its Start.
	Start, End time.Time
	// Order is Start in milliseconds since 1970, or more if the clock has gone back since an earlier file.
	Order int64
	// Catalog changes when the catalog is recovered. A chain has only one.
	Catalog    ident.GroupID
	ID, Parent string
	Size       int64
}

const (
	nameTime = "20060102T150405.000Z"
	noParent = "0"
)

// NameOf returns the name of the series of a history.
func NameOf(h backup.History) string {
	if h.Restored == "" {
		return h.Fleet.String()
	}
	sum := sha256.Sum256([]byte(h.Restored))
	return fmt.Sprintf("%s_%x", h.Fleet, sum[:4])
}

// Name returns the file's name in its store.
func (f File) Name() string {
	return fmt.Sprintf("%s-%s-%d-%d-%x-%s-%s.%s", f.Series, f.Start.UTC().Format(nameTime),
		f.End.UnixMilli()-f.Start.UnixMilli(), f.Order-f.Start.UnixMilli(), uint64(f.Catalog), f.ID,
		cmp.Or(f.Parent, noParent), f.Kind)
}

var namePattern = regexp.MustCompile(`^([0-9a-f]{16}(?:_[0-9a-f]{8})?)-([0-9T.]{19}Z)-(\d{1,14})-(\d{1,15})-` +
	`([0-9a-f]{1,16})-([0-9a-f]{16})-(0|[0-9a-f]{16})\.(base|increment|point|mark)$`)

// Parse returns the file with a name, and false if no writer would use that name.
func Parse(name string) (File, bool) {
	m := namePattern.FindStringSubmatch(name)
	if m == nil {
		return File{}, false
	}
	start, err := time.Parse(nameTime, m[2])
	// The pattern admits only numbers that fit.
	took, _ := strconv.ParseInt(m[3], 10, 64)
	ahead, _ := strconv.ParseInt(m[4], 10, 64)
	catalog, _ := strconv.ParseUint(m[5], 16, 64)
	f := File{
		Series: m[1], Kind: Kind(m[8]), Start: start, End: time.UnixMilli(start.UnixMilli() + took).UTC(),
		Order: start.UnixMilli() + ahead, Catalog: ident.GroupID(catalog), ID: m[6],
	}
	if m[7] != noParent {
		f.Parent = m[7]
	}
	fitsKind := (f.Kind == Base) == (f.Parent == "") && (f.Kind == Mark) == (f.Parent == f.ID)
	return f, err == nil && fitsKind && f.Name() == name
}

// IsPoint reports whether the file stands for a point.
func (f File) IsPoint() bool { return f.Kind == Point || f.Kind == Mark }

// View describes a point.
func (f File) View() view.BackupPoint {
	return view.BackupPoint{ID: f.ID, Series: f.Series, Start: f.Start, End: f.End}
}

// asPoint returns the file as a point that had ended at a time.
func (f File) asPoint(end time.Time) File {
	f.Kind, f.End = Point, end.UTC().Add(time.Millisecond-1).Truncate(time.Millisecond)
	if f.End.Before(f.Start) {
		f.End = f.Start
	}
	return f
}

// mark returns the mark of a point that was stored as an Increment.
func (f File) mark() File {
	f.Kind, f.Parent, f.Size = Mark, f.ID, 0
	return f
}
