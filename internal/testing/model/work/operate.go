package work

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/model/rig"
)

const trialName = "trial"

// allTries is longer than the tries of a timer take.
const allTries = 18 * time.Minute

// neglect lets all timers use up their tries. One of them belongs to a trial, which RemoveAfter then ends.
func (r *runner) neglect() {
	if r.neglected { // once is enough, since it takes longer than all other steps together
		return
	}
	r.neglected = true
	r.awaitCalm()
	r.insist("the trial", func(ctx context.Context, n rig.Node) error {
		_, err := r.programs[n.Zone].trial.Call(ctx, n.Node, trialName)
		return err
	})
	r.Wait(allTries + 2*trialTime)
	reported := false
	readEvents := func(ctx context.Context, n rig.Node) {
		events, _ := n.Events(ctx, 0, false) // after an error, there are none
		for _, e := range events {
			reported = reported || (e.Kind == "timer_lost" && e.Group == trialName)
		}
	}
	const reachAllNodes = 20 * rig.MaxNodes // each job runs on a random one
	r.Operate(slices.Repeat([]rig.Job{readEvents}, reachAllNodes)...)
	if !reported {
		r.Fail("a timer is lost without an event", "that of the trial")
	}
}

func (r *runner) giveUp(a *account) {
	if r.chance(50) {
		r.cancelQuestions(a)
	} else if len(a.payments) > 0 {
		r.awaitCalm()
		r.insist("canceling the payments", func(ctx context.Context, n rig.Node) error {
			_, err := n.CancelEffects(ctx, view.EffectFilter{Group: a.name, Action: paymentAction})
			return err
		})
		a.payments = nil
	}
}

func (r *runner) cancelQuestions(a *account) {
	if len(a.questions) == 0 {
		return
	}
	r.awaitCalm()
	r.insist("canceling the questions", func(ctx context.Context, n rig.Node) error {
		_, err := n.CancelMessages(ctx, view.MessageFilter{From: a.name, To: deskName})
		return err
	})
	a.questions = nil
}

// noteMoment remembers the present for later rewinds. No clock is so wrong that it could mistake the step.
func (r *runner) noteMoment() {
	r.Wait(2 * time.Second)
	for _, a := range r.accounts {
		a.past = append(a.past, moment{a.object.clone(), r.Now()})
	}
	r.Wait(2 * time.Second)
}

func (r *runner) rewind(a *account) {
	if !slices.ContainsFunc(a.past, func(m moment) bool { return m.owner != 0 }) {
		return
	}
	to := pick(r.Rand, a.past...)
	ofOthers := slices.DeleteFunc(slices.Clone(a.past), func(m moment) bool { return m.owner == 0 || m.owner == a.owner })
	if len(ofOthers) > 0 && r.chance(50) {
		to = pick(r.Rand, ofOthers...)
	}
	r.note("  to %.1f, with object %d", to.at.Sub(r.began).Seconds(), to.owner)
	r.awaitCalm()
	var status view.Rewind
	err := r.Try(func(ctx context.Context, n rig.Node) (err error) {
		_, err = n.Undoer.Begin(ctx, view.RewindOptions{Name: a.name, To: to.at}, "model")
		return err
	})
	if err != nil {
		status.Failure = err.Error()
	} else {
		r.await("a rewind does not end", func(ctx context.Context, n rig.Node) (err error) {
			if status, err = n.Undoer.Status(ctx); err == nil && status.Stage != view.RewindOver {
				return fmt.Errorf("it is %s: %s", status.Stage, status.Waits)
			}
			return err
		})
	}
	switch {
	case status.Failure == "":
		a.rewind(to.object)
	case r.renaming() && status.Undo.IsZero() && strings.Contains(status.Failure, group.ErrStateMismatch.Error()):
		r.note("  %s", status.Failure)
		r.Allow(refusedRewind)
	default:
		r.Fail("a rewind fails", "%s", status.Failure)
	}
}

// A backup has the whole fleet.
type backup struct {
	file     []byte
	accounts []*account
}

func (r *runner) backUp() {
	r.awaitCalm()
	r.backup = new(backup)
	r.insist("the backup", func(ctx context.Context, n rig.Node) error {
		var file bytes.Buffer
		made, err := n.Backup(ctx, &file, view.BackupOptions{})
		if r.backup.file = file.Bytes(); err == nil && len(made.Missing) > 0 {
			return fmt.Errorf("it lacks %v", made.Missing)
		}
		return err
	})
	for _, a := range r.accounts {
		r.backup.accounts = append(r.backup.accounts, a.clone())
	}
}

// restoring returns the job that restores some groups, or else all.
func (b *backup) restoring(names ...string) func(context.Context, rig.Node) error {
	return func(ctx context.Context, n rig.Node) error {
		_, err := n.Restore(ctx, bytes.NewReader(b.file), view.RestoreOptions{Selection: view.Selection{Names: names}})
		return err
	}
}

// restore ends an account, which then lingers with its work, and restores it in its place.
func (r *runner) restore(a *account) {
	i := slices.Index(r.accounts, a)
	if r.backup == nil || r.backup.accounts[i].owner == 0 {
		r.backUp()
		return
	}
	saved := r.backup.accounts[i]
	r.submit(a, end)
	if !saved.exports && !r.renaming() && r.chance(50) { // the backup is then older than the consumer
		r.install(build{Renames: r.programs[0].Renames, Exports: true}, 0, 1, 2)
		r.Wait(20 * time.Second)
	}
	r.awaitCalm()
	r.Wait(10 * time.Second) // until the catalog knows of the end
	if len(saved.questions) > 0 {
		r.cancelQuestions(a)
		r.Wait(20 * time.Second) // until the desk has heard of that
	}
	refused := false
	r.insist("the restore", func(ctx context.Context, n rig.Node) error {
		err := r.backup.restoring(a.name)(ctx, n)
		if refused = err != nil && strings.Contains(err.Error(), "both have open messages"); refused {
			return nil
		}
		return err
	})
	if refused {
		r.note("  it is refused")
		r.Allow(refusedRestore)
		return
	}
	a.restore(saved, r.answered)
}

func (r *runner) loseFleet() {
	if r.backup == nil {
		r.backUp()
	}
	r.awaitCalm()
	r.Replace()
	r.insist("the restore of the fleet", r.backup.restoring())
	for i, saved := range r.backup.accounts {
		r.accounts[i] = saved.clone()
	}
}
