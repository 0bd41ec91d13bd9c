package points

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing/iotest"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/testing/model/rig"
)

// resumeTime is how long restored messages, timers and transactions may take once they are due.
const resumeTime = 20 * time.Second

// A source is what a restore reads. Each object must have a version of its span.
type source struct {
	name  string
	files []byte
	span
}

func (b *bucket) backups() fleet.Backups { return fleet.Backups{Store: store{bucket: b}} }

// points returns those whose files all exist, the oldest first.
func (b *bucket) points() []view.BackupPoint {
	all, _ := b.backups().Points(context.Background()) // this store never fails
	return all
}

// awaitPoint waits for a point that has all that has happened so far.
func (r *runner) awaitPoint() {
	from, files := r.Now().Add(r.Skew()), 0
	r.await("no point comes", func() bool {
		if len(r.bucket.files) == files {
			return false
		}
		files = len(r.bucket.files)
		return slices.ContainsFunc(r.bucket.points(), func(p view.BackupPoint) bool { return p.Start.After(from) })
	})
}

// checkFiles checks that no point lacks a file. No case lasts long enough for any to expire.
func (r *runner) checkFiles(b *bucket) {
	written := 0
	for name := range b.files {
		if strings.HasSuffix(name, ".point") {
			written++
		}
	}
	if whole := len(b.points()); whole != written {
		r.Fail("a point lacks a file", "%d of %d points are whole", whole, written)
	}
}

// pointAt returns the point for a time, as "fleetctl backup restore --at" chooses it.
func (r *runner) pointAt(b *bucket, at time.Time) (s source) {
	var want view.BackupPoint
	for _, p := range b.points() {
		if at.IsZero() || !p.End.After(at) {
			want = p
		}
	}
	files, p, err := b.backups().OpenPoint(context.Background(), view.PointOptions{At: at})
	if err == nil {
		defer files.Close()
		s.files, err = io.ReadAll(files)
	}
	if err != nil {
		r.Fail("a point cannot be opened", "at %s: %v", r.clock(at), err)
	} else if p != want {
		r.Fail("a time gets the wrong point", "at %s: %+v instead of %+v", r.clock(at), p, want)
	}
	s.name, s.span = "point "+p.ID, span{p.Start.Add(-r.Skew()), p.End.Add(r.Skew())}
	return s
}

// choose returns a manual backup, any point, one of the first after something has happened, or one of the slowest.
func (r *runner) choose(b *bucket) source {
	if len(r.manual) > 0 && r.chance(30) {
		return pick(r.Rand, r.manual...)
	}
	points := b.points()
	i := r.IntN(len(points))
	switch after := pick(r.Rand, r.notable...); r.IntN(4) {
	case 0, 1:
		i = slices.IndexFunc(points, func(p view.BackupPoint) bool { return p.End.After(after) })
		i = min(max(i, 0)+pick(r.Rand, 0, 0, 1, 2), len(points)-1)
	case 2:
		took := func(p view.BackupPoint) time.Duration { return p.End.Sub(p.Start) }
		slices.SortStableFunc(points, func(a, b view.BackupPoint) int { return cmp.Compare(took(b), took(a)) })
		i = r.IntN(min(3, len(points)))
	}
	return r.pointAt(b, points[i].End.Add(pick(r.Rand, 0, r.upTo(r.Interval))))
}

// restoreAny restores a point. Sometimes it backs up the new fleet before anybody has called it, and restores that.
func (r *runner) restoreAny(b *bucket) {
	s := r.choose(b)
	if r.chance(20) {
		second := newBucket(r.Uint64(), 0)
		r.restore(s, second)
		r.awaitPoint()
		r.checkFiles(second)
		if !r.GoesOn() {
			return
		}
		again := r.pointAt(second, time.Time{})
		s.name, s.files = again.name+" of the fleet from "+s.name, again.files
	}
	r.restore(s, nil)
	r.check(s)
}

// restore replaces the fleet by one that has the source's groups, and backs up into a bucket unless that is nil.
func (r *runner) restore(s source, into *bucket) {
	if !r.GoesOn() {
		return
	}
	r.note("restore %s, from %s to %s", s.name, r.clock(s.from), r.clock(s.to))
	r.bucket = into
	r.install(r.chance(50), 0, 1, 2)
	r.Replace()
	r.arrived, r.calmFrom = make(map[int]bool), time.Time{}
	if r.chance(40) && r.interrupt(s) {
		return
	}
	if r.chance(20) {
		r.disturb()
	}
	r.insist("a restore", func(ctx context.Context, n rig.Node) error {
		done, err := n.Restore(ctx, bytes.NewReader(s.files), view.RestoreOptions{})
		if err == nil && len(done.Damaged)+len(done.Missing)+len(done.Unconfirmed) > 0 {
			r.Fail("a restore is incomplete", "%+v", done)
		}
		return err
	})
}

