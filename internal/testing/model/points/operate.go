package points

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/testing/model/rig"
)

func (r *runner) operate(do verb) {
	switch do {
	case call:
		r.Wait(r.upTo(5 * time.Second))
	case rest:
		r.allow()
		r.Wait(5 * time.Second)
	case emptyBucket: // the writer notices after the next failure, and starts a base
		for name := range r.bucket.files {
			r.bucket.lost[name] = true
		}
		r.failBucket(r.Interval + time.Second)
	case outage:
		r.failBucket(pick(r.Rand, 2*time.Second, 2*time.Second, 8*time.Second, 35*time.Second))
	case restart:
		r.Restart(pick(r.Rand, []int{r.bucket.writerZone}, r.Perm(zones)[:1+r.IntN(zones)])...)
	case deploy:
		indexed := !r.programs[0].indexed
		for zone := range pick(r.Rand, 1, zones) {
			r.install(indexed, zone)
			r.Restart(zone)
		}
	case move:
		_, release := r.Confine(pick(r.Rand, r.objects...).name)
		r.mark()
		release()
	case drain:
		r.drain()
	case rewind:
		r.rewind()
	case recoverObject:
		r.recoverObject()
	case recoverCatalog:
		r.recoverCatalog()
	case backUp:
		r.backUp()
	}
}

func (r *runner) failBucket(d time.Duration) {
	r.bucket.down = true
	r.Wait(d)
	r.bucket.down = false
}

// awaitCalm stops the callers until the last fault is over.
func (r *runner) awaitCalm() {
	if r.Now().Before(r.calmFrom) {
		r.allow()
		r.waitUntil(r.calmFrom)
		r.allow(kinds...)
	}
}

func (r *runner) drain() {
	var node string
	r.insist("a drain", func(ctx context.Context, n rig.Node) error {
		if node == "" {
			node = n.ID().String()
		}
		return n.Drain(ctx, node)
	})
	r.mark()
	r.Wait(r.upTo(6 * time.Second))
	r.insist("the end of a drain", func(ctx context.Context, n rig.Node) error { return n.Undrain(ctx, node) })
}

// rewind takes all accounts back to before some transfers.
func (r *runner) rewind() {
	r.awaitCalm()
	r.allow(ticket, box)
	margin := 2*r.Skew() + 500*time.Millisecond
	r.Wait(margin)
	to, accounts := r.Now(), r.objects[:ofOneKind]
	var then []content
	for _, o := range accounts {
		then = append(then, o.present())
	}
	r.Wait(margin)
	r.allow(account)
	r.Wait(2 * r.Pace)
	r.allow(ticket, box)

	began := r.Now()
	var status view.Rewind
	err := r.Try(func(ctx context.Context, n rig.Node) (err error) {
		_, err = n.Undoer.Begin(ctx, view.RewindOptions{Type: string(account), To: to}, "model")
		return err
	})
	if err != nil {
		r.Fail("a rewind fails", "%v", err)
	}
	r.AwaitApplying()
	if r.chance(50) { // the accounts that this zone leads are rewound much later than the others
		const pause = 8 * time.Second
		r.Pause((r.bucket.writerZone+1+r.IntN(zones-1))%zones, pause)
		r.calmFrom = r.Now().Add(2 * pause)
	}
	r.mark()
	r.await("a rewind does not end", func() bool {
		err := r.Try(func(ctx context.Context, n rig.Node) (err error) {
			status, err = n.Undoer.Status(ctx)
			return err
		})
		return err == nil && status.Stage == view.RewindOver
	})
	if status.Failure != "" {
		r.Fail("a rewind fails", "%s", status.Failure)
	}
	for i, o := range accounts {
		o.versions = append(o.versions, version{content: then[i], span: span{began, r.Now()}})
	}
}

// recoverObject gives an object another group. It loses no change, so all points are judged as before.
func (r *runner) recoverObject() {
	r.awaitCalm()
	o := pick(r.Rand, r.objects...)
	r.allow(slices.DeleteFunc(slices.Clone(kinds), func(k kind) bool { return k == o.kind })...)
	if o.present().Last == 0 {
		return
	}
	err := r.Recover(o.name)
	r.note("  %s: %v", o.name, err)
	if err != nil {
		r.Allow(failedRecovery)
	}
}

// recoverCatalog takes two zones away until the third has a new catalog.
func (r *runner) recoverCatalog() {
	const forGood = 1000 * time.Hour
	r.awaitCalm()
	r.allow()
	r.Restart() // waits until all nodes serve, and know all objects
	lost := r.Perm(zones)[1:]
	for _, zone := range lost {
		r.Pause(zone, forGood)
	}
	r.Wait(15 * time.Second)
	err := r.Try(func(ctx context.Context, n rig.Node) error { return n.RecoverCatalog(ctx, "catalog", true) })
	r.note("  zones %v are lost: %v", lost, err)
	if err != nil {
		r.Allow(failedRecovery)
	}
	r.mark()
	r.Restart(lost...)
}

// backUp makes a manual backup that is slow enough for increments to overtake it.
func (r *runner) backUp() {
	r.DelayBackups(pick(r.Rand, r.Interval, 3*time.Second))
	defer r.DelayBackups(0)
	var file bytes.Buffer
	var made view.Backup
	var began time.Time
	r.insist("a manual backup", func(ctx context.Context, n rig.Node) (err error) {
		file.Reset()
		began = r.Now()
		made, err = n.Backup(ctx, &file, view.BackupOptions{})
		return err
	})
	if len(made.Missing)+len(made.Unconfirmed) > 0 {
		r.note("  it lacks %v, and is unconfirmed for %q", made.Missing, made.Unconfirmed)
		r.Allow(flawedBackup)
		if began.After(r.calmFrom) {
			r.Fail("increments harm a manual backup", "it lacks %v: %q", made.Missing, made.Unconfirmed)
		}
		return
	}
	r.manual = append(r.manual, source{"manual backup " + made.ID, file.Bytes(), span{began, r.Now()}})
}
