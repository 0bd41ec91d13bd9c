package durable

import (
	"io"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

func newMember(t *testing.T) (*Member, *Disk) {
	d := &Disk{Store: store.OpenMemory(""), Exec: scheduler.System, Manual: true}
	r, m := &Record{Spec: Spec{Group: 7, Member: 1, InitialVoters: []Peer{{1, 1}}}}, new(Member)
	if err := d.Save(r); err != nil {
		t.Fatal(err)
	}
	m.Init(d, &r.Spec, r)
	return m, d
}

func commit(t *testing.T, m *Member, index uint64, body string) (err error) {
	w, err := m.disk.Store.CreateSnapshot(m.spec.Key())
	if err == nil {
		_, err = io.WriteString(w, body)
	}
	if err != nil {
		t.Fatal(err)
	}
	meta := m.spec.InitialMeta()
	meta.Index = index
	m.Commit(Written{Writer: w, Size: int64(len(body))}, meta, Vote{}, func(result error) { err = result })
	return err
}

func TestWhichSnapshotReplacesAnother(t *testing.T) {
	m, _ := newMember(t)
	for _, step := range []struct {
		index      uint64
		damaged    bool
		body, want string
	}{
		{5, false, "first", "first"},
		{4, true, "older", "first"},
		{5, false, "as old", "first"},
		{5, true, "mended", "mended"},
		{6, false, "newer", "newer"},
	} {
		m.SetDamaged(step.damaged)
		err := commit(t, m, step.index, step.body)
		if err != nil || m.disk.OpenSmall(m.spec.Key()).Body.String() != step.want {
			t.Fatalf("%+v: %v", step, err)
		}
	}
}

func TestADestroyedMemberWritesNothing(t *testing.T) {
	m, d := newMember(t)
	if err := m.Destroy(); err != nil {
		t.Fatal(err)
	}
	recorded, saved := m.SaveIdle(IdleMark{Index: 3}, func() uint64 { return 0 }), commit(t, m, 3, "late")
	if left, _ := store.Members(d.Store); recorded != ErrDestroyed || saved != ErrDestroyed || len(left) > 0 || m.Mark().Index != 0 {
		t.Errorf("record: %v; snapshot: %v; left: %v; mark: %v", recorded, saved, left, m.Mark())
	}
}
