package storage_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

// An edition has 800 kB of rows, so only the history is large enough to go to the disk.
const editionRows, editionLimit = 16, 16 << 20

// editionRow returns a row of an edition. Even rows are large and all new. Odd ones hardly change, so their versions are deltas.
func editionRow(n, edition int) scanRow {
	if n%2 == 0 {
		return newScanRow(n, fmt.Sprint(edition))
	}
	return scanRow{n, fmt.Sprint(edition), marked(fmt.Sprint(n), 1000)}
}

var (
	almanacs     = group.DefineObject("almanac", func() *int { return new(int) }).KeepHistory(time.Hour).MaxHistoryBytes(editionLimit)
	almanacRows  = group.Table(almanacs, "rows", func(r scanRow) int { return r.N })
	almanacLabel = group.Index(almanacRows, "label", func(r scanRow) string { return r.Label })
	almanacPrint = group.CommandWithMeta(almanacs, "print", func(m group.Meta, edition *int, next int) (_ group.None, err error) {
		*edition = next
		for n := 0; n < editionRows && err == nil; n++ {
			err = almanacRows.In(m).Put(editionRow(n, next))
		}
		return group.None{}, err
	})
	// almanacEdition fails unless the state, the index and all rows are of one edition.
	almanacEdition = group.QueryWithMeta(almanacs, "edition", func(m group.Meta, edition *int, _ group.None) (int, error) {
		right := 0
		for r, err := range almanacLabel.In(m).Only(fmt.Sprint(*edition)).All() {
			if err != nil {
				return 0, err
			}
			if want := editionRow(r.N, *edition); r.Label == want.Label && bytes.Equal(r.Bytes, want.Bytes) {
				right++
			}
		}
		if right != editionRows {
			return 0, fmt.Errorf("edition %d has %d right rows", *edition, right)
		}
		return *edition, nil
	})
)

// A press is a fleet with data directories and the almanac "a".
type press struct {
	scanning
	times []time.Time // of each edition
}

func startPress(t *testing.T, dirs ...string) *press {
	var configs []fleet.Config
	for _, dir := range dirs {
		configs = append(configs, fleet.Config{DataDir: dir, Types: []group.Type{almanacs}, CallTimeout: time.Minute})
	}
	return &press{scanning: scanning{&erasing{Fleet: fleettest.StartWith(t, configs...), T: t, Dirs: dirs}}}
}

func (p *press) history() view.History {
	p.T.Helper()
	h, err := historyOf(p.T, p.Node(0), "a")
	p.Must(err)
	return h
}

func (p *press) print(editions int) {
	p.T.Helper()
	for range editions {
		_, err := almanacPrint.Call(p.T.Context(), p.Node(0), "a", len(p.times))
		p.Must(err)
		h := p.history()
		if len(h.Changes) == 0 {
			p.T.Fatalf("the history lacks edition %d: %+v", len(p.times), h)
		}
		at := h.Changes[0].Time
		p.expectEdition(0, len(p.times), group.AsOf(at)) // so the next one has a later time
		p.times = append(p.times, at)
	}
}

func (p *press) expectEdition(node, want int, opts ...group.CallOption) {
	p.T.Helper()
	if got, err := almanacEdition.Call(p.T.Context(), p.Node(node), "a", group.None{}, opts...); got != want || err != nil {
		p.T.Fatalf("node %d has edition %d, want %d: %v", node, got, want, err)
	}
}

// expectPast checks that the editions from first on can be read through a node, and that the others are refused for a reason.
func (p *press) expectPast(node, first int, why string, opts ...group.CallOption) {
	p.T.Helper()
	for edition, at := range p.times {
		past := append([]group.CallOption{group.AsOf(at)}, opts...)
		if edition >= first {
			p.expectEdition(node, edition, past...)
			continue
		}
		got, err := almanacEdition.Call(p.T.Context(), p.Node(node), "a", group.None{}, past...)
		if !errors.Is(err, group.ErrNoHistory) || !strings.Contains(err.Error(), why) {
			p.T.Fatalf("the time of edition %d has %d, %v; want an error with %q", edition, got, err, why)
		}
	}
}

// expectSpaceBack lets all history that is on the disk of a node leave the window, while that of the next two editions stays.
func (p *press) expectSpaceBack(node int) {
	p.T.Helper()
	p.Must(p.Node(0).Erase(p.T.Context())) // it takes all rows into files
	if _, size := p.files(node, "*.sst"); size < editionLimit/2 {
		p.T.Fatalf("the files have only %d bytes", size)
	}
	last := len(p.times) - 1
	p.Advance(30 * time.Minute)
	p.print(2)
	p.Advance(45 * time.Minute)
	eventually(p.T, "the space is free", func() bool { _, size := p.files(node, "*.sst"); return size < editionLimit/4 })
	eventually(p.T, "all old segments are trimmed", func() bool { return !p.history().Since.Before(p.times[last]) })
	p.expectPast(node, last+1, "left the window", group.Local())
}

func TestHistoryOnDiskIsMovedBackedUpAndTrimmed(t *testing.T) {
	p, ctx := startPress(t, threeFolders(t)...), t.Context()
	p.Must(p.Node(0).AddConsensusGroup(ctx, "a", 2, almanacs))
	p.print(8) // a segment is complete after six editions, or after a quarter of an hour
	p.Advance(20 * time.Minute)
	p.print(4)
	p.expectPast(0, 0, "")

	p.Stop(0, 1, 2)
	p.Start(0, 1, 2)
	p.expectPast(0, 0, "")
	full, _ := backUp(t, p.Node(0), view.BackupOptions{})

	left := p.Leader("a")
	stay := []int{(left + 1) % 3, (left + 2) % 3}
	p.Must(p.Node(0).Drain(ctx, p.Node(left).Name()))
	p.print(2)
	for _, node := range stay {
		eventually(t, "the member has moved", func() bool { m := p.memberOn(node, "a"); return !m.Receiving && m.Role != "learner" })
		p.expectPast(node, 0, "", group.Local())
	}

	if r := rewind(t, p.Node(stay[0]), view.RewindOptions{Name: "a", To: p.times[1]}); r.Failure != "" {
		t.Fatalf("%+v", r)
	}
	p.expectEdition(0, 1)

	p.print(9) // this exceeds the limit, so the first segment goes
	if h := p.history(); h.Bytes > editionLimit {
		t.Errorf("the history has %d bytes", h.Bytes)
	}
	for _, node := range stay {
		p.expectPast(node, 6, "size limit", group.Local())
	}
	changed, _ := backUp(t, p.Node(0), view.BackupOptions{Since: bytes.NewReader(full)})
	whole, _ := backUp(t, p.Node(0), view.BackupOptions{})
	if len(changed) >= len(whole) {
		t.Errorf("the incremental backup has %d bytes, and a full one %d", len(changed), len(whole))
	}

	next := startPress(t, t.TempDir())
	next.Advance(p.Now().Sub(next.Now()) + time.Minute)
	restored(t, next.Node(0), view.RestoreOptions{}, changed, full)
	next.times = append(next.times, p.times...)
	next.expectEdition(0, len(p.times)-1)
	next.print(2)
	next.expectPast(0, len(p.times), "restored")

	p.expectSpaceBack(stay[0])
	next.expectSpaceBack(0)
}
