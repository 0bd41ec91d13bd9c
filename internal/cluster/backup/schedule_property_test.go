package backup_test

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/testing/seed"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

var scheduleFor = flag.Duration("for", 0, "run TestScheduleProperties for this long, with fresh seeds unless RAFTFLEET_SEED is set")

// TestScheduleProperties runs a schedule in virtual time, through restarts, new names, lost fleets, jumps of the clock and failures of each
// storage call. See world.check for the invariants. One seed is one history.
func TestScheduleProperties(t *testing.T) {
	first, end := seed.Of(t), time.Now().Add(*scheduleFor)
	if *scheduleFor > 0 && first == 1 {
		first = 2 + rand.Uint64N(1<<62)
	}
	var runs uint64
	for ; runs < tuning.Runs[uint64](30, 1000) || time.Now().Before(end); runs++ {
		var w *world
		synctest.Test(t, func(*testing.T) { w = runWorld(first + runs) })
		if w.violated != "" {
			t.Fatalf("%s\nrepeat with RAFTFLEET_SEED=%d go test ./internal/cluster/backup -run %s\n%s",
				w.violated, first+runs, t.Name(), strings.Join(w.story[max(0, len(w.story)-25):], "\n"))
		}
	}
	t.Logf("%d histories from seed %d", runs, first)
}

// A backup was stored although its answer was lost, and the next attempt failed before any listing had found it. Rotation then removed it.
func TestRotationKeepsABackupThatOnlyALateListingFinds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{
			Exec: scheduler.System, every: time.Hour, takes: time.Second, keep: 1, node: "a", fleet: 1, turns: 1,
			objects: map[string][]byte{peerBackup: backupOf(1)}, uploads: []string{peerBackup},
		}
		_, stop := w.start()
		for _, faults := range []map[fault]bool{nil, {failList: true, failAnswer: true}, {failList: true, failWrite: true}, {failWrite: true}} {
			w.mu.Lock()
			w.faults = faults
			w.mu.Unlock()
			time.Sleep(time.Until(time.Now().Truncate(time.Hour).Add(time.Hour)) + 10*time.Minute)
		}
		stop()
		if left := w.own(true); w.violated != "" || len(left) != 1 || left[0] != w.made[len(w.made)-1] {
			t.Errorf("%s\n%s", w.violated, strings.Join(w.story, "\n"))
		}
	})
}

func TestAJumpOfTheClockDoesNotHideAWriteThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{
			Exec: scheduler.System, every: time.Hour, takes: time.Second, keep: 1, node: "a", fleet: 1, turns: 1,
			faults: map[fault]bool{failHang: true}, objects: map[string][]byte{}, uploads: []string{peerBackup},
		}
		s, stop := w.start()
		defer stop()
		time.Sleep(150 * time.Second)
		w.mu.Lock()
		w.skew = -2 * time.Hour
		w.mu.Unlock()
		if time.Sleep(12 * time.Minute); !reports(s, "backup_failed", "has written nothing") {
			t.Errorf("the problems are %v", s.Problems())
		}
	})
}

// backups has a small backup of each of some fleets.
var backups = sync.OnceValue(func() (all [8][]byte) {
	for fleet := range all {
		var b bytes.Buffer
		backup.WriteList(&b, backup.Head{ID: head(1).ID, Fleet: ident.FleetID(fleet)}, nil)
		all[fleet] = b.Bytes()
	}
	return all
})

func backupOf(fleet ident.FleetID) []byte { return backups()[fleet] }

// reports says whether a schedule has a problem of a kind whose reason contains a text.
func reports(s *backup.Schedule, kind, text string) bool {
	return slices.ContainsFunc(s.Problems(), func(p view.Problem) bool { return p.Kind == kind && strings.Contains(p.Reason, text) })
}

// A fault makes one kind of call fail until it is healed.
type fault string

