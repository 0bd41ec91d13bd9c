package indexes

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

// The steps here replace objects without a command. The model must know what these had before, so they rest first, and callers change only other objects.

// reset adds the event in which some objects have got other versions, between a time and now. Unless it is forced, it must make no duplicates.
func (r *runner) reset(from int64, what deed, then world, objects ...int) {
	e := &event{from: from, to: r.now(), kind: string(what) + " makes a duplicate", what: fmt.Sprint("objects ", objects, " of", then)}
	e.change = func(w *world) bool {
		before := *w
		for _, object := range objects {
			w[object] = then[object]
		}
		return what == recovery || r.keepsPromises(e.from, e.to, &before, w)
	}
	r.events, r.resets = append(r.events, e), append(r.resets, e)
}

// expectConflict checks that to give some objects other versions would have made a duplicate.
func (r *runner) expectConflict(from int64, what deed, then world, objects ...int) {
	unique := r.programs[0].unique()
	r.Counts["refusals of "+string(what)]++
	r.expect(from, string(what)+" is refused without a duplicate", fmt.Sprint("objects ", objects, " of", then), func(w *world) bool {
		after := *w
		for _, object := range objects {
			after[object] = then[object]
		}
		return slices.ContainsFunc(unique, func(x index) bool { return len(after.duplicates(x, new(world))) > 0 })
	})
}

func allBut(objects ...int) []int {
	return slices.DeleteFunc(slices.Clone(allObjects), func(object int) bool { return slices.Contains(objects, object) })
}

func (r *runner) removeObject() {
	r.rest()
	r.remove(r.random.IntN(objectCount))
}

func (r *runner) remove(object int) {
	wait, began := r.startCallers(allBut(object), true, pick(r.random, 0, time.Second)), r.now()
	r.shake()
	r.insist("a removal", func(ctx context.Context, n Node) error {
		if err := n.RemoveConsensusGroup(ctx, objectNames[object]); !errors.Is(err, group.ErrNoGroup) {
			return err
		}
		return nil
	})
	r.note("  %s is removed", objectNames[object])
	r.reset(began, removal, world{}, object)
	wait()
}

func (r *runner) expire() {
	if !r.Expires {
		return
	}
	r.rest()
	began := r.now()
	r.Wait(removeAfter * 3 / 2)
	r.reset(began, expiry, world{}, allObjects...)
	r.used = [objectCount]int64{}
	r.startCallers(allObjects, false, 0)()
}

// A moment is a time at which all objects were at rest.
type moment struct {
	at time.Time
	world
}

// skew is more than the clocks of the nodes are wrong.
const skew = 3 * time.Second

// rewind takes one object or all back to before some calls.
func (r *runner) rewind() {
	r.rest()
	r.Wait(skew)
	then := moment{r.Now(), r.present}
	r.Wait(skew)
	objects, options := allObjects, view.RewindOptions{Type: typeName, To: then.at}
	if object := r.random.IntN(objectCount + 1); object < objectCount {
		objects, options = []int{object}, view.RewindOptions{Name: objectNames[object], To: then.at}
	}
	r.startCallers(allObjects, true, 0)()
	r.rest()
	wait, began := r.startCallers(allBut(objects...), true, pick(r.random, 0, 300*time.Millisecond)), r.now()
	defer wait()
	r.shake()
	var status view.Rewind
	err := r.try(func(ctx context.Context, n Node) (err error) {
		status, err = n.Undoer.Begin(ctx, options, "model")
		return err
	})
	if err == nil {
		r.insist("the rewind", func(ctx context.Context, n Node) (err error) {
			if status, err = n.Undoer.Status(ctx); err == nil && status.Stage != view.RewindOver {
				return fmt.Errorf("it is %s", status.Stage)
			}
			return err
		})
	}
	if err == nil && status.Failure != "" {
		err = errors.New(status.Failure)
	}
	r.note("  %+v: %v", options, err)
	r.conclude(began, rewind, err, then.world, objects...)
}