// interrupt begins a restore whose upload breaks, and then calls the fleet. It returns true if the restore did not need
// the rest of the files.
func (r *runner) interrupt(s source) (complete bool) {
	sent := s.files[:pick(r.Rand, len(s.files)-1, r.IntN(len(s.files)))]
	err := r.Try(func(ctx context.Context, n rig.Node) error {
		broken := io.MultiReader(bytes.NewReader(sent), iotest.ErrReader(errors.New("the upload breaks")))
		_, err := n.Restore(ctx, broken, view.RestoreOptions{})
		return err
	})
	r.note("  after %d of %d bytes: %v", len(sent), len(s.files), err)
	if !r.Restoring() {
		return err == nil
	}
	o, writes := pick(r.Rand, r.objects...), r.chance(50)
	r.Operate(func(ctx context.Context, n rig.Node) {
		ctx, cancel := scheduler.WithTimeout(ctx, n.Exec, 2*time.Second)
		defer cancel()
		if of := r.programs[n.Zone].of[o.kind]; writes {
			_, err = of.change.Call(ctx, n.Node, o.name, change{})
		} else {
			_, err = of.look.Call(ctx, n.Node, o.name)
		}
	})
	if err == nil {
		r.Fail("a call succeeds before the restore is complete", "one of %s", o.name)
	}
	r.Wait(r.upTo(12 * time.Second))
	return false
}

func (r *runner) checkActing() {
	if r.Restoring() {
		r.Fail("a command runs before the restore is complete", "at %s", r.clock(r.Now()))
	}
}

// check waits for all work of the restored fleet, and only then calls it, because a call could start that work.
func (r *runner) check(s source) {
	for _, o := range r.objects {
		_, last := o.during(s.span)
		for _, v := range o.versions[:last+1] {
			r.waitUntil(v.to.Add(v.cause.After))
		}
	}
	r.waitUntil(r.calmFrom)
	r.Wait(resumeTime)
	resumed := maps.Clone(r.arrived)

	money, owners := 0, make(map[int]string)
	sent, got := make(map[string][]int), make(map[string][]int)
	for _, o := range r.objects {
		shown := r.look(o)
		index, wrong := o.judge(s.span, shown.content)
		if wrong != "" {
			r.Fail(wrong, "%s has change %d of %s, which had %s", s.name, shown.Last, o.name, r.describe(o, s.span))
		}
		money += shown.Balance
		if other := owners[shown.Key]; other != "" {
			r.Fail("a point has a unique key twice", "%s and %s have %d", other, o.name, shown.Key)
		} else if shown.Key != 0 {
			owners[shown.Key] = o.name
		}
		got[o.name] = slices.Sorted(slices.Values(shown.Got))
		for _, v := range o.versions[:index+1] {
			if c := v.cause; c.To != "" {
				sent[c.To] = append(sent[c.To], c.ID)
			} else if c.After != 0 {
				sent[o.name] = append(sent[o.name], c.ID)
			}
		}
	}
	if money != 0 {
		r.Fail("the money of a point does not add up", "%s has %d", s.name, money)
	}
	for _, o := range r.objects {
		slices.Sort(sent[o.name])
		if !slices.Equal(got[o.name], sent[o.name]) {
			r.Fail("a message or timer is lost or repeated", "%s has got %v instead of %v", o.name, got[o.name], sent[o.name])
		}
	}
	if len(r.arrived) > len(resumed) {
		r.Fail("a message or timer waits for a call", "%v had run before, and %v after", resumed, r.arrived)
	}
	r.checkKeys(owners)
}

func (r *runner) look(o *object) (shown picture) {
	r.insist("a query", func(ctx context.Context, n rig.Node) (err error) {
		shown, err = r.programs[n.Zone].of[o.kind].look.Call(ctx, n.Node, o.name)
		return err
	})
	return shown
}

// describe lists the versions of an object around a span.
func (r *runner) describe(o *object, s span) string {
	first, last := o.during(s)
	var parts []string
	for _, v := range o.versions[max(first-1, 1):min(last+2, len(o.versions))] {
		parts = append(parts, fmt.Sprintf("change %d from between %s and %s", v.Last, r.clock(v.from), r.clock(v.to)))
	}
	return strings.Join(parts, ", ")
}

// checkKeys checks that the index finds the owner of each key, and that a new ticket gets only a key without one.
func (r *runner) checkKeys(owners map[int]string) {
	for key := 1; key <= keyCount; key++ {
		r.insist("a lookup", func(ctx context.Context, n rig.Node) error {
			hit, _, err := r.programs[n.Zone].keys.Get(ctx, n.Node, key)
			if err == nil && hit.Object != owners[key] {
				r.Fail("a lookup is wrong after a restore", "key %d has %q instead of %q", key, hit.Object, owners[key])
			}
			return err
		})
	}
	for _, key := range r.Perm(keyCount)[:3] {
		key++
		r.insist("a new ticket", func(ctx context.Context, n rig.Node) error {
			_, err := r.programs[n.Zone].of[ticket].change.Call(ctx, n.Node, fmt.Sprint("new-", key), change{ID: 1, Key: key})
			refused := errors.Is(err, group.ErrDuplicate)
			if err != nil && !refused {
				return err
			}
			if refused != (owners[key] != "") {
				r.Fail("a restore has reserved the wrong keys", "key %d has the owner %q: %v", key, owners[key], err)
			}
			return nil
		})
	}
}