const (
	failWrite   fault = "writes fail"
	failAnswer  fault = "writes succeed but report an error"
	failHang    fault = "writes hang"
	failList    fault = "listings fail"
	failOpen    fault = "reads fail"
	failRemove  fault = "deletes fail"
	failClean   fault = "cleaning fails"
	failCreate  fault = "the fleet cannot be read"
	failMissing fault = "a group is missing"
)

var faults = []fault{failWrite, failAnswer, failHang, failList, failOpen, failRemove, failClean, failCreate, failMissing}

// stored is a backup that has reached the store.
type stored struct {
	name, node   string
	fleet        ident.FleetID
	began, ended time.Time // in true time
	incomplete   bool
	removed      bool // its name may be used again after the clock was set back
}

// A world is one node with its store and its clock. It is the BackupStore and the Exec of the schedule.
type world struct {
	scheduler.Exec
	every, takes time.Duration
	keep         int

	mu          sync.Mutex
	skew        time.Duration // of the node's clock
	node        string
	fleet       ident.FleetID
	turn, turns int
	faults      map[fault]bool
	objects     map[string][]byte
	uploads     []string
	made        []stored
	attempt     time.Time // when the running backup began

	started   time.Time // of the process
	disturbed time.Time // the last time with a fault or a restart
	listFault bool      // a listing has failed in this process
	misread   bool      // a read has failed, so the backup of a lost fleet may have counted
	shifted   time.Time // the last change of the turn or the clock
	// confused is the true time until which names say nothing about the age of backups, because the clock was set back.
	confused time.Time

	story    []string
	violated string
}

func (w *world) Now() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Now().Add(w.skew).Round(0)
}

func (w *world) tell(format string, args ...any) {
	if w.violated == "" {
		w.story = append(w.story, time.Now().UTC().Format("Jan 02 15:04:05  ")+fmt.Sprintf(format, args...))
	}
}

func (w *world) violate(invariant, format string, args ...any) {
	if w.violated == "" {
		w.tell(format, args...)
		w.tell("(every %s, takes %s, keep %d, turn %d of %d, faults %v)", w.every, w.takes, w.keep, w.turn, w.turns, w.faults)
		w.violated = invariant
	}
}

func (w *world) fails(f fault) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.faults[f] {
		return nil
	}
	w.listFault, w.misread = w.listFault || f == failList, w.misread || f == failOpen
	return errors.New(string(f))
}

func (w *world) String() string { return "store/" }

func (w *world) create(ctx context.Context, to io.Writer) (made view.Backup, err error) {
	if _, err := to.Write(backupOf(w.describe().History.Fleet)); err != nil {
		return made, err
	}
	for left := w.takes; left > 0; left -= 5 * time.Minute {
		if err := scheduler.Sleep(ctx, scheduler.System, min(left, 5*time.Minute)); err != nil {
			return made, err
		}
		to.Write(nil)
	}
	if made.Groups = 1; w.fails(failMissing) != nil {
		made.Missing = []view.MissingGroup{{Group: "g"}}
	}
	return made, w.fails(failCreate)
}

func (w *world) describe() backup.Fleet {
	w.mu.Lock()
	defer w.mu.Unlock()
	return backup.Fleet{History: backup.History{Fleet: w.fleet}, Turn: w.turn, Turns: w.turns, Nodes: []string{w.node, "peer"}}
}

func (w *world) Write(ctx context.Context, name string, write func(io.Writer) error) error {
	began, isBackup := time.Now(), strings.HasSuffix(name, ".backup")
	w.mu.Lock()
	_, taken := w.objects[name]
	if w.uploads = append(w.uploads, name); isBackup {
		w.attempt = began
	}
	w.mu.Unlock()
	if taken {
		return fs.ErrExist
	}
	var b bytes.Buffer
	err := write(&b)
	for err == nil && w.fails(failHang) != nil {
		err = scheduler.Sleep(ctx, scheduler.System, time.Minute)
	}
	err = errors.Join(err, w.fails(failWrite))
	lost := w.fails(failAnswer)
	w.mu.Lock()
	defer w.mu.Unlock()
	if isBackup {
		w.attempt = time.Time{}
	}
	if err != nil {
		return err
	}
	w.objects[name], w.uploads = b.Bytes(), slices.DeleteFunc(w.uploads, func(u string) bool { return u == name })
	if isBackup {
		_, incomplete := w.objects[name+".incomplete"]
		w.add(stored{name, w.node, w.fleet, began, time.Now(), incomplete, false})
	}
	return lost
}

