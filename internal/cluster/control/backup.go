package control

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/cluster/planner"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// Backups writes backups, one at a time in the fleet.
type Backups struct {
	*Deps
	cuts       *Cuts
	states     *States
	courier    *coordinator.Courier
	purgeAfter time.Duration
	types      map[string]group.Type
	turns      turns
}

// A backup can start over until it has written so much, or for so long. A proxy would end a stream that is silent for longer.
const (
	heldBytes = 16 << 20
	heldTime  = 20 * time.Second
	// retryPause gives a node that has just started the time to hear of the others.
	retryPause = time.Second
)

// backupRun is what the attempts of a backup share. The first one writes the head.
type backupRun struct {
	id      string
	started time.Time
	options view.BackupOptions
	to      io.Writer
	on      *backup.Parent // empty in a full backup and in a base
	link    bool           // it is part of a series
	head    backup.Head
	out     *backup.Writer
	table   *backupTable
	turn    turn

	// These belong to the last attempt.
	inventory *inventory
	unlisted  []backup.Entry // see backup.Job.Run
}

func (b *backupRun) isBase() bool { return b.link && b.on.Head.ID == "" }

// Backup writes a backup with the given ID. After an error, the readers of w learn that it was not finished.
func (ctl *Backups) Backup(ctx context.Context, w io.Writer, id string, o view.BackupOptions) (_ view.Backup, err error) {
	b := &backupRun{id: id, options: o, to: w, on: new(backup.Parent)}
	if o.Since != nil {
		if b.on, err = backup.ReadParent(o.Since); err != nil {
			return view.Backup{}, fmt.Errorf("read the backup that this one is based on: %w", err)
		}
	}
	link, err := ctl.write(ctx, b)
	return link.Backup, err
}

// WriteLink is a backup.LinkWriter. The error is router.ErrVersionBehind while the fleet lacks feature.SparseBackups.
func (ctl *Backups) WriteLink(ctx context.Context, w io.Writer, id string, on *backup.Parent) (backup.Link, error) {
	if !ctl.Versions.FleetHas(feature.SparseBackups) {
		return backup.Link{}, router.ErrVersionBehind
	}
	b := &backupRun{id: id, to: w, link: true, on: cmp.Or(on, new(backup.Parent))}
	b.turn.short = on != nil
	return ctl.write(ctx, b)
}

func (ctl *Backups) write(ctx context.Context, b *backupRun) (backup.Link, error) {
	table, release, err := ctl.tableForBackup(ctx)
	if err != nil {
		return backup.Link{}, err
	}
	defer release()
	b.table, b.started = table, ctl.Clock.Now().UTC()
	before := ctl.lastRewind()
	var v backup.Verdict
	if b.isBase() {
		_, err = ctl.writeGroups(ctx, b, append(ctl.Peers.Active(), ctl.ID), (*states).fuzzy)
	} else {
		v, err = ctl.attemptBackups(ctx, b)
	}
	if err != nil {
		if b.out != nil {
			b.out.Fail(err)
		}
		return backup.Link{}, err
	}
	for _, why := range v.Unconfirmed {
		ctl.Log.Warn("a backup is unconfirmed", "backup", b.id, "reason", why)
		ctl.Events.Add(view.Event{Kind: view.EventBackupUnconfirmed, Detail: "backup " + b.id + ": " + why})
	}
	if b.turn.short {
		ctl.Router.CatchUpBriefly(ctx)
		v.Unconfirmed = append(v.Unconfirmed, halfDone(b.inventory.restores, before, ctl.lastRewind())...)
	}
	v.Checked, v.Ended = true, ctl.Clock.Now().UTC()
	return b.finish(v)
}

