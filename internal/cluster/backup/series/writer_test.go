package series

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

func inWorld(t *testing.T, nodes int, shared bool, test func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(1, nodes, shared)
		defer w.stopAll()
		test(t, w)
		w.do(func() {
			if w.violated != "" {
				t.Error(w.violated)
			}
		})
	})
}

// stored returns the number of bases in a node's store, and the age of its newest point.
func (n *node) stored() (bases int, age time.Duration) {
	n.do(func() {
		l := n.bucket.listing(NameOf(n.fleet.History))
		for _, f := range l.Files {
			if f.Kind == Base {
				bases++
			}
		}
		newest, _ := l.At(time.Time{}, l.Whole)
		age = time.Since(newest.Start)
	})
	return bases, age
}

func reason(w *Writer) string {
	if _, problems := w.Status(); len(problems) > 0 {
		return problems[0].Reason
	}
	return ""
}

func TestAnotherNodeTakesOverWithinAMinute(t *testing.T) {
	for name, fail := range map[string]func(*node){
		"it stops":             func(n *node) { n.stop() },
		"it loses its store":   func(n *node) { n.do(func() { n.cutOff = true }) },
		"it loses the network": func(n *node) { n.do(func() { n.cutOff, n.frozen = true, new(n.fleet) }) },
	} {
		for _, shared := range []bool{true, false} {
			inWorld(t, 3, shared, func(t *testing.T, w *world) {
				w.nodes[1].holder = false
				w.nodes[0].start()
				time.Sleep(5 * time.Second)
				w.startAll()
				time.Sleep(3 * time.Minute)
				fail(w.nodes[0])
				time.Sleep(time.Minute)
				status, _ := w.nodes[1].writer.Status()
				if bases, age := w.nodes[2].stored(); status.Writer != "n3" || bases != 1 || age > 12*time.Second {
					t.Errorf("%s, shared %t: the writer is %s, with %d bases and a point of %s",
						name, shared, status.Writer, bases, age)
				}
			})
		}
	}
}

func TestHazard490_AnIncrementThatIsNoPointIsFollowedSoon(t *testing.T) {
	inWorld(t, 1, true, func(t *testing.T, w *world) {
		w.interval = time.Minute
		w.startAll()
		var log strings.Builder
		writer := w.nodes[0].writer
		writer.update(func(moment) { writer.Log = slog.New(slog.NewTextHandler(&log, nil)) })
		time.Sleep(2*time.Minute + 30*time.Second)
		w.do(func() { w.faults[groupMissing] = true })
		time.Sleep(40 * time.Second) // one regular increment has ended
		w.do(func() { w.faults[groupMissing] = false })
		time.Sleep(10 * time.Second)
		if _, age := w.nodes[0].stored(); age > 10*time.Second {
			t.Errorf("the newest point is %s old", age)
		}

		writer.update(func(moment) {
			if !strings.Contains(log.String(), "no quorum") || strings.Count(log.String(), "makes points again") != 1 {
				t.Errorf("the log says:\n%s", &log)
			}
		})

		var before int
		w.do(func() { w.faults[groupMissing], before = true, len(w.links) })
		time.Sleep(30 * time.Minute)
		w.do(func() {
			if made := len(w.links) - before; made > 30+6 {
				t.Errorf("a fault of 30 intervals has caused %d increments", made)
			}
		})
	})
}

func TestHazard490_AWriteThatHangsDoesNotEndThePoints(t *testing.T) {
	for _, deadMount := range []bool{false, true} {
		for _, buffer := range []int{1, defaultBuffer} {
			inWorld(t, 2, true, func(t *testing.T, w *world) {
				first, mounted := w.nodes[0], make(chan struct{})
				defer close(mounted)
				first.start()
				first.writer.update(func(moment) { first.writer.buffer = buffer })
				time.Sleep(time.Minute)
				w.startAll()
				w.do(func() {
					first.hangOnce = func(ctx context.Context) {
						<-ctx.Done()
						if deadMount {
							<-mounted
						}
					}
				})
				time.Sleep(3 * time.Minute)
				first.writer.update(func(moment) { first.writer.term.flaw = "an earlier increment lacked a group" })
				if why := reason(first.writer); !strings.Contains(why, "an increment has been running") {
					t.Errorf("while the write hangs, the problem is %q", why)
				}
				time.Sleep(4 * time.Minute)
				status, _ := first.writer.Status()
				if _, age := first.stored(); age > 12*time.Second || (status.Writer == "n2") != deadMount {
					t.Errorf("dead mount %t, buffer %d: %s writes, and the point is %s old", deadMount, buffer, status.Writer, age)
				}
			})
		}
	}
}

