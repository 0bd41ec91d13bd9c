package liveness

import (
	"encoding/binary"
	"math"
	"slices"
	"time"
)

// Vitals say how long a node has lately waited for its disk and its CPUs, and how much it has asked of them. Heartbeats carry them.
type Vitals struct {
	sync  time.Duration // median of a write and sync of the log, 0 if there was none
	pause time.Duration // median of the longest delay of a tick between two heartbeats
	// What it has used per second.
	written int64 // bytes
	cpu     time.Duration
}

// Starved reports whether the process has had to wait long for a CPU most of the time.
func (v Vitals) Starved() bool { return v.pause >= slowPause }

// vitalsBytes is the size of a node's verdict on itself and its vitals in a heartbeat. Times are in µs, and written is in KiB:
//
//	cause(1) sync(4) pause(4) written(4) cpu(4)
const vitalsBytes = 17

func appendVitals(b []byte, cause SlowCause, v Vitals) []byte {
	b = append(b, byte(cause))
	for _, n := range [...]int64{v.sync.Microseconds(), v.pause.Microseconds(), v.written >> 10, v.cpu.Microseconds()} {
		b = binary.LittleEndian.AppendUint32(b, uint32(min(n, math.MaxUint32)))
	}
	return b
}

// readVitals returns false if b is too short.
func readVitals(b []byte) (SlowCause, Vitals, bool) {
	if len(b) < vitalsBytes {
		return NotSlow, Vitals{}, false
	}
	number := func(i int) int64 { return int64(binary.LittleEndian.Uint32(b[1+4*i:])) }
	micros := func(i int) time.Duration { return time.Duration(number(i)) * time.Microsecond }
	return SlowCause(b[0]), Vitals{sync: micros(0), pause: micros(1), written: number(2) << 10, cpu: micros(3)}, true
}

// vitalsWindow is the time that vitals cover.
const vitalsWindow = 5 * time.Second

// Totals are a node's counts since its start.
type Totals struct {
	At             int64 // monotonic time
	Syncs, Written uint64
	Syncing, CPU   time.Duration
}

// A meter turns the totals at each heartbeat into vitals.
type meter struct {
	last  Totals
	slots [vitalsWindow / HeartbeatInterval]Vitals // a ring. written and cpu are those of one slot
	next  int
}

// add takes the totals, and the longest delay of a tick since the last call. A late heartbeat fills as many slots as it stands for, so the
// medians are those over time.
func (m *meter) add(now Totals, pause time.Duration) Vitals {
	last := m.last
	if m.last = now; last.At == 0 {
		return Vitals{}
	}
	count := max(1, (now.At-last.At+int64(HeartbeatInterval/2))/int64(HeartbeatInterval))
	slot := Vitals{pause: pause, written: int64(now.Written-last.Written) / count, cpu: (now.CPU - last.CPU) / time.Duration(count)}
	if syncs := now.Syncs - last.Syncs; syncs > 0 {
		slot.sync = max(time.Microsecond, (now.Syncing-last.Syncing)/time.Duration(syncs))
	}
	for range min(count, int64(len(m.slots))) {
		m.slots[m.next], m.next = slot, (m.next+1)%len(m.slots)
	}
	return m.read()
}

func (m *meter) read() (v Vitals) {
	syncs, pauses := make([]time.Duration, 0, len(m.slots)), make([]time.Duration, 0, len(m.slots))
	for _, s := range &m.slots {
		if s.sync > 0 {
			syncs = append(syncs, s.sync)
		}
		pauses = append(pauses, s.pause)
		v.written += s.written
		v.cpu += s.cpu
	}
	const seconds = int64(vitalsWindow / time.Second)
	return Vitals{sync: median(syncs), pause: median(pauses), written: v.written / seconds, cpu: v.cpu / time.Duration(seconds)}
}

// median sorts the values, and returns the lower one of two in the middle, or 0 if there is none.
func median(values []time.Duration) time.Duration {
	if len(values) == 0 {
		return 0
	}
	slices.Sort(values)
	return values[(len(values)-1)/2]
}