func (w *world) Open(_ context.Context, name string) (io.ReadCloser, error) {
	err := w.fails(failOpen)
	w.mu.Lock()
	defer w.mu.Unlock()
	return io.NopCloser(bytes.NewReader(w.objects[name])), err
}

func (w *world) List(context.Context) (map[string]int64, error) {
	if err := w.fails(failList); err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	sizes := make(map[string]int64)
	for name, b := range w.objects {
		sizes[name] = int64(len(b))
	}
	return sizes, nil
}

func (w *world) Remove(_ context.Context, name string) error {
	if err := w.fails(failRemove); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.checkRemoval(name)
	delete(w.objects, name)
	for i, b := range w.made {
		w.made[i].removed = b.removed || b.name == name
	}
	return nil
}

func (w *world) Clean(_ context.Context, abandoned func(string) bool) error {
	if err := w.fails(failClean); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.uploads = slices.DeleteFunc(w.uploads, abandoned); !slices.Contains(w.uploads, peerBackup) {
		w.violate("only a node's own uploads are removed", "the upload of the peer is gone")
	}
	return nil
}

const peerBackup = "19991231T000000Z-peer.backup"

// own returns the backups of the present name and fleet, the oldest first: all that were made, or only those that still exist.
func (w *world) own(existing bool) []stored {
	return slices.DeleteFunc(slices.Clone(w.made), func(b stored) bool {
		return b.node != w.node || b.fleet != w.fleet || existing && b.removed
	})
}

// intervalOf returns the beginning of the interval that a true time is in. Intervals begin at the node's turns.
func (w *world) intervalOf(t time.Time) time.Time {
	offset := w.every/time.Duration(w.turns)*time.Duration(w.turn) - w.skew
	return t.Add(-offset).Truncate(w.every).Add(offset)
}

// add checks that a node makes at most one successful backup in each interval.
func (w *world) add(b stored) {
	w.tell("%s is stored", b.name)
	own := w.own(false)
	w.made = append(w.made, b)
	if len(own) == 0 {
		return
	}
	last := own[len(own)-1]
	switch gap := b.began.Sub(last.began); {
	case w.confused.After(last.began):
	case gap < w.every/2-time.Second, w.shifted.Before(last.began) && w.intervalOf(last.began).Equal(w.intervalOf(b.began)):
		w.violate("at most one backup is made in each interval", "it began %s after the last one", gap)
	}
}

// checkRemoval checks that rotation leaves what it must.
func (w *world) checkRemoval(name string) {
	const invariant = "rotation keeps what it must"
	w.tell("%s is removed", name)
	if backup, marker := strings.CutSuffix(name, ".incomplete"); marker {
		if w.objects[backup] != nil {
			w.violate(invariant, "its backup now looks complete")
		}
		began, _ := time.Parse("20060102T150405Z", name[:16])
		wasStored := slices.ContainsFunc(w.made, func(b stored) bool { return b.name == backup })
		if !wasStored && time.Now().Add(w.skew).Sub(began) < 24*time.Hour {
			w.violate(invariant, "its backup may still appear")
		}
		return
	}
	own := w.own(true)
	switch i := slices.IndexFunc(own, func(b stored) bool { return b.name == name }); {
	case i < 0:
		w.violate(invariant, "it is of another node or fleet")
	case len(own) <= w.keep:
		w.violate(invariant, "only %d are left", len(own)-1)
	case w.confused.After(own[0].began):
	case i >= len(own)-w.keep:
		w.violate(invariant, "it is one of the newest")
	case !own[i].incomplete && !slices.ContainsFunc(own[i+1:], func(b stored) bool { return !b.incomplete }):
		w.violate(invariant, "it is the newest complete one")
	}
}

