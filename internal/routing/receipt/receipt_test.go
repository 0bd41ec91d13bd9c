package receipt

import (
	"reflect"
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/rsm/session"
)

func inSlot(g ident.GroupID, count, slot uint64) Receipt {
	return Receipt{Group: g, ID: group.CommandID{Session: 5, Sequence: count<<session.SlotBits | slot}}
}

func TestOutboxKeepsTheNewestReceiptOfEachSlot(t *testing.T) {
	var o Outbox
	firsts := []bool{
		o.Add(2, inSlot(9, 3, 0)), o.Add(2, inSlot(9, 2, 0)), o.Add(1, inSlot(8, 1, 0)),
		o.Add(2, inSlot(7, 1, 0)), o.Add(2, inSlot(9, 4, session.SessionSlots/2)), o.Add(1, inSlot(8, 6, 0)),
	}
	if !firsts[0] || slices.Contains(firsts[1:], true) {
		t.Errorf("Add asks for a timer: %v", firsts)
	}
	want := []Batch{
		{1, []Receipt{inSlot(8, 6, 0)}},
		{2, []Receipt{inSlot(7, 1, 0), inSlot(9, 3, 0), inSlot(9, 4, session.SessionSlots/2)}},
	}
	if got := o.Take(); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if first := o.Add(1, inSlot(8, 7, 0)); !first {
		t.Error("an outbox that was emptied asks for no timer")
	}
}

func TestOutboxIsBoundedAndItsBatchesCanBeRead(t *testing.T) {
	var o Outbox
	for g := range ident.GroupID(maxWaiting + 10) {
		o.Add(1, inSlot(g, 1, 0))
	}
	total := 0
	for _, b := range o.Take() {
		read, err := Decode(Append(nil, b.Receipts))
		if total += len(read); err != nil {
			t.Fatal(err)
		}
	}
	if total != maxWaiting {
		t.Errorf("%d receipts, want %d", total, maxWaiting)
	}
	if _, err := Decode(Append(nil, make([]Receipt, MaxBatch+1))); err == nil {
		t.Error("a batch beyond the limit is accepted")
	}
}

func FuzzDecode(f *testing.F) {
	valid := Append(nil, []Receipt{inSlot(1, 2, 3), {Group: 4, Name: "cart/ann"}})
	f.Add(valid)
	f.Add(valid[:len(valid)-1])
	f.Fuzz(func(t *testing.T, b []byte) {
		batch, err := Decode(b)
		if err != nil {
			return
		}
		if again, err := Decode(Append(nil, batch)); err != nil || !slices.Equal(again, batch) {
			t.Fatalf("%v became %v, %v", batch, again, err)
		}
	})
}
