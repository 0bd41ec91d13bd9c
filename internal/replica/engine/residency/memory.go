package residency

import (
	"math"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
)

// If the members in memory need more than they may use, those that sleep are unloaded early, and then those that are quiet. If that does not keep up,
// the node loads no more. usage.go deals with members that cannot be unloaded.
//
// If far more groups are in use than fit, most members would be displaced before their next call, and only displace others and busy the garbage collector until
// then. So while the node churns, a member stays only if it came back soon twice in a row: each time, the others
// that had left meanwhile would fill less than half of the memory. This is 2Q, for which once is enough. But among
// random calls, so many come back once that they would fill the memory.

// Memory keeps the members of a node within their bound. Its exported fields do not change once it is used.
type Memory struct {
	Limit int64        // bytes; 0 for none
	Used  func() int64 // bytes
	Now   func() int64 // monotonic
	// RowsStayInHeap says that the node has no disk for rows.
	RowsStayInHeap bool

	// States takes the memory that the members do not need, while the node churns. It is not part of Used.
	States     StateCache
	rowsCached atomic.Int64 // bytes, see TrimStates

	cut      atomic.Int64  // bytes of Limit that members may not use, because the heap is near the limit of the process
	critical atomic.Bool   // it is very near
	lagged   atomic.Int64  // monotonic time until which unloading counts as too slow
	left     atomic.Uint32 // counts the members that were unloaded early, and wraps around
	churning atomic.Int64  // monotonic time until which the node churns
	cycle    uint64        // the last garbage collection that WatchHeap has seen
	peak     atomic.Int64  // the most that the members have used since ReturnMemory has returned some
	freed    atomic.Bool   // a member was unloaded since ReturnMemory has looked

	mu          sync.Mutex
	first, last int64          // monotonic times at which memory was found short
	censuses    map[int]Census // by event loop
	counted     atomics.Pointer[usage]

	visited atomics.Pointer[[]string] // see ExpectVisits

	spared spared
}

const (
	// MemberOverhead is about how much memory a member needs beside its state and its timers.
	MemberOverhead = 7 << 10
	TimerOverhead  = 256
	// LeastExcess is the least memory beyond the bound at which a node refuses anything.
	LeastExcess = 8 << 20
	// TrialExcess is the memory beyond the bound that leaders may take while transaction functions need them. It holds the
	// small objects of a few large functions, and is too little to make memory Crowded.
	TrialExcess = LeastExcess / 4
)

// capacity returns how many members fit into the memory at most.
func (b *Memory) capacity() int64 { return max(1, b.Limit/MemberOverhead) }

// BytesToLoad returns about how much memory a small member needs once it is loaded, given the size of its snapshot.
func BytesToLoad(snapshot int64) int64 { return MemberOverhead + 3*min(snapshot, largestEstimated) }

// largestEstimated keeps a few large states from holding up the loads of all others.
const largestEstimated = 64 << 10

// RoomAtStart returns how much memory a start may fill with members, of which none can be unloaded yet.
func (b *Memory) RoomAtStart() int64 {
	if b.Limit <= 0 {
		return math.MaxInt64
	}
	return b.Limit / 2
}

// A Room says how many bytes of members the agenda may load with one heartbeat. Transactions need none.
type Room struct {
	Timers  int64 // for groups that are idle until they are due
	Effects int64 // for groups with effects or messages
}

// RoomForAgenda returns the Room for the next heartbeat. A leader that retries an effect may have to stay for some
// seconds, so there is less for those once the members exceed their bound.
func (b *Memory) RoomForAgenda() Room {
	if b.Limit <= 0 {
		return Room{math.MaxInt64, math.MaxInt64}
	}
	bound := max(b.bound(), LeastExcess)
	if b.Excess() > bound/8 {
		return Room{Timers: bound / 16, Effects: bound / 128}
	}
	return Room{Timers: bound / 16, Effects: bound / 16}
}

// Churns is true for a minute each time that as many members have left early as fit, however long that took.
func (b *Memory) Churns() bool {
	until := b.churning.Load()
	return until != 0 && b.Now() < until
}

// ExpectVisits replaces the types whose members are loaded one after another, each for a moment.
func (b *Memory) ExpectVisits(types []string) { atomics.Store(&b.visited, &types) }

// ExpectsVisits reports whether a type is among them.
func (b *Memory) ExpectsVisits(typeName string) bool {
	types := atomics.Load(&b.visited)
	return types != nil && slices.Contains(*types, typeName)
}

// LeftEarly counts a member that is unloaded before its time.
func (b *Memory) LeftEarly() {
	if int64(b.left.Add(1))%b.capacity() == 0 {
		b.churning.Store(b.Now() + int64(time.Minute))
	}
}

// Excess returns how much more memory the members need than they may use. It is negative if there is room.
func (b *Memory) Excess() int64 {
	if b.Limit <= 0 {
		return math.MinInt64
	}
	return b.Used() - b.bound()
}

// bound returns how much memory the members may use now.
func (b *Memory) bound() int64 { return b.Limit - b.cut.Load() }

// beyond reports whether so many bytes are more than some quarters beyond the bound.
func (b *Memory) beyond(bytes, quarters int64) bool {
	return b.Limit > 0 && bytes-b.bound() > quarters*max(b.bound()/4, LeastExcess)
}

// Exceeds reports whether the excess is more than some quarters of the bound.
func (b *Memory) Exceeds(quarters int64) bool { return b.Limit > 0 && b.beyond(b.Used(), quarters) }