// finish writes the list and the verdict.
func (b *backupRun) finish(v backup.Verdict) (backup.Link, error) {
	in := b.inventory
	v.ListsAll, v.Marks = b.head.Sparse && !in.job.Sparse, in.marks
	if in.job.Sparse {
		used, unused := 0, 0
		for name, n := range in.counts {
			used, unused = used+n-in.unused[name], unused+in.unused[name]
		}
		v.Totals = new(b.on.Count(in.job.Groups, b.out.Listed(), used, unused))
	} else if v.Marks != nil {
		all := backup.Describe(backup.Head{}, b.out.Listed())
		v.Totals = &backup.Totals{Groups: all.Groups, Unchanged: all.Unchanged, Bytes: all.Bytes}
	}
	b.head.Verdict, b.out.Verdict = v, v
	entries, err := b.out.Close()
	link := backup.Link{Backup: backup.Describe(b.head, entries)}
	if b.link {
		link.Parent = backup.Child(b.head, entries, b.unlisted)
		link.Empty = in.job.Sparse && len(in.job.Groups)+len(entries) == 0 &&
			in.marks.SameProcesses(b.on.Head.Verdict.Marks)
	}
	return link, err
}

func (ctl *Backups) lastRewind() (r catalog.Rewind) {
	if c := ctl.Catalog.View(); c != nil {
		r = c.Rewind()
	}
	return r
}

// halfDone returns the reasons why an increment is no point although its cut may be sound. A restore of it would have
// only a part of an operator's change, and nothing would complete that. before and after are the last rewind at its two
// ends.
func halfDone(restores catalog.Restores, before, after catalog.Rewind) (reasons []string) {
	for _, r := range restores.Incomplete() {
		reasons = append(reasons, "the restore of some groups from backup "+r.BackupID()+" was not complete")
	}
	if before.Stage != catalog.RewindOver || after.Number != before.Number {
		reasons = append(reasons, "a rewind was running")
	}
	return slices.Compact(slices.Sorted(slices.Values(reasons)))
}

// attemptBackups waits for its turn, and repeats a disturbed backup while it can. The result is disturbed only if the caller should repeat it.
func (ctl *Backups) attemptBackups(ctx context.Context, b *backupRun) (backup.Verdict, error) {
	t := &b.turn
	t.to, t.exec = b.to, ctl.Exec
	b.to = t
	defer ctl.leaveTurn(t)
	for attempt := 1; ; attempt++ {
		if err := ctl.takeTurn(ctx, t); err != nil {
			return backup.Verdict{}, err
		}
		v, err := ctl.attemptBackup(ctx, b)
		switch {
		case !v.Disturbed || attempt == backup.Attempts:
			v.Disturbed = false
			return v, err
		case b.out.Rewind():
			why := []any{"backup", b.id, "unconfirmed", v.Unconfirmed}
			if err != nil {
				why = append(why, "error", err)
			}
			ctl.Log.Info("a backup was disturbed, and starts over", why...)
			ctl.leaveTurn(t)
			if !ctl.Exec.Sleep(ctx, retryPause) {
				return backup.Verdict{}, cmp.Or(ctx.Err(), engine.ErrStopped)
			}
		case err != nil:
			return v, fmt.Errorf("%w: %w", backup.ErrDisturbed, err)
		default:
			return v, nil
		}
	}
}

// attemptBackup makes a cut, and writes all of the backup but its end. The verdict counts also with an error.
func (ctl *Backups) attemptBackup(ctx context.Context, b *backupRun) (v backup.Verdict, _ error) {
	open := ctl.finishCommits(ctx, b.options.Selection)
	cut, endCut := ctl.cuts.beginCut(ctx, &b.turn)
	defer endCut()
	atCut := func(s *states) backup.Source { return s.atCut(cut.number) }
	source, err := ctl.writeGroups(ctx, b, slices.Sorted(maps.Keys(cut.told)), atCut)
	if err != nil {
		return v, err
	}
	if v, err = ctl.cuts.checkCut(ctx, cut, source); err == nil {
		ctl.judgeCommits(&v, open, cut)
		v.Disturbed = v.Disturbed || source.lostCut()
	}
	return v, err
}

