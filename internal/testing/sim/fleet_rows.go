package sim

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/state/rsm/backupcut"
	"github.com/raftfleet/raftfleet/internal/state/rsm/snaphead"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/testing/crashkv"
)

// rowOptions gives each process of a node another threshold for its rows.
func (m *machine) rowOptions(defaults rowstore.Options) rowstore.Options {
	n, d := m.node, m.node.disk
	if d.volume != nil {
		return d.volume.rowOptions()
	}
	if !m.f.plan.rowsOnDisk {
		return defaults
	}
	d.rows.Fault, d.rows.Tight = d.changeRows, func() bool { return d.full && n.place%2 == 0 }
	m.watchSets(nil)
	o := d.rows.Options(m.f.plan.Seed+n.boot<<32, uint64(n.place))
	o.CopyRate = m.f.plan.copyRate
	return o
}

// changeRows is called before every write and sync of rows. In a third of the seeds, some writes find no space although the log does.
func (d *disk) changeRows(op crashkv.Op) error {
	w := d.n.w
	if err := d.pass(op.Kind); err != nil {
		return err
	}
	scarce := w.plan.Seed/24%3 == 1 && op.Kind == "write" && !w.healing && w.fleet.restoring == nil
	if op.NeedsSpace && (d.full && w.chance(50) || scarce && w.chance(15)) {
		w.result.Counts["no space for rows"]++
		return store.ErrFull
	}
	w.result.Counts[op.Kind+"s of rows"]++
	return nil
}

// crashRows needs no power failure, since the store of rows has no log.
func (d *disk) crashRows() {
	if d.rows.Crash(d.n.w.random.IntN) > 0 {
		d.n.w.result.Counts["writes of rows lost"]++
	}
}

// rotRows damages a set of rows, and reports whether it has.
func (f *fleetRun) rotRows(n *node) bool {
	sets := n.disk.rows.Sets()
	if len(sets) == 0 || f.chance(25) || !f.mayHarm(n) {
		return false
	}
	n.disk.rows.Damage(pick(f.random, sets...), f.random.IntN)
	f.result.Counts["rows damaged"]++
	f.harmed(n)
	return true
}

// scrubSoon sometimes scrubs a harmed node. A follower may never read its rows, and no other disk fails meanwhile.
func (f *fleetRun) scrubSoon(n *node) {
	if m := f.machineOf(n); f.plan.rowsOnDisk && m.serves() && f.chance(30) {
		f.act(m, func(ctx context.Context, api *fleet.Node) { _ = api.Scrub(ctx, n.id.String()) }, func() {})
	}
}

// copyRows returns what puts the present rows back.
func (d *disk) copyRows() (putBack func() bool) {
	old := d.rows.Durable()
	return func() bool {
		d.rows.SetBack(old)
		d.n.w.result.Counts["rows set back"]++
		return true
	}
}

// durableRows returns what a process would find after the worst crash.
func (d *disk) durableRows() *rowstore.Store {
	s := rowstore.New(rowstore.Config{Options: rowstore.Options{Folder: d.rows.Durable()}, Snapshots: d.store.Store, OnDamage: func(store.Key) {}})
	check(s.Resume())
	return s
}

// rowsHarmed reports whether a member still has rows that are damaged, or do not fit its snapshot.
func (d *disk) rowsHarmed() bool {
	if !d.harm.open || !d.n.w.plan.rowsOnDisk || d.rows.Damaged() {
		return d.rows.Damaged()
	}
	records, err := store.Members(d.store.Store)
	check(err)
	durable := d.durableRows()
	return slices.ContainsFunc(records, func(r store.MemberRecord) bool {
		return errors.Is(durable.Verify(r.Key, func(int) error { return nil }), store.ErrCorrupt)
	})
}

// setIn returns the id of the set that a snapshot refers to, or 0.
func setIn(snapshot io.Reader) uint64 {
	in := bufio.NewReaderSize(snapshot, 64)
	if !snaphead.HasRows(in) {
		return 0
	}
	check(snaphead.SkipToRows(in))
	first, _ := in.Peek(rows.ReferenceBytes) // fewer bytes are no reference
	ref, _ := rows.ReferenceIn(first)
	return ref.ID
}

// withRows checks that the durable rows complete a snapshot that was just saved. It returns the snapshot with all rows, and whether all members must
// have those bytes. During a backup they need not, since a member with rows on disk does not store its cut.
func (d *disk) withRows(k store.Key, meta store.Snapshot, body []byte) (whole []byte, alike bool) {
	w := d.n.w
	if !w.plan.rowsOnDisk {
		return body, d.volume == nil // to read all rows of those large tables each time would be slow
	}
	if setIn(bytes.NewReader(body)) != 0 {
		if d.rows.Damaged() {
			return nil, false
		}
		header, _, err := d.store.Store.SnapshotInfo(k)
		check(err)
		all, err := d.durableRows().Expand(k, &header, io.NopCloser(bytes.NewReader(body)))
		if err == nil {
			body, err = io.ReadAll(all)
			check(all.Close())
		}
		if w.result.Counts["snapshots with rows on disk"]++; err != nil {
			w.violate(Recovers, "group %d: the snapshot at %d on node %d would not survive a crash: %v", k.Group, meta.Index, d.n.id, err)
			return nil, false
		}
	}
	_, _, cut, _ := backupcut.AtCut(bytes.NewReader(body), 1) // only the number counts
	return body, cut%2 == 0
}

// leakTime is for how long a process may keep a set to which no snapshot refers.
const leakTime = 15 * time.Second

// watchSets looks for such sets until the process ends. It gets those of its last look.
func (m *machine) watchSets(before []string) {
	f, n := m.f, m.node
	f.at(f.now+int64(leakTime), n, func() {
		var unused []string
		if m.serves() && !n.disk.failed && !n.disk.full && !n.disk.unsound() {
			unused = n.disk.unusedSets()
		}
		for _, set := range unused {
			if slices.Contains(before, set) {
				f.violate(Bounded, "node %d keeps the set of rows %x, to which no snapshot refers", n.id, set)
			}
		}
		m.watchSets(unused)
	})
}

func (d *disk) unusedSets() (prefixes []string) {
	for _, set := range d.rows.Sets() {
		be, used := binary.BigEndian, uint64(0)
		if _, body, err := d.store.Store.OpenSnapshot(store.Key{Group: ident.GroupID(be.Uint64(set)), Member: ident.MemberID(be.Uint64(set[8:]))}); err == nil {
			used = setIn(body)
			check(body.Close())
		}
		if used != be.Uint64(set[16:]) {
			prefixes = append(prefixes, string(set))
		}
	}
	return prefixes
}