// Crowded reports whether unloading does not keep the members within their bound. That is halfway to the first refusal.
func (b *Memory) Crowded() bool {
	return b.critical.Load() || b.Excess() > max(b.bound()/8, LeastExcess/2)
}

// RefusesLoads reports whether memory is too short for another member. Members that cannot be unloaded are no reason, unless the process is in danger:
// they might keep the others on disk for good.
func (b *Memory) RefusesLoads(quarters int64) bool {
	if b.critical.Load() && b.Excess() > 0 {
		return true
	}
	return b.Exceeds(quarters) && b.Now() < b.lagged.Load()
}

// WatchHeap lowers the bound for members while the live heap is more than two thirds of the memory limit of the Go runtime. Only the program knows
// what some machines need, and it may need more itself. cached is the part of the heap that gives way to members.
func (b *Memory) WatchHeap(cached int64) {
	b.peak.Store(max(b.peak.Load(), b.Used()+b.States.Bytes()))
	s := []metrics.Sample{{Name: "/gc/cycles/total:gc-cycles"}, {Name: "/gc/heap/live:bytes"}, {Name: "/gc/gomemlimit:bytes"}}
	if metrics.Read(s); s[0].Value.Uint64() != b.cycle {
		b.cycle = s[0].Value.Uint64()
		b.FollowHeap(max(int64(s[1].Value.Uint64())-cached-b.States.Bytes(), 0), int64(s[2].Value.Uint64()))
	}
}

// FollowHeap is WatchHeap for a live heap and a limit in bytes.
func (b *Memory) FollowHeap(live, limit int64) {
	allowed := min(b.Limit, b.Used()+(limit/3*2-live))
	b.cut.Store(b.Limit - max(allowed, b.Limit/16))
	b.critical.Store(live > limit/8*7)
}

// ReturnInterval is how often the host looks whether memory can be returned to the system.
const ReturnInterval = time.Minute

// Freed notes that a member was unloaded.
func (b *Memory) Freed() { b.freed.Store(true) }

// ReturnMemory returns free memory to the system after members were unloaded, if the memory of all has fallen by a quarter of the heap. Go would keep
// as much free memory as is in use, for a program that soon needs it again. It costs a garbage collection.
func (b *Memory) ReturnMemory() {
	heap := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(heap)
	if !b.freed.Swap(false) || b.peak.Load()-b.Used()-b.States.Bytes() < int64(heap[0].Value.Uint64()/4) {
		return
	}
	b.peak.Store(0)
	debug.FreeOSMemory()
}

const (
	// shortAfter is how long memory must be short before that is reported, and shortGap the longest pause within that time.
	shortAfter = 30 * time.Second
	shortGap   = 10 * time.Second
)

// A Shortage says that unloading does not keep the members within their memory. To stay at the bound by unloading is normal.
type Shortage struct {
	For           time.Duration
	Used, Allowed int64   // bytes for members
	Heap          bool    // the heap is near the limit of the process, so less than Limit is allowed
	Shares        []Share // the largest first
}

// NoteShortage runs with each heartbeat.
func (b *Memory) NoteShortage() {
	if !b.Exceeds(1) && !b.RefusesLoads(1) {
		return
	}
	now := b.Now()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.first == 0 || now-b.last > int64(shortGap) {
		b.first = now
	}
	b.last = now
}

// Shortage reports whether memory has been short for 30 s.
func (b *Memory) Shortage() (Shortage, bool) {
	now := b.Now()
	b.mu.Lock()
	first, last := b.first, b.last
	b.mu.Unlock()
	if last-first < int64(shortAfter) || now-last > int64(shortGap) {
		return Shortage{}, false
	}
	cut := b.cut.Load()
	return Shortage{
		For: time.Duration(now - first), Used: b.Used(), Allowed: b.Limit - cut, Heap: cut > 0, Shares: b.Shares(),
	}, true
}

// UnloadedEarly counts the members that were unloaded before their time, to make room. It wraps around.
func (b *Memory) UnloadedEarly() uint32 { return b.left.Load() }

// FullProbation is how often in a row a member must come back soon before it stays.
const FullProbation = 2

// Probation returns the Probation of a record that is needed now. It is 0 if the member may stay in memory.
func (b *Memory) Probation(u *Numbers) uint8 {
	switch {
	case !b.Churns():
		return 0
	case 2*int64(b.left.Load()-u.LeftAt) >= b.capacity():
		return FullProbation
	}
	return max(u.Probation, 1) - 1
}

// RoomForStates returns how much memory States may use. It shares what the members leave with the cache of rows: each
// can claim half, and may use what the other does not.
func (b *Memory) RoomForStates() int64 {
	spare := b.spare()
	return spare - min(b.rowsCached.Load(), spare/2)
}

// RoomForRows is RoomForStates for the cache of rows.
func (b *Memory) RoomForRows() int64 {
	spare := b.spare()
	return spare - min(b.States.Bytes(), spare/2)
}

func (b *Memory) spare() int64 { return max(b.bound()-b.Used(), 0) }

// TrimStates makes States give way to the members, and to a cache of rows that has so many bytes. It runs with each
// heartbeat.
func (b *Memory) TrimStates(rowsCached int64) {
	b.rowsCached.Store(rowsCached)
	if b.Churns() {
		b.States.Shrink(b.RoomForStates())
	} else {
		b.States.Clear()
	}
}

// Lags says that unloading does not keep up, until a monotonic time.
func (b *Memory) Lags(until int64) { b.lagged.Store(until) }
