package fleet_test

import (
	"bytes"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

// A cash register has its balance twice: in its state, and as the sum of its rows.
type registerRow struct{ Number, Amount int }

var (
	registers    = group.DefineObject("register", func() *int { return new(int) }).OnDemand(group.OnDemand{})
	registerRows = group.Table(registers, "rows", func(r registerRow) int { return r.Number })
	registerBook = group.CommandWithMeta(registers, "book", func(m group.Meta, balance *int, r registerRow) (int, error) {
		*balance += r.Amount
		return *balance, registerRows.In(m).Put(r)
	})
	registerClose = group.Command0WithMeta(registers, "close", func(m group.Meta, _ *int) (int, error) {
		group.End(m)
		return 0, nil
	})
	registerSums = group.Query0WithMeta(registers, "sums", func(m group.Meta, balance *int) ([2]int, error) {
		sums := [2]int{*balance}
		for r := range registerRows.In(m).All() {
			sums[1] += r.Amount
		}
		return sums, nil
	})
)

// shop moves money between registers, and writes a series of increments.
type shop struct {
	*testing.T
	writer   *fleet.Node
	payments int
	parent   *backup.Parent
	files    [][]byte // the newest first
}

func (s *shop) pay(from, to string) {
	s.Helper()
	s.payments++
	noErrors(s.T, transact(s.Context(), s.writer,
		registerBook.On(from, registerRow{s.payments, -1}), registerBook.On(to, registerRow{s.payments, 1})))
}

func (s *shop) link() {
	s.Helper()
	var file bytes.Buffer
	link, err := fleet.NextLink(testbed.WithTime(s.T), s.writer, &file, s.parent)
	if err != nil || (s.parent != nil && !link.IsPoint()) {
		s.Fatalf("a link: %+v, %v", link.Backup, err)
	}
	s.parent, s.files = link.Parent, append([][]byte{file.Bytes()}, s.files...)
}

// backUpAround makes a backup, and calls f after its cut and before it has read any state.
func (s *shop) backUpAround(n *fleet.Node, f func()) []byte {
	s.Helper()
	var cut uint64
	file := hookedFile{before: sync.OnceFunc(func() {
		cut = fleet.CutOf(n)
		f()
	})}
	made, err := n.Backup(s.Context(), &file, view.BackupOptions{})
	if err != nil || !testbed.IsFlawless(&made) || cut%2 == 0 {
		s.Fatalf("the backup: %+v, %v", made, err)
	}
	return file.Bytes()
}

func (s *shop) expect(want map[string]int, files ...[]byte) {
	s.Helper()
	n := fleettest.Start(s.T, 1, registers).Node(0)
	restored(s.T, n, view.RestoreOptions{}, files...)
	for name, balance := range want {
		if sums, err := registerSums.Call(testbed.WithTime(s.T), n, name); err != nil || sums != [2]int{balance, balance} {
			s.Errorf("%s has %d, %v; want %d", name, sums, err, balance)
		}
	}
}

// interrupt lets increments overtake a backup. A backup that had to start over would have the later payments.
func (s *shop) interrupt(manual *fleet.Node) {
	s.pay("busy", "ending")
	s.pay("busy", "late")
	s.link()
	file := s.backUpAround(manual, func() {
		s.pay("busy", "ending")
		_, err := registerClose.Call(s.Context(), s.writer, "ending")
		noErrors(s.T, err)
		s.link()
		s.pay("late", "busy") // its first request since the backup began
		s.link()
		s.pay("late", "busy")
		s.link()
	})
	s.expect(map[string]int{"busy": -2, "ending": 1, "late": 1}, file)
	s.expect(map[string]int{"busy": -1, "ending": 0, "late": -1}, s.files...)
	s.link()
	if fleet.CutOf(s.writer)%2 != 0 {
		s.Error("the next increment does not end its cut")
	}
}

func TestHazard492_IncrementsGoOnDuringABackup(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		manual int
		down   bool
	}{"on the same node": {}, "on another node": {manual: 1}, "while a node is down": {manual: 1, down: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fleettest.Synctest(t, func(t *testing.T) {
				f := fleettest.Start(t, 3, registers)
				s := &shop{T: t, writer: f.Node(0)}
				s.pay("x", "y")
				if c.down {
					f.Stop(2)
				}
				s.interrupt(f.Node(c.manual))
			})
		})
	}
}

func TestHazard492_IncrementsGoOnDuringABackupOfRowsOnDisk(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t, "spilling")
	cfg.Types = []group.Type{registers}
	n, err := fleet.OpenSpilling(patiently(t), cfg)
	noErrors(t, err)
	defer func() { noErrors(t, n.Close()) }()
	noErrors(t, n.Activate(patiently(t), "z"))
	(&shop{T: t, writer: n}).interrupt(n)
}

func TestHazard492_AnEndedObjectLingersForTheLongCutOnly(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		f := fleettest.Start(t, 1, registers)
		s := &shop{T: t, writer: f.Node(0)}
		s.pay("busy", "ending")
		s.link()
		increments := func(count int) {
			for range count {
				s.link()
				time.Sleep(10 * time.Second)
			}
		}
		file := s.backUpAround(s.writer, func() {
			s.pay("busy", "ending")
			_, err := registerClose.Call(t.Context(), s.writer, "ending")
			noErrors(t, err)
			increments(5) // the object looks twice whether the backup is over
		})
		s.expect(map[string]int{"busy": -1, "ending": 1}, file)
		increments(12)
		if made, err := s.writer.Backup(t.Context(), io.Discard, view.BackupOptions{}); err != nil || made.Groups != 1 {
			t.Errorf("the object still lingers: %+v, %v", made, err)
		}
	})
}
