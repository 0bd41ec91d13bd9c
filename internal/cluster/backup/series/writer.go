package series

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
)

// Fleet is what a Writer needs to know of the fleet. It is zero while the node is in none.
type Fleet struct {
	History backup.History
	Catalog ident.GroupID
	Setting string // of SettingKey
	// Upgraded says that all nodes know continuous backups.
	Upgraded bool
	// Active says that this node may become the writer, and Holder that it has the table of groups.
	Active, Holder bool
	// Unfit says why the fleet's state should not be restored later, for example because half of a restore is in it.
	Unfit string
}

// A Writer backs up the fleet continuously whenever the catalog names its node. Every node has one, to report on the
// backup. Only a node with an Interval runs it.
type Writer struct {
	Store            view.BackupStore
	Encrypter        view.BackupEncrypter // or nil
	Interval, Window time.Duration

	Node ident.NodeID
	Name string
	Exec *scheduler.Scope
	Log  *slog.Logger
	// Now is the clock that the fleet has agreed on.
	Now       func() time.Time
	NewID     func() string
	WriteLink backup.LinkWriter
	Fleet     func() Fleet
	// Gone reports whether a node is down or has left the fleet.
	Gone func(ident.NodeID) bool
	// Swap changes the setting if it still has the old value, and returns when Fleet shows the outcome.
	Swap func(ctx context.Context, old, next string) error

	// Tests set these in place of defaultBuffer, a second, and backup.ReadParent.
	buffer     int
	tick       time.Duration
	readParent func(io.Reader) (*backup.Parent, error)

	ended scheduler.Signal

	mu       sync.Mutex
	started  time.Time
	clock    clockWatch
	standby  standby
	swapping job
	term     *term // nil unless this node is the writer
}

// A term lasts while the catalog names this node, and neither the history nor the catalog changes.
type term struct {
	plan
	ctx context.Context
	end context.CancelFunc
	// announced says that the record has had a point of this term.
	announced bool
	logged    bool
}

func (w *Writer) now() moment { return moment{w.Now().Round(0), time.Duration(w.Exec.Monotonic())} }

// Run returns when ctx ends. Its goroutines belong to Exec.
func (w *Writer) Run(ctx context.Context) {
	for {
		ended := w.ended.Wait()
		if w.Exec.Await(ctx, w.step(ctx), ended) != nil {
			return
		}
	}
}

// step starts all work that is due, and returns how long to wait at most.
func (w *Writer) step(ctx context.Context) (wait time.Duration) {
	f, tick := w.Fleet(), cmp.Or(w.tick, time.Second)
	series := NameOf(f.History)
	r := parseRecord(f.Setting, series)
	gone := r.Node != 0 && w.Gone(r.Node)
	w.mu.Lock()
	defer w.mu.Unlock()
	now := w.now()
	w.clock.observe(now)
	if f.History.Fleet == 0 {
		return tick
	}
	if w.started.IsZero() {
		w.started = now.wall
	}
	w.standby.observe(now, f.Setting, r, gone)
	writes := r.Node == w.Node && !gone
	if t := w.term; t != nil && (!writes || t.series != series || t.catalog != f.Catalog) {
		t.end()
		w.term = nil
	}
	if !writes {
		w.standBy(ctx, now, f, r)
		return tick
	}
	if w.term == nil {
		w.term = &term{plan: plan{series: series, catalog: f.Catalog, interval: w.Interval, window: w.Window}}
		w.term.ctx, w.term.end = scheduler.WithCancel(ctx, w.Exec)
	}
	t := w.term
	if !t.logged && !r.Renewed.Before(w.started) { // an older record may be from an outdated copy of the catalog
		t.logged = true
		w.Log.Info("this node writes the continuous backup", "dir", w.Store.String(), "series", series)
	}
	w.renew(ctx, now, f, r)
	if s := t.beginSurvey(now); s != nil {
		w.start(func() { w.survey(t, s) })
	}
	if base, ok := t.beginProbe(now); ok {
		w.start(func() { w.probe(t, base) })
	}
	if file, ok := t.beginAdoption(now); ok {
		w.start(func() { w.adopt(t, file) })
	}
	if f.Unfit != "" {
		return tick
	}
	if task := t.beginIncrement(now, w.NewID); task != nil {
		w.start(func() { w.writeIncrement(t, task) })
	}
	if task := t.beginBase(now, w.NewID); task != nil {
		w.start(func() { w.writeBase(t, task) })
	}
	if until := t.increment.due - now.mono; until > 0 {
		return min(until, tick)
	}
	return tick
}

func (w *Writer) start(work func()) {
	w.Exec.Background(func(context.Context) {
		work()
		w.ended.Raise()
	})
}