// check compares what the node says with what is in the store. Above all, a due backup is made, or doctor says why not.
func (w *world) check(s *backup.Schedule) {
	synctest.Wait()
	problems := s.Problems()
	says := func(kind, text string) bool {
		return slices.ContainsFunc(problems, func(p view.Problem) bool { return p.Kind == kind && strings.Contains(p.Reason, text) })
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	now, own := time.Now(), w.own(true)
	if len(w.faults) > 0 {
		w.disturbed = now
	}
	const slack = 12 * time.Minute
	var last stored
	due := w.started.Add(2*time.Minute - slack)
	if len(own) > 0 {
		last = own[len(own)-1]
		earliest := later(last.began.Add(w.every/2), last.ended)
		if w.shifted.After(last.began) { // the node knows the size of a jump only to within one of its waits
			earliest = earliest.Add(5 * time.Minute)
		}
		due = later(w.intervalOf(earliest).Add(w.every), last.began.Add(w.every))
	}
	calm := now.Sub(later(w.disturbed, w.shifted)) > w.takes+slack
	// A node may take a backup of a lost fleet for its own until it can read it, and after a restart it has only the names to go by.
	excused := w.misread && !calm && len(own) == 0 && len(w.made) > 0 || w.confused.After(last.began) && w.started.After(last.began)
	inTime := w.attempt.Before(due.Add(slack)) || w.shifted.After(w.attempt) // a jump of the clock moves the turns, but not an attempt that has begun
	running := !w.attempt.IsZero() && len(own) > 0 && inTime && now.Sub(w.attempt) < w.takes+slack
	switch overdue := now.After(due.Add(slack)) && !excused; {
	case overdue && !running && !says("backup_failed", ""):
		w.violate("a due backup is made, or doctor says why", "a backup was due at %s; problems: %v", due.UTC(), problems)
	case overdue && calm && now.Sub(due) > w.takes+slack:
		w.violate("without faults, a due backup is made", "a backup was due at %s", due.UTC())
	case len(own) == 0 || excused:
	case now.Sub(last.began) < w.every/2 && !w.listFault && !w.confused.After(last.began) && says("backup_failed", ""):
		w.violate("a backup that exists has not failed", "problems: %v", problems)
	case last.incomplete && !w.listFault && !says("backup_incomplete", ""):
		w.violate("doctor names a backup that lacks groups", "problems: %v", problems)
	case w.faults[failRemove] && len(own) > w.keep+1 && !says("backup_not_removed", "") && !says("backup_failed", ""):
		w.violate("doctor says that old backups stay", "there are %d; problems: %v", len(own), problems)
	case !calm || !w.attempt.IsZero():
	case now.Sub(w.disturbed) > w.takes+slack+time.Hour && (len(own) > w.keep+1 || says("backup_not_removed", "")):
		w.violate("without faults, old backups are removed", "there are %d; problems: %v", len(own), problems)
	case slices.ContainsFunc(w.uploads, func(u string) bool { return strings.Contains(u, "-"+w.node+".") }) && last.began.After(w.disturbed):
		w.violate("without faults, interrupted uploads are removed", "uploads: %q", w.uploads)
	case says("backup_orphaned", "peer"):
		w.violate("the backups of a node of the fleet are no problem", "problems: %v", problems)
	default:
		former := slices.IndexFunc(w.made, func(b stored) bool { return b.node != w.node && b.fleet == w.fleet && !b.removed })
		if former >= 0 && w.fleet == 1 && !says("backup_orphaned", w.made[former].node) {
			w.violate("doctor names the backups of former names", "%s stays; problems: %v", w.made[former].name, problems)
		}
	}
}

func later(a, b time.Time) time.Time { return slices.MaxFunc([]time.Time{a, b}, time.Time.Compare) }

// start starts the node's process.
func (w *world) start() (s *backup.Schedule, stop func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.tell("node %s of fleet %d starts", w.node, w.fleet)
	w.started, w.disturbed, w.listFault = time.Now(), time.Now(), false
	scope := scheduler.NewScope(w)
	s = &backup.Schedule{
		Store: w, Every: w.every, Keep: w.keep, Node: w.node, Exec: scope, Log: slog.New(slog.DiscardHandler), Create: w.create, Fleet: w.describe,
	}
	scope.Background(s.Run)
	return s, func() {
		scope.End(context.Canceled)
		scope.Wait()
	}
}

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func runWorld(seed uint64) *world {
	r := rand.New(rand.NewPCG(seed, 0))
	w := &world{
		Exec: scheduler.System, every: oneOf(r, 2*time.Minute, time.Hour, time.Hour, 7*time.Hour, 24*time.Hour), keep: 1 + r.IntN(3), node: "a", fleet: 1,
		turns: 1 + r.IntN(4), faults: make(map[fault]bool), objects: map[string][]byte{peerBackup: backupOf(1)}, uploads: []string{peerBackup},
	}
	w.turn, w.takes = r.IntN(w.turns), oneOf(r, time.Second, w.every/20, w.every/4)
	// Each history has only some kinds of events, so that those occur often and in combination.
	possible := slices.DeleteFunc(slices.Clone(faults), func(fault) bool { return r.IntN(3) > 0 })
	renames, losses, jumps, joins := r.IntN(3) == 0, r.IntN(5) == 0, r.IntN(4) == 0, r.IntN(4) == 0
	// Events are half a second off, so that none happens at the same instant as a step of the schedule.
	upTo := func(d time.Duration) time.Duration {
		return time.Duration(r.Int64N(int64(d))).Truncate(time.Second) + time.Second/2 + time.Duration(r.IntN(1000))
	}
	time.Sleep(upTo(w.every))
	s, stop := w.start()
	for range 25 {
		wait := upTo(oneOf(r, 10*time.Minute, w.every/3, 2*w.every))
		if r.IntN(4) == 0 { // into the next backup
			wait = time.Until(w.intervalOf(time.Now()).Add(w.every)) + upTo(w.takes)
		}
		for range 4 {
			time.Sleep(wait / 4)
			w.check(s)
		}
		if w.violated != "" {
			break
		}
		event := r.IntN(10)
		if event < 3 {
			stop()
			w.tell("the node stops")
			time.Sleep(upTo(oneOf(r, time.Minute, time.Minute, 3*w.every)))
			if renames && w.node < "d" && r.IntN(3) == 0 {
				w.node = string(w.node[0] + 1)
			}
			if losses && w.fleet < 7 && r.IntN(3) == 0 {
				w.fleet++
			}
			s, stop = w.start()
			w.check(s)
			continue
		}
		w.mu.Lock()
		switch {
		case event < 6 && len(possible) > 0:
			w.faults[oneOf(r, possible...)] = true
			w.tell("faults: %q", slices.Sorted(maps.Keys(w.faults)))
		case event < 8 && len(w.faults) > 0:
			clear(w.faults)
			w.tell("the faults end")
		case event == 8 && jumps:
			jump := upTo(oneOf(r, 3*time.Second, 3*w.every)) * oneOf[time.Duration](r, 1, -1, -1)
			w.skew, w.shifted = w.skew+jump, time.Now()
			w.confused = later(w.confused, time.Now()).Add(max(0, -jump))
			w.tell("the clock jumps by %s", jump)
		case event == 9 && joins:
			w.turns, w.shifted = 1+r.IntN(4), time.Now()
			w.turn = r.IntN(w.turns)
			w.tell("the turn is %d of %d", w.turn, w.turns)
		}
		w.mu.Unlock()
	}
	stop()
	return w
}
