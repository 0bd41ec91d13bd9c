package control

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// An inventory says what one attempt of a backup reads and lists: all groups, or those that may have changed.
type inventory struct {
	table    *router.Complete
	job      backup.Job       // without a source
	names    []backup.Entry   // of unused groups, and hidden ones
	counts   map[string]int   // all groups, by type
	unused   map[string]int   // those that nobody has used
	restores catalog.Restores // that were recorded just before or after the groups were listed
	ends     logEnds
	marks    *backup.Marks // nil if the next backup cannot ask for changes
}

// takeInventory asks the nodes and the catalog. A backup with a cut must have begun it.
func (ctl *Backups) takeInventory(ctx context.Context, b *backupRun, nodes []ident.NodeID) (_ *inventory, err error) {
	var parent *backup.Marks
	var j *journals
	// The journals come first: the nodes then start those of the catalog before the index in the marks.
	if b.options.All() && ctl.Versions.FleetHas(feature.SparseBackups) {
		if b.out == nil || b.head.Sparse {
			parent = b.on.Head.Verdict.Marks
		}
		j = takePositions(nodes, parent, func(nodes []ident.NodeID, since *backup.Marks) *journals {
			return ctl.askJournals(ctx, nodes, since)
		})
	}
	job := backup.Job{Base: b.on.Entries, Link: b.link, Urgent: b.link && !b.isBase()}
	in := &inventory{job: job, counts: make(map[string]int)}
	in.unused = make(map[string]int)
	if in.table, err = b.table.complete(ctx); err != nil {
		return nil, err
	}
	c := in.table
	if err := refuseWhileRestored(c); err != nil {
		return nil, err
	}
	// The same indexes can stand for other states.
	if on := &b.on.Head; on.ID != "" && (on.Fleet != ctl.Peers.Gossip.Self().Fleet || on.Restored != c.Restored()) {
		return nil, fmt.Errorf("backup %s is of another fleet, or of a time before the data folders were restored: "+
			"make a full backup: %w", on.ID, catalog.ErrRefused)
	}
	restores := c.Restores()
	if j != nil {
		c.StartJournal()
		in.marks = &backup.Marks{Catalog: c.ID(), Index: c.Index(), Pauses: pausesOf(restores)}
	}
	var doubtful []ident.GroupID
	if parent != nil && parent.Pauses == in.marks.Pauses {
		doubtful = c.WithoutMajority(func(node ident.NodeID) bool { return j.steady[node] })
		others := slices.Concat(j.groups, doubtful, b.on.Unsettled())
		if changed, known := ctl.changedRecords(ctx, c.Machine(), parent, j, others); known {
			in.addChanged(changed, restores)
		}
	}
	if b.on.Head.Excerpt && b.out == nil && (!in.job.Sparse || len(doubtful) > 0) {
		return nil, fmt.Errorf("%w: %w", backup.ErrNeedsList, catalog.ErrRefused)
	}
	if !in.job.Sparse {
		in.addAll(b.options.Selection, restores)
	}
	if err := refuseWhileRestored(c); err != nil { // one may have begun meanwhile
		return nil, err
	}
	in.restores = slices.Concat(restores, c.Restores())
	if in.job.Sparse {
		in.ends = ctl.logEndsOf(ctx, j, in.job.Groups)
	} else {
		in.ends = ctl.logEnds(ctx)
	}
	if j != nil {
		in.marks.Journals = j.confirmed(in.ends)
	}
	in.setIndexes(b.on)
	return in, nil
}

// addAll adds the selected groups.
func (in *inventory) addAll(selected view.Selection, restores catalog.Restores) {
	const page = 1000
	c, unused := in.table, unusedRecords{in: in}
	// The unused groups come before the others: one that is used meanwhile is then in both.
	for list := c.List("", page, true); len(list) > 0; list = c.List(list[len(list)-1].Name, page, true) {
		for _, one := range list {
			if one.Unused() && one.Type != globalindex.ShardType && selected.Has(one.Name, one.Type) {
				unused.add(one)
				in.counts[one.Type]++
				in.unused[one.Type]++
			}
		}
	}
	var kept, living []backup.Group
	for g := range c.EachGroup() { // of one moment, so that no group is missed while it becomes an archive
		switch {
		case !isBackedUp(g), !selected.Has(g.Name, g.Type), g.Phase == catalog.Archived && !selected.All():
			continue
		case g.Phase == catalog.Archived:
			kept = append(kept, describe(g, restores))
		default:
			living = append(living, describe(g, restores))
		}
		in.counts[g.Type]++
	}
	in.job.Groups = append(kept, living...)
}

