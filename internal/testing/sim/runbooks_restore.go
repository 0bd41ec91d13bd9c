package sim

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	fleetview "github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

// The operator here follows restore.md and replace.md in docs/operations.

// savedBackup is the newest backup.
type savedBackup struct {
	file         []byte
	names        []string // of its boxes
	began, ended int64
	missing      []string // groups that the operator has removed, and still has to restore
}

func (r *runbookRun) backUp() {
	r.insistOn("back up", func(ctx context.Context, api *fleet.Node) error {
		var file bytes.Buffer
		began := r.now
		made, err := api.Backup(ctx, &file, fleetview.BackupOptions{})
		if err != nil || len(made.Missing) > 0 {
			return fmt.Errorf("it lacks %v: %w", made.Missing, err)
		}
		groups, err := groupsIn(file.Bytes())
		r.saved = savedBackup{file: file.Bytes(), began: began, ended: r.now}
		for _, g := range groups {
			if g.Type == boxType && g.Name != boxName(0) { // that one may have lingered
				r.saved.names = append(r.saved.names, g.Name)
			}
		}
		return err
	})
}

// restoreOrRemoveOne removes a box, and mostly gets it back from the backup.
func (r *runbookRun) restoreOrRemoveOne() {
	name := boxName(r.random.IntN(boxNames))
	if r.removeGroup("groups removed", name) == nil && r.chance(70) {
		r.saved.missing = append(r.saved.missing, name)
		r.restoreMissing()
	}
}

// restoreMissing restores the removed groups, unless a caller has created them again.
func (r *runbookRun) restoreMissing() {
	r.saved.missing = slices.DeleteFunc(r.saved.missing, func(name string) bool {
		if !slices.Contains(r.saved.names, name) {
			return true
		}
		r.nextStep()
		return r.command("restore "+name, func(ctx context.Context, api *fleet.Node) error {
			return r.restoreOne(ctx, api, name)
		}) == nil
	})
}

func (r *runbookRun) restoreOne(ctx context.Context, api *fleet.Node, name string) error {
	o := fleetview.RestoreOptions{KeepExisting: true, AllowDuplicates: true}
	o.Names = []string{name}
	done, err := api.Restore(ctx, bytes.NewReader(r.saved.file), o)
	r.result.Counts["groups from backups"] += int64(done.Groups)
	return err
}

// restoreFleet restores the backup into a new fleet, which must have all that was acknowledged before the backup.
func (r *runbookRun) restoreFleet() {
	old := r.world
	w := newWorld(old.plan)
	w.random, w.trace, w.result, w.lastID = old.random, old.trace, old.result, old.lastID
	w.set = old.set + old.now + int64(5*time.Second)
	defer func() { old.trace, old.result, old.failure = w.trace, w.result, w.failure }()
	w.logf("runbook: the fleet is lost, and new nodes restore its backup")
	next := w.newRunbookRun()
	next.insistOn("restore the fleet", func(ctx context.Context, api *fleet.Node) error {
		_, err := api.Restore(ctx, bytes.NewReader(r.saved.file), fleetview.RestoreOptions{})
		return err
	})
	next.result.Counts["fleets restored"]++
	for before := range r.history.livingThroughout(r.saved.began, r.saved.ended) {
		next.insistOn("read "+before.name, func(ctx context.Context, api *fleet.Node) error {
			got, err := next.app.read.Call(ctx, api, before.name)
			if err == nil && !hasPrefix(got.Box.Writes, before.Box.Writes) {
				next.violate(Restored, "the restored box has the writes %v, and before the backup %v", got.Box.Writes, before)
			}
			return err
		})
	}
	next.startCallers()
	next.Wait(5 * time.Second)
	next.finish()
}

// replaceMachines starts new machines, and then lets as many old ones leave at once.
func (r *runbookRun) replaceMachines() {
	old := slices.Clone(r.machines)
	r.random.Shuffle(len(old), func(i, j int) { old[i], old[j] = old[j], old[i] })
	old = old[:pick(r.random, 1, 2, len(old))]
	for _, m := range old {
		r.addMachine(m.zone)
	}
	r.eventually("the new machines are not ready", time.Minute, r.unready)
	leaving := len(old)
	for _, m := range old {
		m.inactive = true
		m.run(func(p *process, api *fleet.Node) {
			ctx, cancel := scheduler.WithTimeout(context.Background(), p, 105*time.Second)
			defer cancel()
			if err := api.Shutdown(ctx, nil); err != nil {
				r.violate(Replaced, "node %d does not leave: %v", m.node.id, err)
			}
			m.ending = true
			r.result.Counts["leaves"]++
			r.after(0, func() { r.discard(m); leaving-- })
		}, func() {})
	}
	r.awaitJobs(&leaving, 2*time.Minute)
}