// writeGroups writes the head, unless an earlier attempt has, and the states. It asks the journals of the given nodes.
func (ctl *Backups) writeGroups(
	ctx context.Context, b *backupRun, nodes []ident.NodeID, sourceOf func(*states) backup.Source,
) (*states, error) {
	in, err := ctl.takeInventory(ctx, b, nodes)
	if err != nil {
		return nil, err
	}
	if b.out == nil {
		b.head = ctl.headOf(b, in)
		if b.out, err = backup.NewWriterOn(b.to, b.head, b.on.Entries); err != nil {
			return nil, err
		}
		if until := ctl.Exec.Monotonic() + int64(heldTime); !b.isBase() {
			b.out.Hold(func(bytes int) bool { return bytes < heldBytes && ctl.Exec.Monotonic() < until })
		}
	}
	source := &states{States: ctl.states, table: b.table, ends: in.ends}
	if b.turn.short {
		source.hurry()
	}
	b.inventory, in.job.Read = in, in.marking(sourceOf(source))
	in.job.ReadBatch = (&batches{states: source, inventory: in, failures: make(map[ident.NodeID]int)}).read
	if b.unlisted, err = in.job.Run(ctx, ctl.Exec, b.out); err != nil {
		return nil, err
	}
	for _, e := range in.names {
		b.out.List(e)
	}
	return source, nil
}

func (ctl *Backups) headOf(b *backupRun, in *inventory) backup.Head {
	c, o, on := in.table, b.options, &b.on.Head
	head := backup.Head{
		ID: b.id, Created: ctl.Clock.Now().UTC(), Fleet: ctl.Peers.Gossip.Self().Fleet, Node: ctl.Name,
		Partial: !o.All(), Selected: backup.SelectedBy(o.Selection), Restored: c.Restored(), Started: b.started,
		NextGroup: c.NextGroup(), Groups: in.counts, Limits: planner.Changed(c.Settings()),
		Histories: make(map[string]backup.HistoryPolicy), EffectsPaused: c.Restores().PauseAll(),
		Sparse: in.job.Sparse, Fuzzy: b.isBase(),
	}
	if on.ID != "" {
		head.Base = &backup.Base{ID: on.ID, Created: on.Created}
	}
	for _, r := range c.FollowRules() {
		head.Follow = append(head.Follow, backup.FollowRule(r))
	}
	for _, h := range c.AllHistories() {
		if o.All() || head.Groups[h.Type] > 0 {
			head.Histories[h.Type] = backup.HistoryPolicy{Keep: h.Policy().Keep, MaxBytes: h.Policy().Limit, Overridden: h.Overridden}
		}
	}
	head.Program = describeProgram(ctl.types, &head, in.unused)
	if in.marks != nil {
		head.ProgramSum = shortHash(head.Program)
	}
	if !head.Sparse {
		head.Processes = in.ends.processes()
	} else if head.ProgramSum == on.ProgramSum {
		head.Program = nil
	}
	return head
}

// refuseWhileRestored refuses a backup of a fleet that has only a part of its groups back.
func refuseWhileRestored(c catalog.View) error {
	for _, r := range c.Restores().Incomplete() {
		if r.Whole() {
			return fmt.Errorf("%w from backup %s: complete that first: %w", backup.ErrRestoring, r.Backup, catalog.ErrRefused)
		}
	}
	return nil
}

func describe(g *catalog.Group, restores catalog.Restores) backup.Group {
	return backup.Group{Name: g.Name, Type: g.Type, ID: g.ID, Replicas: g.Replicas, Config: []byte(g.Config), Kept: g.Phase == catalog.Archived,
		Require: g.Labels.Require.Map(), PreferLeader: g.Labels.PreferLeader.Map(), EffectsPaused: restores.Pause(g)}
}

// Fleet describes the fleet for the schedule, which runs only after the node has a catalog.
func (ctl *Backups) Fleet() backup.Fleet {
	c := ctl.Catalog.View()
	if c == nil {
		return backup.Fleet{}
	}
	f := backup.Fleet{History: backup.History{Fleet: ctl.Peers.Gossip.Self().Fleet, Restored: c.Restored()}}
	for _, node := range c.Nodes() {
		// A node that drains when it stops is inactive for a moment at each restart.
		retired := node.State == placement.Inactive && node.ID != ctl.ID && !ctl.Peers.Runs(node.ID) &&
			ctl.Exec.Now().Sub(time.Unix(0, node.Since)) > ctl.purgeAfter
		if node.State != placement.Dead && !retired {
			f.Nodes = append(f.Nodes, node.Name)
		}
		if node.State != placement.Active {
			continue
		}
		if node.ID == ctl.ID {
			f.Turn = f.Turns
		}
		f.Turns++
	}
	return f
}
