package engine

import (
	"iter"
	"testing"

	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// A member writes a snapshot, and meanwhile installs a newer one. The older one does not replace the newer one.
func TestHazard25_OlderSnapshotDoesNotReplaceANewerOne(t *testing.T) {
	h := newByHand(t)
	if err := h.Lifecycle.Start(oneOfThree); err != nil {
		t.Fatal(err)
	}
	h.settle()
	m := h.member(g1)
	older, err := h.kept.CreateSnapshot(m.spec.Key())
	if err != nil {
		t.Fatal(err)
	}
	sendSum(t, h.Host, oneOfThree, 20, 200)
	h.settle()
	meta := oneOfThree.InitialMeta()
	meta.Index = 10
	committed := make(chan error, 1)
	m.disk.Commit(durable.Written{Writer: older}, meta, durable.Vote{}, func(err error) { committed <- err })
	if err := <-committed; err != nil {
		t.Fatal(err)
	}
	if have, _, err := h.kept.SnapshotInfo(m.spec.Key()); err != nil || have.Index != 20 {
		t.Fatalf("snapshot of %d, %v", have.Index, err)
	}
}

// damagedRecords is a store that cannot read the records of its members.
type damagedRecords struct{ store.Store }

func (s damagedRecords) MemberPages() iter.Seq2[[]store.MemberRecord, error] {
	all, err := store.Members(s.Store)
	for i := range all {
		all[i].Record, all[i].Err = nil, store.ErrCorrupt
	}
	return func(yield func([]store.MemberRecord, error) bool) { yield(all, err) }
}

// If a member's record is damaged, its log is kept: it may be all that is left of the group.
func TestHazard33_LogOfADamagedMemberIsKept(t *testing.T) {
	h := newByHand(t)
	h.threeEntries(oneOfThree)
	whole := h.kept
	h.kept = damagedRecords{whole}
	h.boot()
	h.settle()
	if err := h.log.Close(); err != nil {
		t.Fatal(err)
	}
	h.kept = whole
	h.boot()
	h.settle()
	for h.StepApply() {
	}
	if index, _, err := h.Calls.Applied(g1); err != nil || index != 12 {
		t.Fatalf("applied up to %d, %v", index, err)
	}
}

// If the process crashes after a snapshot was installed and before the log was reset, the next start resets the log.
func TestHazard26_CrashBetweenSnapshotAndLog(t *testing.T) {
	h := newByHand(t)
	h.threeEntries(oneOfThree)
	h.boot()
	h.settle()
	sendSum(t, h.Host, oneOfThree, 20, 200)
	for h.StepLoop(0) {
	}
	if !h.StepSnapshots() {
		t.Fatal("no snapshot is being installed")
	}
	h.fs.Crash(nil)
	h.boot()
	h.settle()
	h.receive(21)
	if got, _ := h.log.Load(h.member(g1).disk.LogKey()); got.Base != 20 || got.Last != 21 {
		t.Fatalf("on disk: %+v", got)
	}
}

// A late Unfence may come after a later recovery has begun, or while the group is being removed. It changes neither.
func TestHazard38_LateUnfenceUndoesNothing(t *testing.T) {
	h := newByHand(t)
	if err := h.Lifecycle.Start(oneOfThree); err != nil {
		t.Fatal(err)
	}
	h.settle()
	fence := func(number uint64) {
		t.Helper()
		m := h.member(g1)
		m.loop.callWait(func() { m.fenced = number; m.publish() })
		if err := m.saveRecord(); err != nil {
			t.Fatal(err)
		}
	}
	unfence := func(number, want uint64) {
		t.Helper()
		if err := h.Snapshots.Unfence(g1, number); err != nil {
			t.Fatal(err)
		}
		if err := h.log.Close(); err != nil {
			t.Fatal(err)
		}
		h.boot()
		if info, _ := h.Directory.Info(g1); info.Fenced != want {
			t.Fatalf("after the end of recovery %d the member is fenced for %d, want %d", number, info.Fenced, want)
		}
	}
	fence(3)
	unfence(2, 3)
	unfence(3, 0)
	fence(3)
	m := h.member(g1)
	if err := m.disk.Destroy(); err != nil {
		t.Fatal(err)
	}
	if err := h.Snapshots.Unfence(g1, 3); err != nil {
		t.Fatal(err)
	}
	if err := m.saveRecord(); err == nil {
		t.Error("a removed member was recorded again")
	}
	if all, err := store.Members(h.kept); err != nil || len(all) > 0 {
		t.Fatalf("the store has %v, %v", all, err)
	}
}
