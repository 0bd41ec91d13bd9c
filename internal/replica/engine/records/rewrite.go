package records

import (
	"sync"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// A record gets a new snapshot from the sweep, from its leader, or to store a mark. It is Folding meanwhile. The
// snapshots of many records share one transaction, and the event loop deletes each log once its snapshot is durable.

// Folded is the end of one record's Folding stage.
type Folded struct {
	Key     store.Key
	size    int64    // of the new snapshot, 0 if there is none
	install *install // the step that has brought the snapshot, or nil
}

// prepared is a snapshot that the store has yet to commit.
type prepared struct {
	Folded
	snapshot durable.Prepared
}

// rewrites has the records that wait for a snapshot which is not the sweep's.
type rewrites struct {
	mu      sync.Mutex
	waiting []rewrite
	running bool
}

type rewrite struct {
	Folded
	prepare func() (durable.Prepared, error)
}

// rewriteSoon ends with a call of OnLoop. The record must be Folding.
func (n *Node) rewriteSoon(r rewrite) {
	q := &n.rewrites
	q.mu.Lock()
	q.waiting = append(q.waiting, r)
	begins := !q.running
	q.running = true
	q.mu.Unlock()
	if begins {
		n.Go(n.rewriteAll)
	}
}

func (n *Node) rewriteAll() {
	for q := &n.rewrites; ; {
		q.mu.Lock()
		all := q.waiting
		q.waiting, q.running = nil, len(all) > 0
		q.mu.Unlock()
		if len(all) == 0 {
			return
		}
		var batch []prepared
		for _, r := range all {
			s, err := r.prepare()
			if err != nil {
				n.OnLoop(r.Folded)
				continue
			}
			batch = append(batch, prepared{r.Folded, s})
		}
		n.commit(batch)
	}
}

// commit makes snapshots durable, and tells the event loops of their records. It returns false if any has failed.
func (n *Node) commit(batch []prepared) (ok bool) {
	snapshots := make([]durable.Prepared, len(batch))
	for i := range batch {
		snapshots[i] = batch[i].snapshot
	}
	ok = true
	for i, err := range n.Disk.CommitAll(snapshots) {
		f := batch[i].Folded
		if err == nil {
			f.size = snapshots[i].Header.Size
		}
		ok = ok && err == nil
		n.OnLoop(f)
	}
	return ok
}

// Folded deletes the log that a snapshot has replaced, and handles the messages that have waited. Unless it returns
// nil, the caller begins the load that has waited.
func (l *Loop) Folded(f Folded) (load *residency.Unloaded) {
	g, installed := f.Key.Group, f.install != nil && f.size > 0
	// A log that ends before the snapshot cannot be continued, so it must go even if that has to wait for space.
	fold := residency.Fold{Size: f.size, Unlogged: installed || f.size > 0 && !l.Node.Disk.Log.Full()}
	if fold.Unlogged {
		l.Driver.Batch().Delete(durable.LogKey(f.Key))
	}
	if installed {
		fold.Step = f.install.write
	}
	waiting, load := l.Node.Members.Folded(g, fold)
	if installed {
		l.Driver.Journal(g)
		l.finish(g, &f.install.step)
	} else if f.install != nil {
		l.Node.LoadFor(g, f.install.message)
	}
	for _, m := range waiting {
		l.Driver.Redeliver(g, m)
	}
	return load
}

// Mark lets the next start leave the leader of a complete CatchUp on disk, if that is still an idle record.
func (l *Loop) Mark(g ident.GroupID, u *residency.Unloaded, c *consensus.CatchUp, o Outlook) {
	n, key := l.Node, store.Key{Group: g, Member: u.Common.Member}
	if !l.Driver.TakesWrites() {
		return
	}
	if !u.Common.Unlogged && n.Members.IsOnDisk(g) {
		state := durable.LogState(consensus.HardState{Term: c.Term, Vote: u.Common.Vote, Commit: c.Last})
		state.Mark = o.LogMark()
		l.Driver.Batch().Append(durable.LogKey(key), &state, nil)
		return
	}
	if n.lacksSpace() || n.Members.BeginMark(g, c.Last) == nil {
		return
	}
	n.rewriteSoon(rewrite{Folded{Key: key}, func() (durable.Prepared, error) {
		small, tail, ok := n.Disk.OpenFoldable(key, c.Last)
		if !ok || len(tail.Entries) > 0 {
			return durable.Prepared{}, errNeedsLoad
		}
		small.Idle, small.Due = true, o.Mark
		w, err := n.Disk.CreateSmall(key, small.Body.Bytes())
		return durable.Prepared{Writer: w, Header: small.Snapshot}, err
	}})
}
