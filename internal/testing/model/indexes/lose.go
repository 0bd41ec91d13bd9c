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
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/testing/model/rig"
)

// The steps here replace objects without a command. The model must know what these had before, so they rest first, and callers change only other objects.

// reset adds the event in which some objects have got other versions, between a time and now. Unless it is forced, it must make no duplicates.
func (r *runner) reset(from int64, what deed, then world, objects ...int) {
	e := &event{From: from, To: r.now(), Kind: string(what) + " makes a duplicate", What: fmt.Sprint("objects ", objects, " of", then)}
	e.Change = func(w *world) bool {
		before := *w
		for _, object := range objects {
			w[object] = then[object]
		}
		return what == recovery || r.keepsPromises(e.From, e.To, &before, w)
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
	err := r.attempt(r.Interrupts, func(ctx context.Context, n Node) (err error) {
		status, err = n.Undoer.Begin(ctx, options, "model")
		return err
	})
	if err != nil && r.Interrupts { // it may still begin
		r.Wait(calmAfter)
	}
	if err == nil || r.Interrupts {
		r.insist("the rewind", func(ctx context.Context, n Node) (err error) {
			if status, err = n.Undoer.Status(ctx); err == nil && status.Stage != view.RewindOver {
				return fmt.Errorf("it is %s", status.Stage)
			}
			return err
		})
	}
	if !status.Began.IsZero() && !status.Began.Equal(r.rewound) {
		if r.rewound, err = status.Began, nil; status.Failure != "" {
			err = errors.New(status.Failure)
		}
	}
	r.note("  %+v: %v", options, err)
	r.conclude(began, rewind, err, then.world, objects...)
}

// isConflict goes by the text, which is all that the status of a rewind has.
func isConflict(err error) bool {
	return err != nil && strings.Contains(err.Error(), group.ErrDuplicate.Error())
}

// conclude adds the event of an operator's action that a duplicate refuses.
func (r *runner) conclude(began int64, what deed, err error, then world, objects ...int) {
	switch {
	case err == nil:
		r.Counts["successes of "+string(what)]++
		r.reset(began, what, then, objects...)
	case isConflict(err):
		r.expectConflict(began, what, then, objects...)
	case r.Interrupts: // the next survey checks that it has changed nothing
		r.Allow(interrupted)
	default:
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

// restore returns the outcome of a restore. If it is faulty, a fault begins meanwhile, and the operator repeats it until it succeeds or meets a duplicate.
func (r *runner) restore(file *bytes.Buffer, options view.RestoreOptions, faulty bool) error {
	job := func(ctx context.Context, n Node) error {
		_, err := n.Restore(ctx, bytes.NewReader(file.Bytes()), options)
		r.note("  restore: %v", err)
		return err
	}
	err := r.attempt(faulty, job)
	if !faulty {
		return err
	}
	r.await("a restore", func() error {
		if err != nil && !isConflict(err) {
			r.Counts["restores that were repeated"]++
			err = r.Try(job)
		}
		if isConflict(err) {
			return nil
		}
		return err
	})
	if err != nil { // an earlier attempt may still hold the name
		r.insist("giving up a restore", func(ctx context.Context, n Node) error { return n.AcceptRestore(ctx) })
	}
	return err
}

// A saved is the backup of one object.
type saved struct {
	object    int
	then      world
	selection view.Selection
	file      *bytes.Buffer
}

// saveAny backs up any object, and returns nil if that does not exist. All must be at rest.
func (r *runner) saveAny() *saved {
	s := &saved{object: r.random.IntN(objectCount), then: r.present}
	if s.then[s.object] == nil {
		return nil
	}
	s.selection = view.Selection{Names: []string{objectNames[s.object]}}
	s.file = r.backUp(s.selection)
	return s
}

func (r *runner) restoreObject() {
	r.rest()
	if s := r.saveAny(); s != nil {
		r.replace(s)
	}
}

// replace removes an object, and restores it while others compete for its keys.
func (r *runner) replace(s *saved) {
	r.remove(s.object)
	wait, began := r.startCallers(allBut(s.object), true, pick(r.random, 0, 300*time.Millisecond)), r.now()
	r.conclude(began, restore, r.restore(s.file, view.RestoreOptions{Selection: s.selection}, r.Interrupts), s.then, s.object)
	wait()
}

// restoreCopy restores an object under another name, and gives that copy all keys. To the callers of this and all later steps, it must make no difference.
func (r *runner) restoreCopy() {
	r.rest()
	s := r.saveAny()
	if s == nil {
		return
	}
	name := fmt.Sprint("spare-", r.Counts[string(copying)])
	r.beside(time.Second, func() {
		r.shake()
		if err := r.restore(s.file, view.RestoreOptions{Selection: s.selection, As: name}, r.tossUp()); err != nil {
			r.Fail("the restore of a copy fails", "%v", err)
		}
		r.insist("the writes of a copy", func(ctx context.Context, n Node) (err error) {
			for key := 1; key <= r.Keys && err == nil; key++ {
				_, err = r.programs[0].put.Call(ctx, n, name, row{ID: slots + key, Code: key, Alias1: key, Rank: key})
			}
			if errors.Is(err, group.ErrDuplicate) {
				r.Fail("a copy is refused a key", "%v", err)
			}
			return err
		})
	})
	r.startCallers(allObjects, false, 0)()
	r.eachEntry(func(shard string, at globalindex.Place) {
		if at.Object == name {
			r.Fail("a copy is in an index", "%s has %v", shard, at)
		}
	})
}

// restoreFleet makes a backup while keys move between objects, and restores it in a new fleet. That fleet finishes the transactions that the backup
// has caught in flight, perhaps with another outcome. So either there are none, or the restore counts as lasting until they are over.
func (r *runner) restoreFleet() {
	r.rest()
	r.DelayBackups(time.Second)
	transacts := r.tossUp()
	r.onlyCommands = !transacts
	wait := r.startCallers(allObjects, true, time.Second)
	file := r.backUp(view.Selection{})
	wait()
	r.onlyCommands = false
	r.DelayBackups(0)
	r.rest()
	r.reset(r.now(), removal, world{}, allObjects...)
	r.Replace()
	r.shake()
	began := r.now()
	if err := r.restore(file, view.RestoreOptions{}, r.Interrupts); err != nil {
		r.Fail("the restore of a fleet fails", "%v", err)
	}
	if transacts {
		r.Wait(calmAfter)
	}
	r.survey()
	for _, v := range r.versions[1:] {
		if c := v.change.call; v.seen > began && c != nil && c.kind() != "command" {
			v.rerun = r.Allow(finishedAgain)
		}
	}
	r.reset(began, newFleet, r.present, allObjects...)
	r.startCallers(allObjects, false, time.Second)()
}

// recoverObject recovers an object from a replica that lacks its last changes. Its old keys may have other owners by then.
func (r *runner) recoverObject() {
	const forGood, awayFor = 1000 * time.Hour, time.Minute
	r.rest()
	nodes, object := r.random.Perm(r.Nodes), r.random.IntN(objectCount)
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
	began, err := r.now(), rig.ErrCrashed
	wait := r.Start(func(_ context.Context, n Node) {
		ctx, cancel := n.Undoer.Exec.WithTimeout(context.Background(), awayFor-10*time.Second)
		defer cancel()
		for _, do := range []func() error{
			func() error { return n.RecoverCatalog(ctx, "catalog", true) },
			func() error { return n.Recover(ctx, objectNames[object], objectNames[object]) },
		} {
			for err = do(); err != nil && ctx.Err() == nil; err = do() {
				n.Undoer.Exec.Sleep(ctx, 2*time.Second)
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