// conclude adds the event of an operator's action that a duplicate refuses.
func (r *runner) conclude(began int64, what deed, err error, then world, objects ...int) {
	switch {
	case err == nil:
		r.Counts["successes of "+string(what)]++
		r.reset(began, what, then, objects...)
	case strings.Contains(err.Error(), group.ErrDuplicate.Error()):
		r.expectConflict(began, what, then, objects...)
	default: // the next survey checks that it has changed nothing
		r.Allow(operatorRefused)
	}
}

func (r *runner) backUp(selection view.Selection) *bytes.Buffer {
	file := new(bytes.Buffer)
	r.insist("a backup", func(ctx context.Context, n Node) error {
		file.Reset()
		made, err := n.Backup(ctx, file, view.BackupOptions{Selection: selection})
		if err == nil && len(made.Missing) > 0 {
			return fmt.Errorf("it lacks %v", made.Missing)
		}
		return err
	})
	return file
}

func (r *runner) restore(file *bytes.Buffer, selection view.Selection) error {
	err := r.try(func(ctx context.Context, n Node) error {
		_, err := n.Restore(ctx, file, view.RestoreOptions{Selection: selection})
		return err
	})
	r.note("  restore: %v", err)
	return err
}

// restoreObject backs an object up, removes it, and restores it while others compete for its keys.
func (r *runner) restoreObject() {
	r.rest()
	object, then := r.random.IntN(objectCount), r.present
	if then[object] == nil {
		return
	}
	selection := view.Selection{Names: []string{objectNames[object]}}
	file := r.backUp(selection)
	r.remove(object)
	wait, began := r.startCallers(allBut(object), true, pick(r.random, 0, 300*time.Millisecond)), r.now()
	r.conclude(began, restore, r.restore(file, selection), then, object)
	wait()
}

// restoreFleet makes a backup while keys move between objects, and restores it in a new fleet.
func (r *runner) restoreFleet() {
	r.rest()
	r.DelayBackups(time.Second)
	wait := r.startCallers(allObjects, true, time.Second)
	file := r.backUp(view.Selection{})
	wait()
	r.DelayBackups(0)
	r.rest()
	r.reset(r.now(), removal, world{}, allObjects...)
	r.Replace()
	r.shake()
	began := r.now()
	if err := r.restore(file, view.Selection{}); err != nil {
		r.fail("the restore of a fleet fails", "%v", err)
	}
	r.survey()
	r.reset(began, newFleet, r.present, allObjects...)
	r.startCallers(allObjects, false, time.Second)()
}

// recoverObject recovers an object from a replica that lacks its last changes. Its old keys may have other owners by then.
func (r *runner) recoverObject() {
	const forGood, awayFor = 1000 * time.Hour, time.Minute
	r.rest()
	nodes, object := r.random.Perm(Nodes), r.random.IntN(objectCount)
	if r.present[object] == nil || slices.Contains(r.present[:], nil) { // the survivor's catalog must know all objects
		return
	}
	r.shake()
	r.Pause(nodes[0], forGood)
	r.Wait(8 * time.Second)
	r.startCallers(allObjects, true, 0)()
	r.Wait(calmAfter)
	r.survey()
	r.Pause(nodes[1], awayFor)
	r.Pause(nodes[2], awayFor)
	began, err := r.now(), errCrashed
	wait := r.Start(func(_ context.Context, n Node) {
		ctx, cancel := n.Undoer.Exec.WithTimeout(context.Background(), awayFor-10*time.Second)
		defer cancel()
		for _, do := range []func() error{
			func() error { return n.RecoverCatalog(ctx, "catalog", true) },
			func() error { return n.Recover(ctx, objectNames[object], objectNames[object]) },
		} {
			for err = do(); err != nil && ctx.Err() == nil; err = do() {
				n.Sleep(ctx, 2*time.Second)
			}
		}
	})
	r.Restart(nodes[0])
	wait()
	if r.note("  %s on node %d: %v", objectNames[object], nodes[0], err); err != nil {
		r.GiveUp("a recovery has failed")
	}
	r.Wait(5 * time.Second) // until the others have deleted what was replaced
	r.shake()
	r.survey()
	r.reset(began, recovery, r.present, object)
	r.Counts["recoveries"]++
	r.forced, r.ready = true, false
	r.startCallers(allObjects, false, time.Second)()
	r.heal()
	r.forced = false
}