func TestHazard490_NothingIsWrittenBeforeAnUpgradeOrWithoutGroups(t *testing.T) {
	inWorld(t, 1, true, func(t *testing.T, w *world) {
		n := w.nodes[0]
		w.fleet.Upgraded, w.noGroups = false, true
		n.start()
		time.Sleep(2 * time.Minute)
		if setting := n.see().Setting; setting != "" || !strings.Contains(reason(n.writer), "when all nodes run a release") {
			t.Errorf("before the upgrade, the setting is %q and the problem %q", setting, reason(n.writer))
		}
		w.do(func() { w.fleet.Upgraded = true })
		time.Sleep(5 * time.Minute)
		if bases, _ := n.stored(); bases != 0 || reason(n.writer) != "" {
			t.Errorf("an empty fleet has %d bases, and the problem %q", bases, reason(n.writer))
		}
		w.do(func() { w.noGroups = false })
		time.Sleep(20 * time.Second)
		if bases, age := n.stored(); bases != 1 || age > 11*time.Second {
			t.Errorf("%d bases, and a point of %s", bases, age)
		}
	})
}

func TestANodeWithoutTheSettingReportsOnTheBackup(t *testing.T) {
	inWorld(t, 2, true, func(t *testing.T, w *world) {
		n, other := w.nodes[0], w.nodes[1].newWriter(scheduler.NewScope(bubble{scheduler.System}))
		other.Interval = 0
		if status, _ := other.Status(); status != nil {
			t.Errorf("a fleet without the setting has %+v", status)
		}
		n.start()
		time.Sleep(time.Minute)
		if status, problems := other.Status(); status.Newest == nil || status.Age > 30*time.Second || problems != nil {
			t.Errorf("%+v, %v", status, problems)
		}
		w.do(func() { w.faults[groupMissing] = true })
		time.Sleep(2 * time.Minute)
		if got := reason(other); !strings.Contains(got, "s old: group g cannot be read: no quorum") {
			t.Error(got)
		}
		n.stop()
		time.Sleep(10 * time.Minute)
		if got := reason(other); !strings.Contains(got, "node n1 wrote it and is gone") {
			t.Error(got)
		}
		w.do(func() { n.writer = other }) // it is back, and does not write
		status, _ := other.Status()
		w.do(func() { n.writer = nil })
		if status != nil {
			t.Errorf("after the setting was removed: %+v", status)
		}
	})
}

func TestHazard490_ALostFileIsNoticedAndReplaced(t *testing.T) {
	inWorld(t, 1, true, func(t *testing.T, w *world) {
		n := w.nodes[0]
		n.start()
		time.Sleep(5 * time.Minute)
		w.do(func() {
			if n.bucket.lists != 1 {
				t.Errorf("the store was listed %d times", n.bucket.lists)
			}
			delete(n.bucket.objects, n.bucket.listing(NameOf(w.fleet.History)).Files[0].Name())
			w.faults[basesFail] = true
		})
		time.Sleep(2 * probeEvery)
		if got := reason(n.writer); !strings.Contains(got, "no point that can be restored") {
			t.Errorf("without its base: %q", got)
		}
		w.do(func() { clear(w.faults) })
		time.Sleep(time.Minute)
		if bases, age := n.stored(); bases != 1 || age > 11*time.Second {
			t.Errorf("%d bases, and a point of %s", bases, age)
		}
		if problems := n.writer.Problems(); len(problems) != 1 || problems[0].Kind != "backup_damaged" {
			t.Errorf("after the new base: %v", problems)
		}
		time.Sleep(lossShown + surveyEvery)
		if problems := n.writer.Problems(); problems != nil {
			t.Errorf("an hour later: %v", problems)
		}
	})
}

func TestHazard490_AnIncrementIsNoPointIfTheFleetBecomesUnfit(t *testing.T) {
	inWorld(t, 1, true, func(t *testing.T, w *world) {
		n := w.nodes[0]
		n.start()
		time.Sleep(time.Minute)
		_, age := n.stored()
		time.Sleep(w.interval - age%w.interval + 500*time.Millisecond) // into the next increment
		w.do(func() { w.faults[restoring] = true })
		time.Sleep(2 * time.Second)
		if _, age := n.stored(); age < w.interval {
			t.Errorf("the newest point is %s old", age)
		}
	})
}

