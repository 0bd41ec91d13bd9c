package backup_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/state/rsm/rowpatch"
	"github.com/raftfleet/raftfleet/internal/state/rsm/snaphead"
)

// largeObject is the only group in a series of backups.
type largeObject struct {
	rows    rows.Memory
	index   uint64
	changed rows.Keys // since the last backup; nil if that is not known
	down    bool
	breakAt int      // the number of the read that fails halfway
	files   [][]byte // the newest first
	list    []backup.Entry
	store   func(plain []byte) []byte // may be nil
}

func (o *largeObject) set(count, size int) {
	o.index++
	for i := range count {
		key := fmt.Appendf(nil, "%04d", (int(o.index)*7+i*13)%2000)
		o.rows.Set("t", key, []byte(noise(byte(int(o.index)+i), size)))
		if o.changed != nil {
			o.changed.Set("t", key, nil)
		}
	}
}

func (o *largeObject) state() *rowpatch.State {
	head := snaphead.NewBuilder(nil, snaphead.Fixed{Index: o.index, Rules: feature.Tables.Since(), RowsFollow: true})
	return &rowpatch.State{Head: head.Finish(), Rows: &o.rows, Machine: fmt.Append(nil, o.index)}
}

func (o *largeObject) read(_ context.Context, g *backup.Group, use func(io.Reader) error) error {
	var b bytes.Buffer
	switch {
	case o.down:
		return errors.New("no leader")
	case g.PatchFrom == "":
		_ = o.state().Write(&b)
	case o.changed == nil:
		return errors.New("no patch")
	default:
		_ = o.state().WritePatch(&b, g.PatchFrom, o.changed)
	}
	if o.breakAt--; o.breakAt == 0 {
		return use(io.MultiReader(io.LimitReader(&b, int64(b.Len()/2)), failing{}))
	}
	return use(&b)
}

// backUp adds a file, and checks where it has the state.
func (o *largeObject) backUp(t *testing.T, want backup.Place) {
	t.Helper()
	var out bytes.Buffer
	h := head(len(o.files) + 1)
	if h.Sparse = len(o.files) > 0; h.Sparse {
		h.Base = &backup.Base{ID: head(len(o.files)).ID}
	}
	w := must(backup.NewWriterOn(&out, h, o.list))
	groups := []backup.Group{{Name: "large", ID: 2, Index: o.index}}
	job := backup.Job{Groups: groups, Base: o.list, Read: o.read, Sparse: h.Sparse}
	must(job.Run(t.Context(), scheduler.NewScope(scheduler.System), w))
	must(w.Close())
	file := out.Bytes()
	if o.store != nil {
		file = o.store(file)
	}
	o.files = slices.Insert(o.files, 0, file)
	if !o.down {
		o.changed = make(rows.Keys)
	}
	if o.list = must(backup.ReadParent(bytes.NewReader(file))).Entries; o.list[0].Place != want {
		t.Fatalf("file %d has the place %q, want %q", len(o.files), o.list[0].Place, want)
	}
}

func (o *largeObject) expect(t *testing.T, files ...[]byte) {
	t.Helper()
	var want bytes.Buffer
	_ = o.state().Write(&want)
	got, r, err := restore(t, false, files...)
	if err != nil || got["large"] != want.String() || r.Groups != 1 || len(r.Damaged) > 0 {
		t.Fatalf("from %d files: %d of %d bytes, %+v, %v", len(files), len(got["large"]), want.Len(), r, err)
	}
}

func TestHazard491_PatchesOfRowsAndOfChunksMix(t *testing.T) {
	o := new(largeObject)
	o.set(1100, 1000)
	o.backUp(t, backup.Here)
	for _, step := range []struct {
		change func()
		want   backup.Place
	}{
		{func() { o.set(1, 10); o.changed = nil }, backup.Patched},
		{func() {}, backup.InBase},
		{func() { o.set(5, 1000) }, backup.RowsPatched},
		{func() {}, backup.InBase},
		{func() { o.set(0, 0) }, backup.RowsPatched},
		{func() { o.set(20, 60_000) }, backup.RowsPatched},
		{func() { o.set(20, 60_000); o.breakAt = 2 }, backup.Here},
		{func() { o.set(5, 1000) }, backup.RowsPatched},
	} {
		step.change()
		o.backUp(t, step.want)
		o.expect(t, o.files...)
	}
}

func TestAPatchFollowsABackupThatLacksTheGroup(t *testing.T) {
	o := new(largeObject)
	o.set(1100, 1000)
	o.backUp(t, backup.Here)
	o.set(5, 1000)
	o.down = true
	o.backUp(t, backup.Missing)
	o.backUp(t, backup.Missing)
	o.down = false
	o.backUp(t, backup.RowsPatched)
	o.expect(t, o.files...)
}

func TestHazard491_ADamagedPatchNeverGivesAnOlderState(t *testing.T) {
	o := new(largeObject)
	o.set(1100, 1000)
	o.backUp(t, backup.Here)
	for range 2 {
		o.set(300, 1000) // so that the list is in another block
		o.backUp(t, backup.RowsPatched)
	}
	for i, file := range o.files {
		file[len(file)/3]++
		if got, r, err := restore(t, true, o.files...); err != nil || len(got) != 0 || len(r.Damaged) != 1 {
			t.Errorf("after damage of file %d: %+v, %v", i, r, err)
		}
		file[len(file)/3]--
	}
	o.set(1, 10)
	clear(o.changed)
	o.backUp(t, backup.RowsPatched)
	if _, _, err := restore(t, false, o.files...); !errors.Is(err, backup.ErrDamaged) {
		t.Errorf("with a patch that lacks a row: %v", err)
	}
}

func TestManyEncryptedPatchesAreMerged(t *testing.T) {
	public, private := newKeys()
	o := &largeObject{store: func(plain []byte) []byte {
		var file bytes.Buffer
		return must(&file, public.Encrypt(&file, func(w io.Writer) error { return write(w, plain) })).Bytes()
	}}
	o.set(1100, 1000)
	o.backUp(t, backup.Here)
	for range 40 {
		o.set(3, 1000)
		o.backUp(t, backup.RowsPatched)
	}
	var plain [][]byte
	for _, file := range o.files {
		plain = append(plain, must(io.ReadAll(private.Decrypt(bytes.NewReader(file)))))
	}
	o.expect(t, plain...)
}
