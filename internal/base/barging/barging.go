// Package barging has a lock that only running goroutines can hold.
//
// A sync.RWMutex is handed to its waiters before they run. If the process is short of CPU, each turn between readers
// and a writer then takes a trip through the run queue, and everybody else lines up meanwhile. Such a convoy lasts as
// long as the load does. Here a waiter is only woken, and competes again when it runs.
package barging

import "sync/atomic"

const (
	writing = 1 << 30
	// wanted keeps new readers out while a writer waits for the present ones.
	wanted = 1 << 29
	// starving keeps them out until a writer has the lock. A writer sets it once it has slept in vain a few times.
	starving = 1 << 28
	patience = 3
	// spins is how often a goroutine tries before it sleeps. That takes about a microsecond, which outlasts most holders.
	spins = 1000
)

// An RWMutex is like a sync.RWMutex for short critical sections, but is not fair. Its zero value is unlocked.
type RWMutex struct {
	state    atomic.Int32                  // the number of readers, and the bits above
	released atomic.Pointer[chan struct{}] // nil unless somebody sleeps
}

// Lock locks m for writing.
func (m *RWMutex) Lock() {
	if !m.state.CompareAndSwap(0, writing) {
		m.await((*RWMutex).tryLock)
	}
}

func (m *RWMutex) tryLock(sleeps int) bool {
	claim := int32(wanted)
	if sleeps >= patience {
		claim |= starving
	}
	for {
		switch s := m.state.Load(); {
		case s&^(wanted|starving) == 0:
			if m.state.CompareAndSwap(s, writing) {
				return true
			}
		case s&writing != 0 || s&claim == claim || m.state.CompareAndSwap(s, s|claim):
			return false
		}
	}
}

// Unlock ends a Lock.
func (m *RWMutex) Unlock() {
	m.state.Store(0)
	m.wakeAll()
}

// RLock locks m for reading. A reader must not lock it again.
func (m *RWMutex) RLock() {
	if !m.tryRLock(0) {
		m.await((*RWMutex).tryRLock)
	}
}

func (m *RWMutex) tryRLock(int) bool {
	for {
		s := m.state.Load()
		if s&(writing|wanted) != 0 {
			return false
		}
		if m.state.CompareAndSwap(s, s+1) {
			return true
		}
	}
}

// RUnlock ends an RLock.
func (m *RWMutex) RUnlock() {
	if m.state.Add(-1)&^starving == wanted && m.released.Load() != nil {
		m.state.CompareAndSwap(wanted, 0) // readers should not have to wait until a sleeping writer runs
		m.wakeAll()
	}
}

// await returns once try has succeeded. A goroutine sleeps only if it has failed again after it has shown its channel,
// so the holder that made it fail finds that channel.
func (m *RWMutex) await(try func(m *RWMutex, sleeps int) bool) {
	for sleeps := 0; ; sleeps++ {
		for range spins {
			if try(m, sleeps) {
				return
			}
		}
		released := m.released.Load()
		if released == nil {
			if released = new(make(chan struct{})); !m.released.CompareAndSwap(nil, released) {
				continue
			}
		}
		if try(m, sleeps) {
			return
		}
		<-*released
	}
}

func (m *RWMutex) wakeAll() {
	if m.released.Load() == nil {
		return
	}
	if released := m.released.Swap(nil); released != nil {
		close(*released)
	}
}
