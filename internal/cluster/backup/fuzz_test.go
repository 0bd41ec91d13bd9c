package backup_test

import (
	"bytes"
	"errors"
	"io"
	"reflect"
	"testing"

	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/testing/fuzzseeds"
)

// FuzzReader reads any bytes as a backup. What can be read must read the same once it is written again.
func FuzzReader(f *testing.F) {
	small := states{"a": "1", "b": "", "c": "state"}
	full := inOrder(f, head(1), small, backup.Entry{Group: backup.Group{Name: "d"}, Place: backup.Missing, Error: "no leader"})
	h := head(2)
	h.Base = &backup.Base{ID: head(1).ID}
	based := inOrder(f, h, states{"b": "2"}, backup.Entry{Group: small.groups()[0], Bytes: 1, Place: backup.InBase})
	full, based = asStored(f, "full", full), asStored(f, "based", based)
	seeds := fuzzseeds.Seeds{}
	seeds.Bytes("full", full)
	seeds.Bytes("based", based)
	seeds.Add("both", append(based, full...))
	seeds.Add("empty", []byte{})
	fuzzseeds.Keep(f, seeds)
	f.Fuzz(func(t *testing.T, b []byte) {
		h, first, whole := readAll(t, b)
		if !whole {
			return
		}
		var again bytes.Buffer
		w, err := backup.NewWriter(&again, h)
		if err != nil {
			t.Fatal(err)
		}
		for _, g := range first {
			if err := errors.Join(w.Begin(g.Group), write(w, g.state), w.End()); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := w.Close(); err != nil {
			t.Fatal(err)
		}
		_, second, whole := readAll(t, again.Bytes())
		if !whole || len(first) != len(second) {
			t.Fatalf("of %d groups, %d can be read again", len(first), len(second))
		}
		for i := range first {
			if first[i].Name != second[i].Name || !bytes.Equal(first[i].state, second[i].state) {
				t.Fatalf("group %q differs when it is read again", first[i].Name)
			}
		}
	})
}

// asStored returns the stored seed if it is the same backup as made. Each version of Go may compress it differently.
func asStored(f *testing.F, name string, made []byte) []byte {
	stored := fuzzseeds.Stored(f, name)
	storedHead, storedGroups, whole := readAll(f, stored)
	head, groups, _ := readAll(f, made)
	firstLine := made[:bytes.IndexByte(made, '\n')] // it has the number of the format
	same := reflect.DeepEqual(storedHead, head) && reflect.DeepEqual(storedGroups, groups)
	if whole && same && bytes.HasPrefix(stored, firstLine) {
		return stored
	}
	return made
}

// inOrder writes a backup whose bytes are always the same. Create reads several states at a time.
func inOrder(t testing.TB, h backup.Head, s states, others ...backup.Entry) []byte {
	var file bytes.Buffer
	w, err := backup.NewWriter(&file, h)
	for _, g := range s.groups() {
		if err == nil {
			err = errors.Join(w.Begin(g), write(w, []byte(s[g.Name])), w.End())
		}
	}
	for _, e := range others {
		w.List(e)
	}
	if err == nil {
		_, err = w.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func write(w io.Writer, b []byte) error { _, err := w.Write(b); return err }

type stated struct {
	backup.Group
	state []byte
}

// readAll returns the intact groups of a backup, and whether all of it is intact.
func readAll(t testing.TB, b []byte) (h backup.Head, all []stated, whole bool) {
	r, err := backup.NewReader(bytes.NewReader(b))
	if err != nil {
		return h, nil, false
	}
	for rounds := 0; ; rounds++ {
		if rounds > len(b)+10 {
			t.Fatal("the reader does not come to an end")
		}
		g, err := r.Next()
		switch {
		case errors.Is(err, io.EOF):
			return r.Head, all, true
		case err != nil && !errors.Is(err, backup.ErrDamaged):
			return r.Head, all, false
		case err != nil:
			continue
		}
		if state, err := io.ReadAll(r); err == nil {
			all = append(all, stated{*g, state})
		}
	}
}
