package engine

import (
	"sync"
	"time"
)

const (
	// shortAfter is how long memory must be short before that is reported, and shortGap the longest pause within that time.
	shortAfter = 30 * time.Second
	shortGap   = 10 * time.Second
)

// shortage has the monotonic times at which memory was first and last found short.
type shortage struct {
	mu          sync.Mutex
	first, last int64
}

// A Shortage says that unloading does not keep the members within their memory. To stay at the bound by unloading is normal.
type Shortage struct {
	For           time.Duration
	Used, Allowed int64 // bytes for members
	Heap          bool  // the heap is near the limit of the process, so less than HostConfig.MemberMemory is allowed
}

// noteShortage runs with each heartbeat.
func (h *Host) noteShortage() {
	if !h.exceeds(1) && !h.refusesLoads(1) {
		return
	}
	s, now := &h.shortage, h.exec.Monotonic()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.first == 0 || now-s.last > int64(shortGap) {
		s.first = now
	}
	s.last = now
}

// Shortage reports whether memory has been short for 30 s.
func (h *Host) Shortage() (Shortage, bool) {
	s, now := &h.shortage, h.exec.Monotonic()
	s.mu.Lock()
	first, last := s.first, s.last
	s.mu.Unlock()
	if last-first < int64(shortAfter) || now-last > int64(shortGap) {
		return Shortage{}, false
	}
	cut := h.pressure.cut.Load()
	return Shortage{For: time.Duration(now - first), Used: h.memberBytes(), Allowed: h.memberMemory - cut, Heap: cut > 0}, true
}

// UnloadedEarly counts the members that were unloaded before their time, to make room. It wraps around.
func (h *Host) UnloadedEarly() uint32 { return h.pressure.left.Load() }
