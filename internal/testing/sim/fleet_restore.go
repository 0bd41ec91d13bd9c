package sim

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"testing/iotest"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	fleetview "github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// A fleet that has made a backup is lost at the end of its run. New nodes restore the backup, during the same kinds of faults. Their
// histories go on from the states in the backup, so all other checks apply to the restored groups too.

// restoring is the restore with which a fleet begins.
type restoring struct {
	files    []byte
	groups   []backedUp
	begun    bool // the catalog has recorded it
	complete bool // and that it is complete
	repeated bool // it is recorded anew, by an attempt that began before the end of an earlier one was committed

	everComplete bool // in a case that checks its own restores

	// of the last attempt
	by   *node
	boot uint64
	runs bool
	cut  func() // its caller gives up, or its node crashes
}

// restoredFaults is how long the faults last in a fleet that is restored.
const restoredFaults = 15 * time.Second

// successor returns a world whose fleet restores the newest backup of this one; nil if there is none.
func (f *fleetRun) successor(p Plan) *world {
	if f.backups == nil {
		return nil
	}
	groups, err := groupsIn(f.backups)
	check(err) // checkBackup has read it
	p.Duration = min(p.Duration, restoredFaults)
	w := newWorld(p)
	w.random, w.trace, w.result, w.lastID, w.set = f.random, f.trace, f.result, f.lastID, f.set+f.now+int64(time.Second)
	next := w.newFleet()
	next.restoring = &restoring{files: f.backups, groups: groups}
	if f.tellers != nil {
		next.tellers.void = f.tellers.void || f.tellers.incomplete
	}
	next.balancing = f.balancing // the limits are in the backup
	for _, g := range groups {
		was := f.historyOf(g.Type)
		if was == nil {
			if f.rooms != nil {
				next.rooms.restore(&g, f.rooms.places[g.ID])
			}
			continue
		}
		h := w.histories[was.ordinal]
		if h.name = was.name; g.state == nil {
			continue // nobody had used it
		}
		_, count, _, _ := f.decode(f.stateIn(g.state))
		if h.applied != nil && count != h.floor {
			return nil // an archive, and the group that came from it meanwhile: one history cannot go on twice
		}
		h.applied, h.floor = append([]applied{}, was.applied[:count]...), count
		if count > 0 {
			h.timers = slices.Clone(was.timersAfter[count-1])
		}
		h.timersAfter = slices.Clone(was.timersAfter[:count])
	}
	return w
}

// restore lets a room go on from its place in a backup.
func (r *rooms) restore(g *backedUp, places []loggedPlace) {
	for _, at := range slices.Backward(places) {
		if at.index <= g.Index {
			r.newest[g.Name], r.known[g.Name], r.numbers[at.Group] = at.roomPlace, at.roomPlace, len(r.numbers)+1
			return
		}
	}
}

// restore repeats the restore until it is complete. Most attempts are cut off.
func (f *fleetRun) restore() {
	r, m := f.restoring, f.anyServing()
	if r.complete && !r.repeated {
		return
	}
	if m == nil || f.fleetID == 0 {
		f.after(500*time.Millisecond, f.restore)
		return
	}
	if r.repeated { // the fleet may be in use by now
		f.act(m, func(ctx context.Context, api *fleet.Node) { _ = api.AcceptRestore(ctx) }, func() { f.after(time.Second, f.restore) })
		return
	}
	from := io.Reader(bytes.NewReader(r.files))
	if f.has(Backup) && f.chance(30) {
		from = io.MultiReader(io.LimitReader(from, f.random.Int64N(int64(len(r.files)))), iotest.ErrReader(errors.New("sim: the upload is cut off")))
	}
	f.adding++
	f.act(m, func(ctx context.Context, api *fleet.Node) {
		ctx, cancel := scheduler.WithCancel(ctx, m.node.process)
		defer cancel()
		if r.cut = cancel; f.has(Crash) && f.chance(50) {
			r.cut = m.node.crash
		}
		r.by, r.boot, r.runs = m.node, m.node.boot, true
		done, err := api.Restore(ctx, from, fleetview.RestoreOptions{})
		f.logf("restore through node %d: %+v: %v", m.node.id, done, err)
		if err == nil && (!r.complete || r.repeated || len(done.Damaged) > 0) {
			f.violate(Restored, "a restore succeeds with %+v; complete in the catalog: %v", done, r.complete && !r.repeated)
		}
	}, func() {
		f.adding--
		f.added, r.runs = f.now, false
		if r.begun && !r.complete {
			f.result.Counts["restores cut off"]++
		}
		f.after(time.Duration(f.about(time.Second)), f.restore)
	})
}

// cutRestore is called when the restore has added a group.
func (f *fleetRun) cutRestore() {
	r := f.restoring
	if by, boot, cut := r.by, r.boot, r.cut; f.has(Backup) && f.chance(30) {
		f.after(time.Duration(f.about(5*(f.plan.latency+f.plan.sync))), func() {
			if by.up && by.boot == boot {
				cut()
				by.busy()
			}
		})
	}
}

// restoreDecided follows the record of the restore. Clients come as soon as it exists.
func (l *catalogModel) restoreDecided(value string) {
	f, r := l.f, l.f.restoring
	switch {
	case r != nil && r.complete && (r.runs || r.repeated):
		r.repeated = value != ""
		r.everComplete = r.everComplete || len(l.machine.Restores().Incomplete()) == 0
	case r == nil || r.complete:
		f.violate(Restored, "the catalog records a restore, %q, for which nobody asked", value)
	case value == "":
		r.complete = true
		f.result.Counts["fleets restored"]++
		for _, g := range r.groups {
			l.mustHaveRestored(&g)
		}
	case !r.begun:
		r.begun = true
		f.startClients()
	}
}

// mustHaveRestored checks that a restore which is complete has added a group of the backup. phaseDecided has checked its state.
func (l *catalogModel) mustHaveRestored(g *backedUp) {
	find := l.machine.Find
	if g.Kept {
		find = l.machine.Archive
	}
	l.f.result.Checked++
	l.f.result.Counts["groups from backups"]++
	there, ok := find(g.Name)
	switch {
	case g.state == nil && ok: // it may be in the backup with a state too
	case !ok || there.Type != g.Type || there.Phase == catalog.Loading || !there.Loaded:
		l.f.violate(Restored, "the restore is complete, and group %s of type %s (kept: %v) is %+v", g.Name, g.Type, g.Kept, there)
	}
}

// awaitsRestore reports whether the fleet is not restored completely yet.
func (w *world) awaitsRestore() bool {
	return w.fleet != nil && w.fleet.restoring != nil && !w.fleet.restoring.complete
}

// mayAct checks that a group does something only after the restore.
func (w *world) mayAct(name, what string) {
	if w.awaitsRestore() {
		w.violate(Restored, "group %s %s before the restore is complete", name, what)
	}
}
