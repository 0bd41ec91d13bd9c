package rowpatch

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/iotest"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/state/rsm/snaphead"
)

func stateAt(index uint64, all *rows.Memory) *State {
	head := snaphead.NewBuilder(nil, snaphead.Fixed{Index: index, Rules: feature.Tables.Since(), RowsFollow: true})
	return &State{Head: head.Finish(), Rows: all.Pinned(), Machine: []byte{'m', byte(index)}}
}

func whole(s *State) []byte {
	var b bytes.Buffer
	_ = s.Write(&b)
	return b.Bytes()
}

func patchOf(from, to *State, changed ...string) []byte {
	keys := make(rows.Keys)
	for _, key := range changed {
		keys.Set("t", []byte(key), nil)
	}
	var b bytes.Buffer
	_ = to.WritePatch(&b, DigestOf(from.Rows.Total().Sum), keys)
	return b.Bytes()
}

// threeStates differ at the key a, and then at b.
func threeStates(padding int) (first, second, third *State) {
	all := new(rows.Memory)
	all.Set("t", []byte("a"), []byte("1"))
	all.Set("t", []byte("padding"), make([]byte, padding))
	first = stateAt(1, all)
	all.Set("t", []byte("a"), nil)
	second = stateAt(2, all)
	all.Set("t", []byte("b"), []byte("3"))
	return first, second, stateAt(3, all)
}

func merge(base io.Reader, patches ...[]byte) ([]byte, error) {
	var readers []io.Reader
	for _, p := range patches {
		readers = append(readers, bytes.NewReader(p))
	}
	return io.ReadAll(Merge(base, readers))
}

func TestHazard491_AMergeIsRightOrFails(t *testing.T) {
	first, second, third := threeStates(10)
	older, newer := patchOf(first, second, "a"), patchOf(second, third, "b")
	base := func(s *State) io.Reader { return bytes.NewReader(whole(s)) }
	if got, err := merge(base(first), newer, older); err != nil || !bytes.Equal(got, whole(third)) {
		t.Fatalf("merged %q, want %q: %v", got, whole(third), err)
	}
	damaged := errors.New("damaged")
	for name, c := range map[string]struct {
		base    io.Reader
		patches [][]byte
		want    error
	}{
		"a patch is missing":        {base(first), [][]byte{newer}, ErrMismatch},
		"a patch lacks a key":       {base(first), [][]byte{patchOf(first, third, "b")}, ErrMismatch},
		"the patches are swapped":   {base(first), [][]byte{older, newer}, ErrMismatch},
		"a patch is cut off":        {base(first), [][]byte{newer, older[:len(older)-5]}, io.ErrUnexpectedEOF},
		"the base is empty":         {bytes.NewReader(nil), [][]byte{older}, io.ErrUnexpectedEOF},
		"the base fails at its end": {io.MultiReader(base(first), iotest.ErrReader(damaged)), [][]byte{older}, damaged},
	} {
		if _, err := merge(c.base, c.patches...); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}

func TestOnlyOneVersionOfLargeTablesHasADigest(t *testing.T) {
	small, _, _ := threeStates(10)
	first, second, _ := threeStates(MinBytes)
	twoVersions := bytes.NewBuffer(bytes.Clone(second.Head))
	_ = rows.Write(twoVersions, first.Rows, second.Rows)
	for name, c := range map[string]struct {
		state []byte
		want  Digest
	}{
		"large":        {whole(first), DigestOf(first.Rows.Total().Sum)},
		"small":        {state: whole(small)},
		"two versions": {state: twoVersions.Bytes()},
		"cut off":      {state: whole(first)[:MinBytes]},
		"no snapshot":  {state: []byte("anything")},
		"empty":        {},
	} {
		m := Measure(iotest.DataErrReader(bytes.NewReader(c.state)))
		if got, err := io.ReadAll(m); err != nil || !bytes.Equal(got, c.state) || m.Digest() != c.want {
			t.Errorf("%s: %d of %d bytes, digest %q, want %q: %v", name, len(got), len(c.state), m.Digest(), c.want, err)
		}
	}
	if _, err := io.ReadAll(Measure(iotest.TimeoutReader(bytes.NewReader(whole(first))))); err != iotest.ErrTimeout {
		t.Errorf("the error of the state has become %v", err)
	}
}

func FuzzPatch(f *testing.F) {
	first, second, third := threeStates(3)
	f.Add(whole(first), patchOf(second, third, "b"), patchOf(first, second, "a"))
	f.Fuzz(func(t *testing.T, base, newer, older []byte) {
		if got, err := io.ReadAll(Measure(bytes.NewReader(base))); err != nil || !bytes.Equal(got, base) {
			t.Fatalf("Measure has changed a state: %v", err)
		}
		merged, err := merge(bytes.NewReader(base), newer, older)
		if err != nil {
			return
		}
		in, restored := bytes.NewReader(merged), new(rows.Memory)
		h, _ := ReadHeader(bytes.NewReader(newer))
		if err = snaphead.SkipToRows(in); err == nil {
			_, err = restored.Read(in, nil, nil)
		}
		if err != nil || restored.Total() != h.To {
			t.Fatalf("the result has %+v, want %+v: %v", restored.Total(), h.To, err)
		}
	})
}
