package control

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/cluster/planner"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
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
	on      backup.Head // of the base, or zero
	base    []backup.Entry
	head    backup.Head
	out     *backup.Writer
	table   *backupTable
	turn    turn
}

// Backup writes a backup with the given ID. After an error, the readers of w learn that it was not finished.
func (ctl *Backups) Backup(ctx context.Context, w io.Writer, id string, o view.BackupOptions) (_ view.Backup, err error) {
	b := &backupRun{id: id, options: o, to: w}
	if o.Since != nil {
		if b.on, b.base, err = backup.ReadBase(o.Since); err != nil {
			return view.Backup{}, fmt.Errorf("read the backup that this one is based on: %w", err)
		}
	}
	link, err := ctl.write(ctx, b)
	return link.Backup, err
}

// WriteLink is a backup.LinkWriter.
func (ctl *Backups) WriteLink(ctx context.Context, w io.Writer, id string, on *backup.Parent) (backup.Link, error) {
	b := &backupRun{id: id, to: w}
	if on != nil {
		b.on, b.base, b.turn.short = on.Head, on.Entries, true
	}
	return ctl.write(ctx, b)
}

func (ctl *Backups) write(ctx context.Context, b *backupRun) (backup.Link, error) {
	table, release, err := ctl.tableForBackup(ctx)
	if err != nil {
		return backup.Link{}, err
	}
	defer release()
	b.table, b.started = table, ctl.Clock.Now().UTC()
	if b.head.Verdict, err = ctl.attemptBackups(ctx, b); err != nil {
		if b.out != nil {
			b.out.Fail(err)
		}
		return backup.Link{}, err
	}
	for _, why := range b.head.Verdict.Unconfirmed {
		ctl.Log.Warn("a backup is unconfirmed", "backup", b.id, "reason", why)
		ctl.Events.Add(view.Event{Kind: view.EventBackupUnconfirmed, Detail: "backup " + b.id + ": " + why})
	}
	b.head.Verdict.Checked, b.head.Verdict.Ended = true, ctl.Clock.Now().UTC()
	b.out.Verdict = b.head.Verdict
	entries, err := b.out.Close()
	parent := &backup.Parent{Head: b.head, Entries: entries}
	return backup.Link{Backup: backup.Describe(b.head, entries), Parent: parent}, err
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
	o := b.options
	open := ctl.finishCommits(ctx, o.Selection)
	cut, endCut := ctl.cuts.beginCut(ctx, &b.turn)
	defer endCut()
	c, err := b.table.complete(ctx)
	if err != nil {
		return v, err
	}
	if err := refuseWhileRestored(c); err != nil {
		return v, err
	}
	head := backup.Head{
		ID: b.id, Created: ctl.Clock.Now().UTC(), Fleet: ctl.Peers.Gossip.Self().Fleet, Node: ctl.Name, Partial: !o.All(), Selected: backup.SelectedBy(o.Selection),
		Restored: c.Restored(), Started: b.started,
		NextGroup: c.NextGroup(), Groups: make(map[string]int), Limits: planner.Changed(c.Settings()),
		Histories: make(map[string]backup.HistoryPolicy),
	}
	restores := c.Restores()
	head.EffectsPaused = restores.PauseAll()
	for _, r := range c.FollowRules() {
		head.Follow = append(head.Follow, backup.FollowRule(r))
	}
	if b.on.ID != "" {
		if b.on.Fleet != head.Fleet || b.on.Restored != head.Restored { // the same indexes can stand for other states
			return v, fmt.Errorf("backup %s is of another fleet, or of a time before the data folders were restored: make a full backup: %w", b.on.ID, catalog.ErrRefused)
		}
		head.Base = &backup.Base{ID: b.on.ID, Created: b.on.Created}
	}
	unused := unusedGroups(c, o.Selection) // before the others: one that is used meanwhile is in both
	for _, e := range unused {
		head.Groups[e.Type] += e.NumUnused()
	}
	var kept, living []backup.Group
	for g := range c.EachGroup() { // of one moment, so that no group is missed while it becomes an archive
		switch {
		case g.Phase == catalog.Loading, g.Type == globalindex.ShardType, !o.Has(g.Name, g.Type), g.Phase == catalog.Archived && !o.All():
			continue
		case g.Phase == catalog.Archived:
			kept = append(kept, describe(g, restores))
		default:
			living = append(living, describe(g, restores))
		}
		head.Groups[g.Type]++
	}
	for _, h := range c.AllHistories() {
		if o.All() || head.Groups[h.Type] > 0 {
			head.Histories[h.Type] = backup.HistoryPolicy{Keep: h.Policy().Keep, MaxBytes: h.Policy().Limit, Overridden: h.Overridden}
		}
	}
	if err := refuseWhileRestored(c); err != nil { // one may have begun meanwhile
		return v, err
	}
	groups, source := append(kept, living...), &states{States: ctl.states, table: b.table, ends: ctl.logEnds(ctx)}
	if b.turn.short {
		source.hurry()
	}
	head.Processes = source.ends.processes()
	// A folder can go back in time only between two processes, and then an index can stand for another state. So an index shows that a
	// group is unchanged only if most of its members have run since the base. The states of the others are compared.
	steady := source.ends.of(b.on.Processes)
	for i := range groups {
		if g, ok := c.GroupByID(groups[i].ID); ok && lastIndex(g, steady) != 0 {
			groups[i].Index = lastIndex(g, source.ends)
		}
	}
	if b.out == nil {
		head.Program = describeProgram(ctl.types, &head, unused)
		if b.out, err = backup.NewWriterOn(b.to, head, b.base); err != nil {
			return v, err
		}
		b.head = head
		until := ctl.Exec.Monotonic() + int64(heldTime)
		b.out.Hold(func(bytes int) bool { return bytes < heldBytes && ctl.Exec.Monotonic() < until })
	}
	if err = backup.Create(ctx, ctl.Exec, b.out, groups, b.base, source.atCut(cut.number)); err != nil {
		return v, err
	}
	for _, g := range unused {
		b.out.List(backup.Entry{Group: g, Place: backup.Unused})
	}
	if v, err = ctl.cuts.checkCut(ctx, cut, source); err == nil {
		ctl.judgeCommits(&v, open, cut)
		v.Disturbed = v.Disturbed || source.lostCut()
	}
	return v, err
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

// unusedGroups returns the selected groups that nobody has used yet, many in one record.
func unusedGroups(c *router.Complete, selected view.Selection) (all []backup.Group) {
	const page = 1000
	open := make(map[*catalog.Spec]int) // the record that takes more names
	for list := c.List("", page, true); len(list) > 0; list = c.List(list[len(list)-1].Name, page, true) {
		for _, one := range list {
			if !one.Unused() || one.Type == globalindex.ShardType || !selected.Has(one.Name, one.Type) {
				continue
			}
			at, known := open[one.Spec]
			if !known || all[at].NumUnused() == backup.MaxUnused {
				at, open[one.Spec] = len(all), len(all)
				all = append(all, backup.Group{Name: one.Name, Type: one.Type, Replicas: one.Replicas, Config: []byte(one.Config),
					Require: one.Labels.Require.Map(), PreferLeader: one.Labels.PreferLeader.Map()})
			}
			all[at].AddUnused(one.Name)
		}
	}
	return all
}

// logEnds has the ends of all members' logs, by node.
type logEnds map[ident.NodeID]map[ident.GroupID]engine.LogEnd

func (ctl *Backups) logEnds(ctx context.Context) logEnds {
	ends := make(logEnds)
	nodes := append(ctl.Peers.Active(), ctl.ID)
	// With a million members, an answer has 40 MB. Without it, the backup would wake all of their groups, so it is worth waiting for.
	rpc.AskAll(ctx, ctl.Client, nodes, []byte{byte(rpc.OpLogEnds)}, rpc.ServeTimeout, func(from ident.NodeID, has map[ident.GroupID]engine.LogEnd, err error) {
		if err == nil {
			ends[from] = has
		}
	})
	return ends
}

// LogEnds answers OpLogEnds.
func (ctl *Backups) LogEnds(ctx context.Context) (map[ident.GroupID]engine.LogEnd, error) {
	ctl.Snapshots.RememberChangedKeys() // every backup asks before it reads a state
	ends, err := ctl.Directory.LogEnds(ctx)
	if err == nil {
		ends[noGroup] = engine.LogEnd{Boot: ctl.Boot, Full: ctl.Health.DiskFull(ctl.ID)}
	}
	return ends, err
}

// noGroup is the key under which an answer has the process of its node.
const noGroup ident.GroupID = 0

// processes returns the processes that have answered.
func (ends logEnds) processes() map[ident.NodeID]uint64 {
	all := make(map[ident.NodeID]uint64)
	for node, has := range ends {
		if boot := has[noGroup].Boot; boot != 0 {
			all[node] = boot
		}
	}
	return all
}

// of returns the answers of some processes.
func (ends logEnds) of(processes map[ident.NodeID]uint64) logEnds {
	some := make(logEnds)
	for node, boot := range ends.processes() {
		if processes[node] == boot {
			some[node] = ends[node]
		}
	}
	return some
}

// lastIndex returns the last index that the members of a group have. The group has acknowledged nothing after it, since that would be in
// the logs of a majority. It returns 0 if no majority says what it has, or if the group may have other members than the catalog
// knows: most of the former members have the configuration that replaced them.
func lastIndex(g *catalog.Group, ends logEnds) (last uint64) {
	answers := 0
	for _, m := range g.Configured() {
		end, has := ends[m.Node][g.ID]
		if end.Config > g.ConfiguredIndex {
			return 0
		}
		if has && (end.Member == 0 || end.Member == m.ID) { // else it replaces the member, and may have nothing yet
			last = max(last, end.Last)
			answers++
		}
	}
	if 2*answers <= len(g.Configured()) {
		return 0
	}
	return last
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
