package past

import (
	"bytes"
	"context"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/testing/model/rig"
)

// The causes of versions that other code asks for.
const aRestore, anImport = "a restore", "an import"

// rest waits until some objects no longer change by themselves.
func (r *runner) rest(of ...*object) {
	r.awaitTimers(of...)
	r.Wait(time.Duration(max(r.shaken+int64(20*time.Second)-r.now(), int64(2*time.Second)))) // until no message is repeated any more
	r.catchUp()
}

// backUp waits until some objects are at rest, and returns their backup.
func (r *runner) backUp(selection view.Selection, of ...*object) *bytes.Buffer {
	r.rest(of...)
	if len(of) == 1 && of[0].last().blank() {
		return nil
	}
	file := new(bytes.Buffer)
	r.save(file, selection)
	return file
}

func (r *runner) save(file *bytes.Buffer, selection view.Selection) {
	r.insist("backup", func(ctx context.Context, n Node) error {
		file.Reset()
		_, err := n.Backup(ctx, file, view.BackupOptions{Selection: selection})
		return err
	})
}

func (r *runner) load(file *bytes.Buffer, selection view.Selection) {
	r.once(aRestore, func(ctx context.Context, n Node) error {
		_, err := n.Restore(ctx, file, view.RestoreOptions{Selection: selection})
		return err
	})
}

// once runs a job that cannot be repeated.
func (r *runner) once(what string, job func(context.Context, Node) error) {
	err := rig.ErrCrashed
	r.Operate(func(ctx context.Context, n Node) { err = job(ctx, n) })
	if r.note("  %s: %v", what, err); err != nil {
		r.GiveUp(what + " has failed")
	}
}

// replace lets do give some objects other contents, without a history.
func (r *runner) replace(what string, then map[*object]contents, do func()) {
	began := r.now()
	do()
	for o, c := range then {
		o.add(c, what, span{began, r.now()}, r.skew())
		o.excused = max(o.excused, r.now())
	}
	r.Counts[what]++
	r.countRestricted(what)
	r.Wait(time.Second)
	r.Operate(r.reads(r.anyTime())...)
}

func (r *runner) restoreFrom(file *bytes.Buffer, selection view.Selection, saved map[*object]contents) {
	r.replace(aRestore, saved, func() { r.load(file, selection) })
}

func (r *runner) remove(o *object) {
	r.replace("a removal", map[*object]contents{o: {}}, func() {
		r.once("a removal", func(ctx context.Context, n Node) error { return n.RemoveConsensusGroup(ctx, o.name) })
	})
}

// restore backs an object up, changes and removes it, and mostly restores it.
func (r *runner) restore(o *object) {
	selection := view.Selection{Names: []string{o.name}}
	file := r.backUp(selection, o)
	if file == nil {
		return
	}
	saved := o.last().contents
	r.note("  %s", o.name)
	r.call(r.newCall(r.newOp(o, change{Delete: []int{r.IntN(6)}})))
	r.catchUp()
	r.remove(o)
	if r.chance(70) {
		r.restoreFrom(file, selection, map[*object]contents{o: saved})
	}
}

// loseFleet backs up the fleet, changes an object, and restores the backup in a new fleet.
func (r *runner) loseFleet() {
	if r.settings.RemoveAfter != 0 { // the model would not know which objects have expired before the backup
		return
	}
	file := r.backUp(view.Selection{}, r.objects...)
	saved := make(map[*object]contents)
	for _, o := range r.objects {
		c := o.last().contents
		if c.blank() {
			c.life = unknownLife
		}
		saved[o] = c
	}
	r.call(r.newCall(r.newOp(r.anyObject(), change{Delete: []int{r.IntN(6)}})))
	r.catchUp()
	r.replaceFleet()
	r.restoreFrom(file, view.Selection{}, saved)
}

// replaceFleet starts an empty one.
func (r *runner) replaceFleet() {
	nothing := make(map[*object]contents)
	for _, o := range r.objects {
		nothing[o] = contents{}
	}
	forgets := r.chance(50) // the backup has the policy
	for node, p := range r.programs {
		b := p.build
		b.Forgets = forgets
		r.programs[node] = newProgram(r.settings, b)
	}
	r.replace("the loss of the fleet", nothing, func() {
		r.Replace()
		r.shaken, r.rewinds.began = r.now(), time.Time{}
	})
}

// recover recovers an object from a replica that has all its changes. The product cannot know that, so it must refuse all earlier times.
func (r *runner) recover(o *object) {
	if o.last().blank() {
		return
	}
	err, known := r.Recover(o.name), len(o.versions)
	r.note("  %s: %v", o.name, err)
	if r.shaken, o.excused = r.now(), max(o.excused, r.now()); err == nil {
		o.erased = known - 1
		r.Counts["recoveries"]++
	}
	r.catchUp()
	r.Operate(r.reads(r.oldTime())...)
}
