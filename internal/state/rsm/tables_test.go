package rsm

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/backupcut"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

// The commands of numbers: add one row, add a thousand, delete the first one, end; and its query.
var addOne, addMany, deleteOne, endAll, countAll = []byte("\x03add\x01"), []byte("\x03add\xcd\x03\xe8"), []byte("\x03add\xff"), []byte("\x03add\x00"), []byte("\x05count\x80")

func numbers(indexed bool) group.Type {
	d := group.DefineObject("t", func() *int { return new(int) })
	table := group.Table(d, "numbers", func(n int) int { return n })
	count := func(m group.Meta) (int, error) { return table.In(m).Count() }
	if indexed {
		negated := group.Index(table, "negated", func(n int) int { return -n })
		count = func(m group.Meta) (int, error) { return negated.In(m).Count() }
	}
	group.CommandWithMeta(d, "add", func(m group.Meta, last *int, n int) (_ int, err error) {
		if n == 0 {
			group.End(m)
		}
		for _, _, err = table.In(m).DeleteFirst(-n); n > 0 && err == nil; n-- {
			*last++
			err = table.In(m).Put(*last)
		}
		return 0, err
	})
	group.QueryWithMeta(d, "count", func(m group.Meta, _ *int, _ group.None) (int, error) { return count(m) })
	return d
}

// lead has a leader evaluate and apply one entry. It returns the error of the last item.
func lead(t *testing.T, s *State, l trial.Leader, commands ...[]byte) (entry []byte, err error) {
	t.Helper()
	items := []protocol.Item{{Kind: protocol.ItemChecksum, Body: make([]byte, 8)}} // passes a lock
	for _, c := range commands {
		items = append(items, protocol.Item{Body: c})
	}
	before := s.Object.Rows().Total()
	e, err := s.EvaluateAs(l, s.Time+2e9, items, false)
	if err != nil || s.Object.Rows().Total() != before {
		t.Fatalf("the evaluation has changed %+v to %+v: %v", before, s.Object.Rows().Total(), err)
	}
	out := apply(t, s, e.Entry)
	return e.Entry, errorOf(out[len(out)-1])
}

func withNumbers(t *testing.T, commands ...[]byte) *State {
	s := newState(numbers(false))
	s.Name = "g"
	if _, err := lead(t, s, trial.Leader{Rules: feature.Newest}, commands...); err != nil {
		t.Fatal(err)
	}
	return s
}

func beginCut(t *testing.T, s *State, number uint64) {
	nothing := protocol.Chores(nil)
	apply(t, s, evaluate(t, s, s.Time, protocol.Item{Kind: protocol.ItemRequest, Body: protocol.Terms{Cut: number}.Item(nothing.Encode())}).Entry)
}

// transplanted returns the group with a name that begins with a snapshot.
func transplanted(t *testing.T, snapshot io.Reader, name string) *State {
	t.Helper()
	first, s := newState(numbers(false)), newState(numbers(false))
	first.Name, s.Name = name, name
	head, err := first.Transplant(snapshot, 0)
	if err = errors.Join(err, s.Restore(io.MultiReader(bytes.NewReader(head), snapshot), 1)); err != nil {
		t.Fatal(err)
	}
	return s
}

func expectRows(t *testing.T, s *State, now, atCut int64) {
	t.Helper()
	snapshot, _, _, err := backupcut.AtCut(bytes.NewReader(snapshotOf(t, s)), 1)
	if err != nil {
		t.Fatal(err)
	}
	if a, b := s.Object.Rows().Size("numbers").Rows, transplanted(t, snapshot, "g").Object.Rows().Size("numbers").Rows; a != now || b != atCut {
		t.Fatalf("%d rows, and %d at the cut; want %d and %d", a, b, now, atCut)
	}
}

func TestWriteBodyWritesWhatCaptureDoes(t *testing.T) {
	cut := withNumbers(t, addMany)
	beginCut(t, cut, 1)
	if _, err := lead(t, cut, trial.Leader{Rules: feature.Newest}, deleteOne); err != nil {
		t.Fatal(err)
	}
	for i, s := range []*State{withNumbers(t), withNumbers(t, addOne, deleteOne), withNumbers(t, addMany), cut} {
		got := bytes.NewBuffer(s.Head())
		if err := s.WriteBody(got, feature.Newest); err != nil || !bytes.Equal(got.Bytes(), snapshotOf(t, s)) {
			t.Errorf("state %d has other bytes than its snapshot: %v", i, err)
		}
	}
}

