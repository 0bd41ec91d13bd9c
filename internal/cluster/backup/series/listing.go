package series

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"
)

// A Listing has the files of one series.
type Listing struct {
	Series string
	Files  []File // the oldest first, so parents come before their children

	links map[string]File   // by ID, without marks and empty files
	lacks map[string]string // by ID, the ID of the nearest ancestor that is missing
}

// Split sorts the files of a store into series, the one with the newest file last. It ignores all other names.
func Split(sizes map[string]int64) []*Listing {
	files := make(map[string][]File)
	for name, size := range sizes {
		if f, ok := Parse(name); ok {
			f.Size = size
			files[f.Series] = append(files[f.Series], f)
		}
	}
	var all []*Listing
	for _, series := range slices.Sorted(maps.Keys(files)) {
		all = append(all, newListing(series, files[series]))
	}
	slices.SortStableFunc(all, func(a, b *Listing) int { return a.last().Start.Compare(b.last().Start) })
	return all
}

func newListing(series string, files []File) *Listing {
	l := &Listing{Series: series, Files: files, links: make(map[string]File), lacks: make(map[string]string)}
	slices.SortFunc(files, func(a, b File) int {
		if a.Order != b.Order {
			return cmp.Compare(a.Order, b.Order)
		}
		return cmp.Or(strings.Compare(a.ID, b.ID), strings.Compare(string(a.Kind), string(b.Kind))) // a mark is last
	})
	for _, f := range files {
		if _, repeated := l.links[f.ID]; f.Kind != Mark && f.Size > 0 && !repeated {
			l.lacks[f.ID] = l.missing(f)
			l.links[f.ID] = f
		}
	}
	return l
}

func (l *Listing) last() File { return l.Files[len(l.Files)-1] }

// missing returns the ID of a file that a chain lacks, or "".
func (l *Listing) missing(f File) string {
	if _, has := l.links[f.Parent]; !has {
		return f.Parent
	}
	return l.lacks[f.Parent]
}

// Whole reports whether the listing has all ancestors of one of its files.
func (l *Listing) Whole(f File) bool {
	_, has := l.links[f.ID]
	return has && l.lacks[f.ID] == ""
}

// brokenBetween counts the points that started between two times, and lack a file.
func (l *Listing) brokenBetween(from, to time.Time) (count int) {
	for _, f := range l.Points() {
		if f.Start.After(from) && f.Start.Before(to) && !l.Whole(f) {
			count++
		}
	}
	return count
}

// Chain returns the files that a restore reads, the newest first. The error is fs.ErrNotExist if one is missing.
func (l *Listing) Chain(f File) (chain []File, err error) {
	if !l.Whole(f) {
		return nil, missingError{of: f.ID, id: cmp.Or(l.lacks[f.ID], f.ID)}
	}
	for id := f.ID; id != ""; id = l.links[id].Parent {
		chain = append(chain, l.links[id])
	}
	return chain, nil
}

type missingError struct{ of, id string }

func (e missingError) Error() string {
	return fmt.Sprintf("point %s needs the file with the ID %s, which is missing or empty", e.of, e.id)
}

func (missingError) Unwrap() error { return fs.ErrNotExist }

// Points returns all points, the oldest first, even those that lack a file.
func (l *Listing) Points() []File {
	return slices.DeleteFunc(slices.Clone(l.Files), func(f File) bool { return !f.IsPoint() })
}

// At returns the newest point that ended at or before a time, or the newest of all if the time is zero. If usable is
// not nil, it skips the points that usable rejects.
func (l *Listing) At(at time.Time, usable func(File) bool) (File, bool) {
	for _, f := range slices.Backward(l.Files) {
		if f.IsPoint() && (at.IsZero() || !f.End.After(at)) && (usable == nil || usable(f)) {
			return f, true
		}
	}
	return File{}, false
}

// NewestIntact is like At for the points whose files all exist and pass a check. It checks no file twice.
func (l *Listing) NewestIntact(at time.Time, check func(File) bool) (File, bool) {
	passed := make(map[string]bool)
	return l.At(at, func(point File) bool {
		chain, err := l.Chain(point)
		for _, f := range slices.Backward(chain) {
			if _, checked := passed[f.ID]; !checked {
				passed[f.ID] = check(f)
			}
			if !passed[f.ID] {
				return false
			}
		}
		return err == nil
	})
}

// ErrSeveral is returned if a store has the points of several series, and none was named.
var ErrSeveral = errors.New("there are points of several series")

// Pick returns the series with a name, or the only one with points if the name is empty. The error is ErrSeveral, or
// fs.ErrNotExist if there is no such series.
func Pick(all []*Listing, name string) (*Listing, error) {
	var found []*Listing
	var described []string
	for _, l := range all {
		if newest, ok := l.At(time.Time{}, nil); ok && (name == "" || name == l.Series) {
			found = append(found, l)
			described = append(described, fmt.Sprintf("%s until %s", l.Series, stamp(newest.End)))
		}
	}
	switch {
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		return nil, fmt.Errorf("%w: %s", ErrSeveral, strings.Join(described, ", "))
	case name != "":
		return nil, noPointError("there is no point of series " + name)
	}
	return nil, noPointError("there is no point of a continuous backup")
}

// Choose is like At, but never skips a point. The error is fs.ErrNotExist, and says when the oldest point ended.
func (l *Listing) Choose(at time.Time) (File, error) {
	if f, ok := l.At(at, nil); ok {
		return f, nil
	}
	text := "no point had ended by " + stamp(at)
	if points := l.Points(); len(points) > 0 {
		text += ": the oldest one ended at " + stamp(points[0].End)
	}
	return File{}, noPointError(text)
}

type noPointError string

func (e noPointError) Error() string { return string(e) }
func (noPointError) Unwrap() error   { return fs.ErrNotExist }

func stamp(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }
