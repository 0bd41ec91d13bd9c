package wal

import "fmt"

// Manual replaces the goroutines, timers, clock and randomness of a log, so that a
// simulator can run many logs in one goroutine, deterministically.
//
// Such a log does nothing by itself. Turn writes, syncs and calls done functions. Due
// returns the time at which the next Turn has something to do.
type Manual struct {
	// Monotonic returns the time in nanoseconds. It never goes back.
	Monotonic func() int64
	// Random returns 64 random bits, for the id of a log and the generations of
	// segments. A repeated generation would make old records valid again.
	Random func() uint64
	// Wake, if not nil, is called when Turn has something to do earlier than Due said,
	// and sometimes without a reason. It must not call the log.
	Wake func()
	// Durable, if not nil, is called for each record after its sync, before the done
	// function of its batch. It must not keep the record. Copies made by the keeper are
	// left out.
	Durable func(*Record)

	told Record // passed to Durable, reused for each record
}

func (m *Manual) validate() error {
	if m != nil && (m.Monotonic == nil || m.Random == nil) {
		return fmt.Errorf("wal: Options.Manual lacks Monotonic or Random: set both")
	}
	return nil
}

// tell reports the records of a batch that has become durable.
func (m *Manual) tell(b *Batch) {
	if m == nil || m.Durable == nil {
		return
	}
	for i := range b.records {
		body, _, _ := item(b.record(&b.records[i]))
		r, ok := decodeRecord(body)
		if !ok || r.kind == kindMove || r.kind == kindMeta || r.kind == kindVoid {
			continue
		}
		if m.told.show(&r) {
			m.Durable(&m.told)
		}
	}
}

func (m *Manual) wake() {
	if m != nil && m.Wake != nil {
		m.Wake()
	}
}

// Turn writes and syncs one round of what is queued, and then manages segments: it
// creates, copies and recycles them. It reports whether it did anything. If not, there is
// nothing to do before the next Submit, the end of a read, or the time that Due returns.
//
// Turn needs Options.Manual. It must be called by one goroutine at a time, and not
// from a done function. The error is ErrFailed or ErrClosed.
func (l *Log) Turn() (did bool, err error) {
	if l.options.Manual == nil {
		return false, fmt.Errorf("%w: this log drives itself; set Options.Manual", ErrInvalid)
	}
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return false, ErrClosed
	}
	if l.lazyBytes > 0 && l.now() >= l.lazyDue {
		l.flush = true
	}
	write := l.hasWork()
	l.mu.Unlock()
	if write {
		did = l.writeStep()
	}
	woken := l.keeperDue != 0 && l.now() >= l.keeperDue
	select {
	case <-l.keeperWake:
		woken = true
	default:
	}
	if woken {
		l.keepStep()
		did = true
	}
	return did, l.Err()
}

// Due returns the time of Manual.Monotonic at which Turn has something to do if nothing
// is submitted before, or false if there is no such time. Only the goroutine that calls
// Turn may call it.
func (l *Log) Due() (at int64, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.options.Manual == nil || l.closed {
		return 0, false
	}
	if l.hasWork() || len(l.keeperWake) > 0 {
		return int64(l.now()), true
	}
	due := l.keeperDue
	if l.lazyBytes > 0 && (due == 0 || l.lazyDue < due) {
		due = l.lazyDue
	}
	return int64(due), due != 0
}