// update changes the state of the writer or of a term.
func (w *Writer) update(change func(now moment)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := w.now()
	w.clock.observe(now)
	change(now)
}

// own returns a record that names this node, with what the previous one knew.
func (w *Writer) own(now moment, f Fleet, r record) record {
	r.Node, r.Name, r.Series, r.Interval, r.Window = w.Node, w.Name, NameOf(f.History), w.Interval, w.Window
	r.Renewed, r.Blocked = now.wall, false
	if r.Since.IsZero() {
		r.Since = now.wall
	}
	return r
}

// standBy takes over if the writer is gone, or if its store fails and this node's store does not.
func (w *Writer) standBy(ctx context.Context, now moment, f Fleet, r record) {
	vacant := w.standby.vacant(now, r, f.Holder)
	wanted := vacant || w.standby.mayRelieve(now, r, f.Holder)
	if !wanted || !f.Upgraded || !f.Active || !w.swapping.ready(now) {
		return
	}
	next := w.own(now, f, r).setting()
	w.swapping.running = true
	w.start(func() {
		if !vacant {
			if _, err := w.list(ctx); err != nil {
				w.update(func(now moment) { w.swapping.succeed(now.mono + blockedAfter) })
				return
			}
		}
		w.swap(ctx, f.Setting, next)
	})
}

// renew updates the record at intervals, and at once for what other nodes should not wait for.
func (w *Writer) renew(ctx context.Context, now moment, f Fleet, r record) {
	t := w.term
	next := t.describe(now, w.own(now, f, r), f.Unfit)
	firstPoint := next.Point != r.Point && (!t.announced || r.Point == "")
	isNews := firstPoint || (next.Point == "") != (r.Point == "") || next.Blocked != r.Blocked
	if !w.swapping.ready(now) || (now.mono-w.standby.changed < renewEvery && !isNews) {
		return
	}
	w.swapping.running, t.announced = true, t.announced || firstPoint
	w.start(func() { w.swap(ctx, f.Setting, next.setting()) })
}

func (w *Writer) swap(ctx context.Context, old, next string) {
	if err := w.Swap(ctx, old, next); err != nil && ctx.Err() == nil {
		w.Log.Debug("the record of the continuous backup was not changed", "error", err)
	}
	w.update(func(now moment) { w.swapping.succeed(now.mono + time.Second) })
}

// retrying returns a function that records a failure of a job that goes on.
func (w *Writer) retrying(t *term, j *job) func(error) {
	return func(err error) {
		w.update(func(now moment) {
			w.logFailure(t, j, err)
			j.fail(now, err, 0)
			j.running = true
		})
	}
}

// logFailure logs the first failure of a job, and then fewer and fewer.
func (w *Writer) logFailure(t *term, j *job, err error) {
	expected := err == nil || err == errNoGroups || err == errOverBudget || t.ctx.Err() != nil
	if !expected && j.failures&(j.failures-1) == 0 {
		w.Log.Warn("a step of the continuous backup has failed, and is tried again", "dir", w.Store.String(), "error", err)
	}
}

// logFlaw likewise logs the increments that are no points, and the first point after them.
func (w *Writer) logFlaw(t *term, o outcome) {
	switch {
	case o.flaw != "" && t.flawed&(t.flawed-1) == 0:
		w.Log.Warn("an increment of the continuous backup is no point", "reason", o.flaw, "in_a_row", t.flawed+1)
	case o.flaw == "" && t.flawed > 0:
		w.Log.Info("the continuous backup makes points again", "file", o.point.Name())
	}
}

func (w *Writer) writeIncrement(t *term, task *task) {
	o, err := w.write(t.ctx, task, w.retrying(t, &t.increment))
	w.update(func(now moment) {
		w.logFailure(t, &t.increment, err)
		if err == nil {
			w.logFlaw(t, o)
		}
		t.endIncrement(now, task, o, err)
	})
}

func (w *Writer) writeBase(t *term, task *task) {
	o, err := w.write(t.ctx, task, w.retrying(t, &t.base))
	w.update(func(now moment) {
		w.logFailure(t, &t.base, err)
		if err == nil {
			w.Log.Info("the continuous backup has a new base", "file", o.file.Name(), "bytes", o.file.Size,
				"took", now.mono-task.began.mono)
		}
		t.endBase(now, o, err)
	})
}

func (w *Writer) probe(t *term, base File) {
	ctx, cancel := w.Exec.WithTimeout(t.ctx, probeEvery)
	defer cancel()
	from, err := w.Store.Open(ctx, base.Name())
	if err == nil {
		from.Close()
	}
	w.update(func(now moment) { t.endProbe(now, errors.Is(err, fs.ErrNotExist)) })
}

