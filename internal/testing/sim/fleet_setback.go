package sim

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/replica/engine/damage"
	"github.com/raftfleet/raftfleet/internal/storage/rollback"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// harm is damage to a disk from which its node must recover without an operator.
type harm struct {
	open      bool                 // some of its members may not be rebuilt yet
	unchecked bool                 // a part was set back, and what that cost is not known yet
	forgot    map[wal.Member]bool  // members that lost something durable. They must never write again
	rotten    map[store.Key]uint64 // the index of each snapshot that is damaged
}

// setBack copies the rows, the database or the log of a node now, and puts the copy back later.
func (f *fleetRun) setBack() {
	m := f.anyServing()
	if m == nil || len(m.later) < 2 || m.node.disk.harm.open || m.node.disk.damaged {
		return
	}
	n, d := m.node, m.node.disk
	var putBack func() bool
	if d.rows.Exists() && f.chance(50) {
		putBack = d.copyRows()
	} else if f.chance(65) {
		old, boot, later := store.CopyMemory(d.store.Store), n.boot, maps.Clone(m.later)
		putBack = func() bool {
			if n.boot-boot > rollback.KeptStarts {
				return false // other nodes may refuse the node
			}
			d.store.Store = old
			m.later = later // only the database has the starts of other nodes
			f.result.Counts["database set back"]++
			return true
		}
	} else if !n.inTurn {
		old, synced := d.readLog(), n.log.Synced()
		putBack = func() bool {
			if d.store.Stamp().Synced <= synced {
				return false // only other nodes could tell, and they would refuse the node
			}
			d.writeLog(old)
			f.result.Counts["log set back"]++
			return true
		}
	} else {
		return
	}
	var try func()
	try = func() {
		switch {
		case f.healing || n.gone:
		case d.full || !n.up || !f.mayHarm(n):
			if f.chance(80) {
				f.after(time.Second, try)
			}
		default:
			n.crash()
			if putBack() {
				d.harm.unchecked = true
				f.harmed(n)
			}
		}
	}
	f.after(time.Duration(f.about(pick(f.random, 100*time.Millisecond, 2*time.Second, 10*time.Second, 20*time.Second))), try)
}

// mayHarm reports whether the fleet can do without the disk of a node, and notes the loss if so.
func (f *fleetRun) mayHarm(n *node) bool {
	if !f.mayLoseAny() || !f.canLose(n) || f.freshFounders() {
		return false
	}
	f.lost = f.now
	return true
}

// rot damages the snapshot or the rows of a member. Nobody notices before it is read.
func (f *fleetRun) rot() {
	n := f.anyNode()
	if f.rotRows(n) {
		return
	}
	records, err := store.Members(n.disk.store.Store)
	records = slices.DeleteFunc(records, func(r store.MemberRecord) bool { return r.Snapshot.Index == 0 })
	if err != nil || len(records) == 0 || !f.mayHarm(n) {
		return
	}
	r := records[f.random.IntN(len(records))]
	n.disk.harm.rotten = map[store.Key]uint64{r.Key: r.Snapshot.Index}
	f.result.Counts["snapshot damaged"]++
	f.harmed(n)
	if n.up && f.chance(50) {
		n.crash()
	}
}

// harmed keeps other disks from failing until the members of a node are rebuilt.
func (f *fleetRun) harmed(n *node) {
	n.disk.harm.open = true
	f.after(time.Second, func() {
		if n.disk.harm.open = !n.gone && !f.rebuilt(n); n.disk.harm.open {
			f.scrubSoon(n)
			f.harmed(n)
		} else if !n.gone {
			f.result.Counts["rebuilt"]++
		}
	})
}

// rebuilt reports whether no damaged member of a node is left, and no group counts on one.
func (f *fleetRun) rebuilt(n *node) bool {
	h := &n.disk.harm
	if !f.machineOf(n).serves() || h.unchecked || len(h.rotten) > 0 || n.disk.rowsHarmed() ||
		n.host.Lifecycle.Trust() != damage.TrustNew ||
		len(n.host.Directory.ActiveIf(func(i *engine.Info) bool { return i.Failed != nil })) > 0 {
		return false
	}
	for _, g := range f.groups {
		if g.removed {
			continue
		}
		info, _ := n.host.Directory.Info(g.id)
		for _, c := range g.mayCount() {
			if slices.ContainsFunc(slices.Concat(c.Voters, c.Outgoing), func(m consensus.Member) bool {
				return ident.NodeID(m.Node) == n.id && ident.MemberID(m.ID) != info.Member
			}) {
				return false
			}
		}
	}
	return true
}

