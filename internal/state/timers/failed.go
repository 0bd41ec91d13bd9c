package timers

import "iter"

const (
	maxFailedTimers     = 10_000
	maxFailedTimerBytes = 16 << 20
	// MaxErrorBytes limits Failure.Error. These bytes do not count toward other limits, so a failure always has room.
	MaxErrorBytes = 256
	// failingAfter is how many failures in a row make a timer failing. The last of them comes after 31 seconds.
	failingAfter = 6
)

// A Failure describes the errors that a timer's command has returned in a row. It is replaced, never changed.
type Failure struct {
	Count uint64 `msgpack:"n"` // also over several runs of a recurring timer
	Since int64  `msgpack:"s"` // the time of the first one, in ns since 1970
	Error string `msgpack:"e"` // the last one
	Final bool   `msgpack:"f"` // no retry is left
}

// Failed reports whether the timer has used up its retries. It is then no longer pending, and waits for an operator.
func (t *Timer) Failed() bool { return t.Failure != nil && t.Failure.Final }

// Failing reports whether the timer is pending, and has failed so often that operators should know.
func (t *Timer) Failing() bool {
	return t.Failure != nil && !t.Failure.Final && t.Failure.Count >= failingAfter
}

// troubled has the failed timers, and an index of the failing ones.
type troubled struct {
	failing, failed tree
	failedBySlot    map[slot]*Timer
	failedBytes     int
}

func (t *Timers) addTroubled(timer *Timer) {
	if !timer.Failing() && !timer.Failed() {
		return
	}
	if t.troubled == nil {
		t.troubled = &troubled{failing: newTree(), failed: newTree(), failedBySlot: make(map[slot]*Timer)}
	}
	if timer.Failing() {
		open(t.troubled.failing).ReplaceOrInsert(timer)
		return
	}
	open(t.troubled.failed).ReplaceOrInsert(timer)
	t.troubled.failedBySlot[slot{timer.Operation, timer.Key}] = timer
	t.troubled.failedBytes += timer.size()
}

func (t *Timers) removeTroubled(timer *Timer) {
	switch {
	case timer.Failing():
		open(t.troubled.failing).Delete(timer)
	case timer.Failed():
		open(t.troubled.failed).Delete(timer)
		delete(t.troubled.failedBySlot, slot{timer.Operation, timer.Key})
		t.troubled.failedBytes -= timer.size()
	default:
		return
	}
	if t.NumFailed() == 0 && open(t.troubled.failing).Len() == 0 {
		t.troubled = nil
	}
}

// CanKeep reports whether the failed timers have room for a pending one.
func (t *Timers) CanKeep(timer *Timer) bool {
	size := timer.size()
	if t.troubled != nil {
		size += t.troubled.failedBytes
	}
	return t.NumFailed() < maxFailedTimers && size <= maxFailedTimerBytes
}

// NumFailed returns how many failed timers there are.
func (t *Timers) NumFailed() int {
	if t.troubled == nil {
		return 0
	}
	return len(t.troubled.failedBySlot)
}

// Failed returns the failed timers in the order of their last tries.
func (t *Timers) Failed() iter.Seq[*Timer] {
	return func(yield func(*Timer) bool) {
		if t.troubled != nil {
			open(t.troubled.failed).Ascend(yield)
		}
	}
}

// Troubled returns the failed timers, and then the failing ones.
func (t *Timers) Troubled() iter.Seq[*Timer] {
	return t.failedAnd(func(yield func(*Timer) bool) {
		if t.troubled != nil {
			open(t.troubled.failing).Ascend(yield)
		}
	})
}

// Stored returns the failed timers, and then all pending ones.
func (t *Timers) Stored() iter.Seq[*Timer] { return t.failedAnd(t.All()) }

func (t *Timers) failedAnd(others iter.Seq[*Timer]) iter.Seq[*Timer] {
	return func(yield func(*Timer) bool) {
		for timer := range t.Failed() {
			if !yield(timer) {
				return
			}
		}
		others(yield)
	}
}

// A Trouble sums up the failing and the failed timers of a group. It stays in memory while the group is unloaded, and
// is stored for the next start.
type Trouble struct {
	Failing Sample `msgpack:"g"`
	Failed  Sample `msgpack:"d"`
}

// A Sample counts timers, and describes the first of them.
type Sample struct {
	Timers    int     `msgpack:"n"`
	Operation string  `msgpack:"o"`
	Key       string  `msgpack:"k"`
	Failure   Failure `msgpack:"f"`
}

// Trouble returns the zero value if no timer is failing or has failed.
func (t *Timers) Trouble() Trouble {
	if t.troubled == nil {
		return Trouble{}
	}
	return Trouble{Failing: sampleOf(t.troubled.failing), Failed: sampleOf(t.troubled.failed)}
}

func sampleOf(t tree) Sample {
	first, found := open(t).Min()
	if !found {
		return Sample{}
	}
	return Sample{Timers: open(t).Len(), Operation: first.Operation, Key: first.Key, Failure: *first.Failure}
}