// adopt reads the newest file of an earlier writer.
func (w *Writer) adopt(t *term, f File) {
	ctx, cancel := w.Exec.WithTimeout(t.ctx, grace/4)
	defer cancel()
	read := backup.ReadParent
	if w.readParent != nil {
		read = w.readParent
	}
	var tip *backup.Parent
	from, err := w.Store.Open(ctx, f.Name())
	if err == nil {
		tip, err = read(from)
		from.Close()
	}
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, backup.ErrDamaged), errors.Is(err, backup.ErrNotBackup):
		w.Log.Warn("the continuous backup starts a new base, because its newest file cannot be read",
			"file", f.Name(), "error", err)
		err = nil
	case err != nil:
		err = storageError{err}
	case tip.Head.ID != f.ID, !w.encryptsLike(&tip.Head):
		tip = nil
	}
	w.update(func(now moment) {
		w.logFailure(t, &t.increment, err)
		t.endAdoption(now, tip, err)
	})
}

// encryptsLike reports whether the same keys open a file and those of this writer. A point must not need a former key.
func (w *Writer) encryptsLike(file *backup.Head) bool {
	if w.Encrypter == nil || !file.Encrypted {
		return w.Encrypter == nil && !file.Encrypted
	}
	keys, err := backup.KeysOf(w.Encrypter)
	return err == nil && keys == file.Keys
}

func (w *Writer) list(ctx context.Context) ([]*Listing, error) {
	ctx, cancel := w.Exec.WithTimeout(ctx, surveyEvery)
	defer cancel()
	sizes, err := w.Store.List(ctx)
	if err != nil {
		return nil, storageError{err}
	}
	return Split(sizes), nil
}

// survey lists the store, and removes what is no longer needed.
func (w *Writer) survey(t *term, s *survey) {
	all, unlisted := w.list(t.ctx)
	var unremoved error
	if unlisted == nil {
		var expired []File
		w.update(func(moment) {
			if expired = t.observe(s, all); !w.clock.steadyFor(w.Window + grace) {
				expired = nil
			}
			if t.loss.noticed == s.began {
				w.Log.Warn("files of the continuous backup have disappeared, so some points cannot be restored",
					"dir", w.Store.String(), "broken_points", t.loss.points)
			}
		})
		w.ended.Raise()
		unremoved = w.remove(t, s, expired)
	}
	w.update(func(now moment) {
		w.logFailure(t, &t.survey, cmp.Or(unlisted, unremoved))
		t.endSurvey(now, unlisted, unremoved)
	})
}

// abandonedAfter is the age from which an unfinished upload counts as interrupted.
const abandonedAfter = 24 * time.Hour

// remove keeps the ancestors of a file that it cannot remove. It leaves to the next survey what takes too long.
func (w *Writer) remove(t *term, s *survey, expired []File) (failed error) {
	ctx, cancel := w.Exec.WithTimeout(t.ctx, surveyEvery)
	defer cancel()
	stays := make(map[string]bool)
	for _, f := range expired {
		if !stays[f.ID] {
			err := w.Store.Remove(ctx, f.Name())
			if ctx.Err() != nil {
				return failed
			}
			failed, stays[f.ID] = cmp.Or(failed, err), err != nil
		}
		if stays[f.ID] {
			stays[f.Parent] = true
		}
	}
	err := w.Store.Clean(ctx, func(name string) bool {
		f, ok := Parse(name)
		return ok && f.Series == t.series && s.began.wall.Sub(f.Start) > abandonedAfter
	})
	if err != nil && ctx.Err() == nil {
		w.Log.Warn("interrupted uploads of the continuous backup may still use space", "error", err)
	}
	return failed
}

// Status describes the fleet's continuous backup, or returns nil if there is none. The problem is that of an old point.
// The writer knows its newest point at once, and the other nodes up to renewEvery later.
func (w *Writer) Status() (*view.ContinuousBackup, []view.Problem) {
	f := w.Fleet()
	r := parseRecord(f.Setting, NameOf(f.History))
	gone := r.Node != 0 && w.Gone(r.Node)
	w.mu.Lock()
	defer w.mu.Unlock()
	now := w.now()
	switch {
	case w.Interval == 0 && r.switchedOff(now.wall, gone):
		return nil, nil
	case r.Node == 0:
		r = record{Interval: w.Interval, Window: w.Window, Since: cmp.Or(w.started, now.wall)}
		if !f.Upgraded {
			r.Obstacle = "it begins when all nodes run a release that has continuous backups"
		}
	case r.Node == w.Node && w.term != nil:
		r = w.term.describe(now, r, f.Unfit)
	}
	return r.view(now.wall), r.problems(now.wall, gone)
}

// Problems returns what only this node knows, if it is the writer.
func (w *Writer) Problems() []view.Problem {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.term == nil {
		return nil
	}
	return w.term.problems(w.now(), w.Name, w.Store.String())
}