// countLosses is called with the log that a start found after a set-back. It notes which members have less than was durable.
func (d *disk) countLosses(log *wal.Log) {
	d.harm.unchecked = false
	for m, l := range d.durable {
		s, _, _ := d.store.Store.SnapshotInfo(store.Key{Group: ident.GroupID(m.Group), Member: ident.MemberID(m.ID)})
		r, logged := log.Load(m)
		if !logged {
			r = wal.Recovered{State: wal.State{Term: s.VoteTerm, Vote: s.Vote}, Base: s.Index, Last: s.Index}
		}
		voted := r.State.Term > l.state.Term || r.State.Term == l.state.Term && (l.state.Vote == 0 || r.State.Vote == l.state.Vote)
		if voted && r.Last >= l.last() && r.Base >= l.base && r.Base <= max(s.Index, 1) && logged != l.unlogged && (logged || s.Index >= l.snapshot) {
			l.snapshot = s.Index
			continue
		}
		if !voted || max(r.Last, s.Index) < l.last() {
			d.harm.forget(m)
		}
		l.lost = true
		delete(d.durable, m)
	}
}

func (h *harm) forget(m wal.Member) {
	if h.forgot == nil {
		h.forgot = make(map[wal.Member]bool)
	}
	h.forgot[m] = true
}

// readLog returns the segments of the log.
func (d *disk) readLog() map[string][]byte {
	d.looking = true
	defer func() { d.looking = false }()
	files := make(map[string][]byte)
	for _, name := range d.segments() {
		file, err := d.fs.Open(name)
		check(err)
		size, err := file.Size()
		check(err)
		files[name] = make([]byte, size)
		_, err = file.ReadAt(files[name], 0)
		check(err)
		check(file.Close())
	}
	return files
}

// writeLog replaces the segments of the log, while no process runs.
func (d *disk) writeLog(files map[string][]byte) {
	d.fs.SetFault(nil)
	defer d.fs.SetFault(d.change)
	d.looking = true
	defer func() { d.looking = false }()
	for _, name := range d.segments() {
		check(d.fs.Remove(name))
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		file, err := d.fs.Create(name)
		check(err)
		_, err = file.WriteAt(files[name], 0)
		check(err)
		check(file.Sync())
		check(file.Close())
	}
	check(d.fs.SyncDir("wal"))
}

// removeIndex removes the saved index of the log, if there is one, while no process runs.
func (d *disk) removeIndex() {
	d.fs.SetFault(nil)
	defer d.fs.SetFault(d.change)
	if d.fs.Remove("wal/index") == nil {
		check(d.fs.SyncDir("wal"))
	}
}

func (d *disk) segments() (paths []string) {
	names, err := d.fs.List("wal")
	check(err)
	for _, name := range names {
		if strings.HasSuffix(name, ".wal") {
			paths = append(paths, "wal/"+name)
		}
	}
	return paths
}

// check ends a run in which the simulator cannot use its own disk.
func check(err error) {
	if err != nil {
		panic(err)
	}
}

// rottenBody is the body of a damaged snapshot. Like a real one, it fails at its last bytes.
type rottenBody struct {
	io.ReadCloser
	left int64
}

func (r *rottenBody) Read(b []byte) (int, error) {
	n, err := r.ReadCloser.Read(b)
	if r.left -= int64(n); r.left <= 0 {
		return 0, fmt.Errorf("sim: a bit has flipped: %w", store.ErrCorrupt)
	}
	return n, err
}

// lostLog reports whether the run has given up a log of a member.
func (g *groupModel) lostLog(member uint64) bool {
	return slices.ContainsFunc(g.logs, func(l *memberLog) bool { return l.lost && uint64(l.id) == member })
}

// scrubRot has nodes with a damaged snapshot read all their data, as they do once a day.
func (f *fleetRun) scrubRot() {
	for _, m := range f.serving() {
		if len(m.node.disk.harm.rotten) > 0 || m.node.disk.rowsHarmed() {
			f.result.Counts["scrubs"]++
			f.act(m, func(ctx context.Context, api *fleet.Node) { _ = api.Scrub(ctx, m.node.id.String()) }, func() {})
		}
	}
	f.after(5*time.Second, f.scrubRot)
}