func TestHazard490_AJumpOfTheClockRemovesNothing(t *testing.T) {
	inWorld(t, 1, true, func(t *testing.T, w *world) {
		n := w.nodes[0]
		w.interval, w.idle = time.Minute, true // so that no point needs the second one
		n.start()
		time.Sleep(5 * time.Minute)
		var second File
		w.do(func() { second, w.skew = n.bucket.listing(NameOf(w.fleet.History)).Points()[1], 1000*time.Hour })
		time.Sleep(2 * surveyEvery)
		w.do(func() { w.skew = 0 })
		time.Sleep(2 * time.Minute)
		w.do(func() {
			l := n.bucket.listing(second.Series)
			if newest, _ := l.Choose(time.Time{}); !l.Whole(second) || time.Since(newest.Start).Abs() > 2*time.Minute {
				t.Errorf("the second point is whole: %t; the newest one is %s", l.Whole(second), newest.Name())
			}
		})
	})
}

func TestHazard490_ARecoveredCatalogGetsANewBase(t *testing.T) {
	inWorld(t, 1, true, func(t *testing.T, w *world) {
		w.startAll()
		time.Sleep(time.Minute)
		w.do(func() { w.fleet.Catalog++ })
		time.Sleep(time.Minute)
		if bases, age := w.nodes[0].stored(); bases != 2 || age > 11*time.Second {
			t.Errorf("%d bases, and a point of %s", bases, age)
		}
	})
}

func TestHazard490_AnotherSeriesStaysAndIsReported(t *testing.T) {
	inWorld(t, 1, true, func(t *testing.T, w *world) {
		n, former := w.nodes[0], NameOf(w.fleet.History)
		w.interval, w.window, w.tick = time.Minute, time.Minute, 10*time.Second
		n.start()
		time.Sleep(90 * time.Minute)
		n.stop()
		files := len(n.bucket.listing(former).Files)
		w.fleet.History.Restored = "today"
		time.Sleep(2 * time.Hour)
		n.start()
		time.Sleep(2 * surveyEvery)
		problems := n.writer.Problems()
		w.do(func() {
			left := len(n.bucket.listing(former).Files)
			if left != files || len(problems) != 1 || !strings.HasSuffix(problems[0].Reason, "series "+former) {
				t.Errorf("%d of %d files are left, and the problems are %v", left, files, problems)
			}
		})
	})
}

func TestHazard490_AFileThatCannotBeRemovedKeepsItsAncestors(t *testing.T) {
	inWorld(t, 1, true, func(t *testing.T, w *world) {
		n := w.nodes[0]
		w.interval, w.window, w.tick, w.faults[removalsFail] = 2*time.Minute, time.Minute, 10*time.Second, true
		n.start()
		time.Sleep(3 * time.Hour)
		problems := n.writer.Problems()
		w.do(func() {
			l := n.bucket.listing(NameOf(w.fleet.History))
			broken := slices.ContainsFunc(l.Files, func(f File) bool { return !l.Whole(f) })
			if broken || len(problems) != 1 || problems[0].Kind != "backup_not_removed" {
				t.Errorf("a file has lost an ancestor: %t; the problems are %v", broken, problems)
			}
		})
	})
}

func TestAnEmptyBaseIsNotContinued(t *testing.T) {
	inWorld(t, 1, true, func(t *testing.T, w *world) {
		n := w.nodes[0]
		n.start()
		time.Sleep(time.Minute)
		n.stop()
		w.do(func() { n.bucket.objects[n.bucket.listing(NameOf(w.fleet.History)).Files[0].Name()] = nil })
		n.start()
		time.Sleep(time.Minute)
		problems := n.writer.Problems()
		if bases, _ := n.stored(); bases != 2 || len(problems) != 1 || problems[0].Kind != "backup_damaged" {
			t.Errorf("%d bases, and the problems %v", bases, problems)
		}
	})
}

func TestACopyOfTheFleetThatWritesTheSameSeriesIsReported(t *testing.T) {
	inWorld(t, 1, true, func(t *testing.T, w *world) {
		n := w.nodes[0]
		n.start()
		time.Sleep(2*surveyEvery + time.Minute)
		if problems := n.writer.Problems(); problems != nil {
			t.Fatal(problems)
		}
		w.do(func() {
			files := n.bucket.listing(NameOf(w.fleet.History)).Files
			for i, f := range files[len(files)-rivalFiles:] {
				f.ID = fmt.Sprintf("c%015x", i)
				n.bucket.objects[f.Name()] = []byte("of the copy")
			}
		})
		time.Sleep(surveyEvery)
		if problems := n.writer.Problems(); len(problems) != 1 || !strings.Contains(problems[0].Reason, "another process") {
			t.Error(problems)
		}
	})
}
