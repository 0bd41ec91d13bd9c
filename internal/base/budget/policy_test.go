package budget

import (
	"testing"
	"time"
)

var (
	idle     = Sample{}
	calm     = Sample{HadCalls: true, Wait: longWait / 4, Sync: time.Millisecond}
	busyCPU  = Sample{HadCalls: true, Wait: 2 * longWait, Sync: time.Millisecond}
	busyDisk = Sample{HadCalls: true, Wait: longWait / 4, Sync: 2 * longSync}
)

// A node has a loop for each of some kinds of work, which never runs out of pieces.
type node struct {
	Policy
	now   int64
	piece time.Duration
	ends  map[Work]int64 // of the piece that runs, 0 if the loop waits
}

func newNode(piece time.Duration, works ...Work) *node {
	n := &node{piece: piece, ends: make(map[Work]int64)}
	for _, w := range works {
		n.ends[w] = 0
	}
	return n
}

// run returns the fraction of a time for which each loop has worked.
func (n *node) run(d time.Duration, s Sample) (worked [kinds]float64) {
	for range d / time.Millisecond {
		if n.now += int64(time.Millisecond); n.now%int64(sampleEvery) == 0 {
			n.Observe(s)
		}
		for w := range kinds {
			end, runs := n.ends[w]
			if end == n.now {
				n.Charge(w, n.now, n.piece)
				end = 0
			}
			if runs && end == 0 && n.Delay(w, n.now) == 0 {
				end = n.now + int64(n.piece)
			}
			if runs {
				n.ends[w] = end
			}
			if end != 0 {
				worked[w] += float64(time.Millisecond) / float64(d)
			}
		}
	}
	return worked
}

func TestWorkYieldsToCallsAndRecovers(t *testing.T) {
	n := newNode(10*time.Millisecond, CatchUp)
	for _, phase := range []struct {
		name        string
		sample      Sample
		settle      time.Duration
		least, most float64
	}{
		{"without calls", idle, 0, 0.99, 1.01},
		{"while calls do not wait", calm, 0, 0.99, 1.01},
		{"while calls wait for the CPU", busyCPU, time.Second, 0.09, 0.11},
		{"once they no longer wait", calm, 4 * time.Second, 0.99, 1.01},
		{"while calls wait for the disk", busyDisk, time.Second, 0.09, 0.11},
		{"once the calls have ended", idle, (idleSamples + 1) * sampleEvery, 0.99, 1.01},
	} {
		n.run(phase.settle, phase.sample)
		if worked := n.run(5*time.Second, phase.sample)[CatchUp]; worked < phase.least || worked > phase.most {
			t.Errorf("%s, the loop works for %.2f of the time", phase.name, worked)
		}
	}
}

func TestADiskThatIsAlwaysSlowLimitsNothing(t *testing.T) {
	n := newNode(10*time.Millisecond, CatchUp)
	if worked := n.run(10*time.Second, busyDisk)[CatchUp]; worked < 0.99 {
		t.Errorf("the loop works for %.2f of the time", worked)
	}
}

func TestKindsOfWorkDivideTheBudget(t *testing.T) {
	n := newNode(10*time.Millisecond, CatchUp, Transfers)
	n.run(time.Second, busyCPU)
	worked := n.run(time.Minute, busyCPU)
	if sum, ratio := worked[CatchUp]+worked[Transfers], worked[CatchUp]/worked[Transfers]; sum > 0.11 || ratio < 7 {
		t.Errorf("the loops work for %v of the time", worked)
	}
}

func TestLongPiecesStillMakeProgressUnderOverload(t *testing.T) {
	n := newNode(time.Second, CatchUp, Transfers)
	if worked := n.run(time.Minute, busyCPU); min(worked[CatchUp], worked[Transfers]) < 0.3 {
		t.Errorf("the loops work for %v of the time", worked)
	}
}