// The backup may have the key in its former owner, so it must not have it in an object that was created meanwhile.
func TestHazard494_ANewObjectSavesItsStateBeforeItsFirstKey(t *testing.T) {
	d := group.DefineObject("t", func() *int { return new(int) })
	group.GlobalStateIndex(d, "keys", func(key int) int { return key }).Unique()
	group.Command(d, "add", func(key *int, n int) (int, error) { *key += n; return *key, nil })
	s := newState(d)
	s.Name = "g"
	duringBackup := trial.Leader{Rules: feature.Newest, Cut: 1}
	for taken := false; !taken; {
		e, err := s.EvaluateAs(duringBackup, s.Time+2e9, []protocol.Item{{Body: addOne}}, false)
		if err != nil {
			t.Fatal(err)
		}
		if taken = e.Items > 0; taken && (e.Claims == nil || s.Cut.Number() != 1) {
			t.Fatalf("the command claims %v, and the object has saved its state for cut %d", e.Claims, s.Cut.Number())
		}
		apply(t, s, e.Entry)
	}
}

func TestTheCutKeepsItsRows(t *testing.T) {
	s := withNumbers(t, addMany)
	beginCut(t, s, 1)
	lead(t, s, trial.Leader{}, addOne, addOne, deleteOne)
	if expectRows(t, s, 1001, 1000); len(s.Head()) > 1000 {
		t.Errorf("the head has %d bytes", len(s.Head()))
	}
	expectRows(t, transplanted(t, bytes.NewReader(snapshotOf(t, s)), "g"), 1001, 1000)
	machine := bytes.NewBuffer(snapshotOf(t, s))
	if err := SkipHead(machine); err != nil || !bytes.Equal(machine.Bytes(), s.Object.Data()) {
		t.Errorf("the machine's part is %.20x: %v", machine.Bytes(), err)
	}
	over := restored(t, s, s.Type)
	if lead(t, over, trial.Leader{Cut: 2}); over.Cut.KeepsRowsForBackup() {
		t.Error("the rows are kept after the backup")
	}

	lead(t, s, trial.Leader{}, endAll)
	expectRows(t, restored(t, s, s.Type), 0, 1000)
	other := withNumbers(t, addOne)
	beginCut(t, other, 1)
	for own, heir := range []*State{newState(s.Type), other} {
		remains, err := ReadRemains(bytes.NewReader(snapshotOf(t, s)), "g")
		if err != nil {
			t.Fatal(err)
		}
		both, err := remains.Inherit(bytes.NewReader(snapshotOf(t, heir)), true)
		if err != nil {
			t.Fatal(err)
		}
		expectRows(t, transplanted(t, both, "g"), int64(own), 1000)
	}
}

func TestFollowersApplyRowsAsBytes(t *testing.T) {
	s := withNumbers(t, addMany, addMany)
	lacking, diverged := restored(t, s, group.DefineObject("t", func() *int { return new(int) })), restored(t, s, s.Type)
	entry, _ := lead(t, s, trial.Leader{}, addOne)
	if apply(t, lacking, entry); len(entry) > 150 || lacking.Object.Rows().Total() != s.Object.Rows().Total() {
		t.Errorf("an entry of %d bytes has led to %+v and %+v", len(entry), lacking.Object.Rows().Total(), s.Object.Rows().Total())
	}
	diverged.Object.Store().Set("other", []byte("key"), []byte{})
	if err := diverged.Apply(s.Index, entry, nil); !errors.Is(err, protocol.ErrDiffers) {
		t.Errorf("a member with other rows: %v", err)
	}
}

func TestTablesWaitForTheUpgrade(t *testing.T) {
	s := newState(numbers(false))
	entry, err := lead(t, s, trial.Leader{Rules: feature.Release3}, addOne)
	if !errors.Is(err, group.ErrStateMismatch) || entry[0] != evaluatedVersion || s.Head()[0] != taggedSnapshot || s.Object.Rows() != rows.None {
		t.Errorf("entry of version %d, snapshot of version %d: %v", entry[0], s.Head()[0], err)
	}
}