func isBackedUp(g *catalog.Group) bool {
	return g.Phase != catalog.Loading && g.Type != globalindex.ShardType
}

// addChanged makes the inventory that of a sparse backup.
func (in *inventory) addChanged(changed catalog.ChangedRecords, restores catalog.Restores) {
	in.job.Sparse, in.job.Removed, in.marks.Index = true, changed.Gone, changed.Index
	in.counts, in.unused = changed.OfType, changed.UnusedOfType
	delete(in.counts, globalindex.ShardType)
	delete(in.unused, globalindex.ShardType)
	in.job.Groups = make([]backup.Group, 0, len(changed.Groups))
	for _, kept := range []bool{true, false} {
		for _, g := range changed.Groups {
			if isBackedUp(g) && kept == (g.Phase == catalog.Archived) {
				in.job.Groups = append(in.job.Groups, describe(g, restores))
			}
		}
	}
	unused := unusedRecords{in: in}
	for _, one := range changed.Unused {
		if one.Type != globalindex.ShardType {
			unused.add(one)
		}
	}
	for names := range slices.Chunk(changed.NotUnused, backup.MaxUnused) {
		in.names = append(in.names, backup.Entry{Group: backup.Group{Name: names[0], Unused: names}, Place: backup.Hidden})
	}
}

// unusedRecords puts many unused groups into one entry.
type unusedRecords struct {
	in   *inventory
	open map[*catalog.Spec]int // the entry that takes more names
}

func (u *unusedRecords) add(one catalog.Listed) {
	if u.open == nil {
		u.open = make(map[*catalog.Spec]int)
	}
	in := u.in
	at, known := u.open[one.Spec]
	if !known || in.names[at].NumUnused() == backup.MaxUnused {
		at, u.open[one.Spec] = len(in.names), len(in.names)
		in.names = append(in.names, backup.Entry{Place: backup.Unused, Group: backup.Group{
			Name: one.Name, Type: one.Type, Replicas: one.Replicas, Config: []byte(one.Config),
			Require: one.Labels.Require.Map(), PreferLeader: one.Labels.PreferLeader.Map(),
		}})
	}
	in.names[at].AddUnused(one.Name)
}

// setIndexes lets the backup skip the groups that are at the same index as in the parent. A data directory can go back
// in time between two processes, and then an index can stand for another state. So most members must have run since
// then.
func (in *inventory) setIndexes(parent *backup.Parent) {
	steady := in.ends.of(parent.Head.Boots())
	listed := make(map[ident.GroupID]bool, len(parent.Entries))
	for i := range parent.Entries {
		listed[parent.Entries[i].ID] = true
	}
	for i := range in.job.Groups {
		g := &in.job.Groups[i]
		if !listed[g.ID] {
			continue
		}
		if record, ok := in.table.GroupByID(g.ID); ok && lastIndex(record, steady) != 0 {
			g.Index = lastIndex(record, in.ends)
			g.Unsettled = in.isUnsettled(record, g.Index)
		}
	}
}

// isUnsettled reports whether the next backup must read a group whose state has an index. record is nil if the group
// is gone.
func (in *inventory) isUnsettled(record *catalog.Group, index uint64) bool {
	if in.marks == nil {
		return false
	}
	if record == nil {
		return true
	}
	least := settledFrom(record, in.ends, in.marks)
	return least == 0 || index < least
}

// marking lets a source say of each state whether it is settled.
func (in *inventory) marking(read backup.Source) backup.Source {
	return func(ctx context.Context, g *backup.Group, use func(io.Reader) error) error {
		return read(ctx, g, func(state io.Reader) error {
			record, _ := in.table.GroupByID(g.ID)
			g.Unsettled = in.isUnsettled(record, g.Index)
			return use(state)
		})
	}
}

// pausesOf returns backup.Marks.Pauses.
func pausesOf(restores catalog.Restores) string {
	paused := slices.DeleteFunc(slices.Clone(restores), func(r catalog.Restore) bool { return !r.Paused })
	if len(paused) == 0 {
		return ""
	}
	return shortHash(paused)
}

// shortHash returns a hash of a value that can be written as JSON.
func shortHash(v any) string {
	b, _ := json.Marshal(v)
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:8])
}
