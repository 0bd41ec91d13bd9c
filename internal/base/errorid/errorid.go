// Package errorid carries the identity of an error beside its text, so that errors.Is gives the same answer at a caller as inside the operation.
//
// An ID has a mark for each error of the library that the error matches, and a mark for the text of each error that it wraps. It does not depend on
// which errors a build has registered, so all members of a state machine store the same bytes. The two kinds of marks are hashed apart: no text,
// whoever has typed it, has the mark of one of the library's errors.
package errorid

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"slices"
	"strings"
)

// An ID is the identity of an error: a version character, and then marks. It is printable, and is stored with answers. It is empty if only the
// text of the error is known, as in the answers of release 4.
type ID string

const (
	version   = "1"
	markBytes = 11 // 64 bits in base 64

	// maxWrapped is the number of wrapped errors that get a mark, and maxText is the length up to which they do.
	maxWrapped = 64
	maxText    = 4 << 10
	// MaxBytes is more than the length of any ID.
	MaxBytes = 2 << 10
)

func markOf(kind, text string) string {
	sum := sha256.Sum256([]byte(kind + text))
	return base64.RawURLEncoding.EncodeToString(sum[:8])
}

func textMark(text string) string { return markOf("text:", text) }

type libraryError struct {
	err        error
	name, mark string
}

// library is sorted by name. It is filled while package group is initialized.
var library []libraryError

// Declare makes errors known as those of the library. Their names are stored in marks, so they never change.
func Declare(byName map[string]error) {
	for name, err := range byName {
		library = append(library, libraryError{err, name, markOf("library:", name)})
	}
	slices.SortFunc(library, func(a, b libraryError) int { return strings.Compare(a.name, b.name) })
}

func libraryMark(err error) string {
	for i := range library {
		if library[i].err == err {
			return library[i].mark
		}
	}
	return ""
}

// IsLibrary reports whether err is itself one of the library's errors.
func IsLibrary(err error) bool { return libraryMark(err) != "" }

// Of returns the identity of an error, which is never empty.
func Of(err error) ID {
	if c, ok := err.(carrying); ok && c.carrier().id != "" {
		return c.carrier().id
	}
	id := []byte(version)
	for i := range library {
		if errors.Is(err, library[i].err) {
			id = append(id, library[i].mark...)
		}
	}
	if errors.Is(err, ErrUnapplied) {
		id = append(id, unappliedMark...)
	}
	var w wrapped
	w.visit(err)
	marks := append(w.innermost, w.others...)
	for _, mark := range marks[:min(len(marks), maxWrapped)] {
		id = append(id, mark...)
	}
	return ID(id)
}

// wrapped collects the marks of the errors in a tree. The innermost come first, since most registered errors wrap nothing.
type wrapped struct{ innermost, others []string }

func (w *wrapped) visit(err error) {
	defer func() { _ = recover() }() // an error may wrap a nil pointer, whose methods panic
	var inner []error
	switch e := err.(type) {
	case nil:
		return
	case interface{ Unwrap() error }:
		inner = []error{e.Unwrap()}
	case interface{ Unwrap() []error }:
		inner = e.Unwrap()
	}
	list := &w.others
	if len(inner) == 0 {
		list = &w.innermost
	}
	for _, e := range inner {
		w.visit(e)
	}
	if len(*list) == maxWrapped {
		return
	}
	if text := err.Error(); len(text) <= maxText {
		if mark := textMark(text); !slices.Contains(*list, mark) {
			*list = append(*list, mark)
		}
	}
}

// Has reports whether the error matched target, if that is one of the library's. Otherwise it reports whether the error was or wrapped
// one with the text of target.
func (id ID) Has(target error) bool {
	if mark := libraryMark(target); mark != "" {
		return id.hasMark(mark)
	}
	return id != "" && id.hasMark(textMark(target.Error()))
}

func (id ID) hasMark(mark string) bool {
	marks, known := strings.CutPrefix(string(id), version)
	if !known {
		return false
	}
	for ; len(marks) >= markBytes; marks = marks[markBytes:] {
		if marks[:markBytes] == mark {
			return true
		}
	}
	return false
}
