package barging

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// Holders yield now and then, so that others sleep. A lost wakeup ends the bubble with a deadlock.
func TestWritersExcludeEverybodyAndNobodySleepsForever(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const goroutines, rounds = 16, 5000
		var m RWMutex
		var readers atomic.Int32
		var begun, ended int
		var all sync.WaitGroup
		for g := range goroutines {
			all.Go(func() {
				for i := range rounds {
					yields := (i+g)%7 == 0
					if (i+g)%4 == 0 {
						m.Lock()
						if begun++; yields {
							runtime.Gosched()
						}
						if ended++; readers.Load() != 0 {
							t.Error("a reader holds the lock beside a writer")
						}
						m.Unlock()
						continue
					}
					m.RLock()
					readers.Add(1)
					if yields {
						runtime.Gosched()
					}
					readers.Add(-1)
					if begun != ended {
						t.Error("a writer holds the lock beside a reader")
					}
					m.RUnlock()
				}
			})
		}
		all.Wait()
		if ended != goroutines*rounds/4 {
			t.Errorf("%d writes have counted", ended)
		}
	})
}

func TestAWaitingWriterKeepsNewReadersOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m RWMutex
		var passed atomic.Int32
		m.RLock()
		go func() { m.Lock(); passed.Add(1); m.Unlock() }()
		synctest.Wait()
		go func() { m.RLock(); passed.Add(1); m.RUnlock() }()
		synctest.Wait()
		if passed.Load() != 0 {
			t.Error("somebody has passed")
		}
		m.RUnlock()
		synctest.Wait()
		if passed.Load() != 2 {
			t.Errorf("%d of 2 have passed", passed.Load())
		}
	})
}

// The reader takes the lock again at once, so it is always there before the writer has woken up.
func TestAReaderCannotStarveAWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m RWMutex
		var wrote atomic.Bool
		m.RLock()
		go func() { m.Lock(); wrote.Store(true); m.Unlock() }()
		for turns := 0; !wrote.Load(); turns++ {
			if turns > patience+1 {
				t.Error("the writer still waits")
				break
			}
			synctest.Wait()
			m.RUnlock()
			m.RLock()
		}
		m.RUnlock()
	})
}