func TestTheDuplicatesThatAreLeftAreShown(t *testing.T) {
	d := group.DefineObject("t", func() *int { return new(int) })
	table := group.Table(d, "numbers", func(n int) int { return n })
	group.Index(table, "quarter", func(n int) int { return n / 4 }).Unique()
	group.CommandWithMeta(d, "add", func(m group.Meta, _ *int, _ int) (n int, err error) {
		n, _, err = table.In(m).DeleteFirst(1)
		return n, err
	})
	s := restored(t, withNumbers(t, addOne, addOne, addOne, addOne, addOne), d)
	for _, want := range []string{"0", "1", "1", ""} {
		if lead(t, s, trial.Leader{}, deleteOne); s.Tables()[0].Indexes[0].Example != want {
			t.Fatalf("%+v, want the key %q", s.Tables(), want)
		}
	}
}

type others struct {
	tables.Alone
	older, short bool
}

func (o others) AllHavePrefix(string, string) bool { return !o.older }

func (o others) AllHave(string, string) bool { return !o.older }
func (others) ShortOfSpace() bool            { return false }
func (o others) ShortOfMemory(int64) bool    { return o.short }

func TestALargeIndexIsBuiltInSteps(t *testing.T) {
	s := restored(t, withNumbers(t, addMany, addMany, addMany, addMany), numbers(true))
	s.Name = "g"
	expect := func(entries int64, due bool, want error) {
		t.Helper()
		_, err := s.Query(countAll, feature.Newest)
		if got := s.Object.Rows().Size("numbers\x00negated").Rows; got != entries || s.UpkeepDue() == s.Time != due || !errors.Is(err, want) {
			t.Fatalf("%d entries, due at %d: %v", got, s.UpkeepDue(), err)
		}
	}
	lead(t, s, trial.Leader{Members: others{older: true}})
	expect(0, false, group.ErrIndexNotReady)
	lead(t, s, trial.Leader{}, addOne)
	expect(1001, true, group.ErrIndexNotReady)
	if _, err := lead(t, s, trial.Leader{Members: others{short: true}}, deleteOne, addOne); !errors.Is(err, group.ErrNoMemory) || s.Tables()[0].Failure == "" {
		t.Fatalf("short of memory: %v, %+v", err, s.Tables())
	}
	expect(1000, false, group.ErrIndexNotReady)
	steps := typedef.StepsFormat.Append(nil, typedef.Steps{{Group: "g", Type: "t", Body: deleteOne}})
	prepare := protocol.Prepare{Transaction: protocol.ID{1}, Coordinator: "a", Steps: steps}
	if _, err := serveRequest(t, s, prepare.Request()); err != nil {
		t.Fatal(err)
	}
	lead(t, s, trial.Leader{})
	expect(1000, false, group.ErrIndexNotReady)
	lock, _ := transaction.LockOf(&s.Ledger, protocol.ID{1})
	resolve := protocol.Resolve{Transaction: protocol.ID{1}, LockToken: lock.Token}
	if _, err := serveRequest(t, s, resolve.Request()); err != nil {
		t.Fatal(err)
	}
	for range 4 {
		lead(t, s, trial.Leader{})
	}
	expect(3999, false, nil)
}

func TestUpkeepGoesOnAfterFailuresAndBetweenTransactions(t *testing.T) {
	s := restored(t, withNumbers(t, addMany, addMany), numbers(true))
	s.Name = "g"
	if entry, err := lead(t, s, trial.Leader{DiskFull: true}, deleteOne); err != nil || len(entry) > 300 {
		t.Fatalf("an entry of %d bytes on a full disk: %v", len(entry), err)
	}
	if lead(t, s, trial.Leader{Members: others{short: true}}); s.UpkeepDue() == 0 {
		t.Fatal("a first step that has failed is never tried again")
	}
	item := func(r protocol.Request) protocol.Item {
		return protocol.Item{Kind: protocol.ItemRequest, Body: protocol.Terms{}.Item(r.Encode())}
	}
	steps := typedef.StepsFormat.Append(nil, typedef.Steps{{Group: "g", Type: "t", Body: addOne}})
	for n := range byte(6) {
		release, next := protocol.Resolve{Transaction: s.Ledger.Holder()}.Request(), protocol.Prepare{
			Transaction: protocol.ID{1 + n}, Coordinator: "a", Steps: steps,
		}.Request()
		apply(t, s, evaluate(t, s, s.Time+2e9, item(release), item(next)).Entry)
	}
	if _, err := s.Query(countAll, feature.Newest); err != nil {
		t.Errorf("while transactions follow each other: %v", err)
	}
}
