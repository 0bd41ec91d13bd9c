package engine

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/ident"
)

func TestWhichNodeIsSlow(t *testing.T) {
	const ms = time.Millisecond
	fast, idle := vitals{sync: 2 * ms, pause: ms, cpu: 100 * ms}, vitals{pause: ms}
	disk, starved := vitals{sync: 200 * ms, pause: ms, cpu: 100 * ms}, vitals{sync: 2 * ms, pause: 45 * ms, cpu: 100 * ms}
	for _, c := range []struct {
		name    string
		own     vitals
		peers   []vitals
		already bool
		want    SlowCause
	}{
		{"like the others", fast, []vitals{fast, fast}, false, NotSlow},
		{"a slow disk", disk, []vitals{fast, fast}, false, SlowDisk},
		{"a CPU quota", starved, []vitals{fast, fast}, false, SlowCPU},
		{"slower, but fast enough", vitals{sync: 40 * ms, pause: 5 * ms}, []vitals{fast, fast}, false, NotSlow},
		{"slow, but not much slower", disk, []vitals{{sync: 60 * ms}, {sync: 60 * ms}}, false, NotSlow},
		{"all disks are slow", disk, []vitals{disk, disk}, false, NotSlow},
		{"all lack CPU", starved, []vitals{starved, starved}, false, NotSlow},
		{"two of three are slow", disk, []vitals{disk, fast}, false, NotSlow},
		{"two of five are slow", disk, []vitals{disk, fast, fast, fast}, false, SlowDisk},
		{"no peer tells its vitals", disk, nil, false, NotSlow},
		{"a disk that is not used is not fast", disk, []vitals{disk, idle, idle}, false, NotSlow},
		{"nor is it slow", disk, []vitals{fast, idle, idle}, false, SlowDisk},
		{"a hot group uses its CPUs", vitals{pause: 45 * ms, cpu: time.Second}, []vitals{fast, fast}, false, NotSlow},
		{"and makes its syncs seem long", vitals{sync: 90 * ms, pause: 45 * ms, cpu: time.Second}, []vitals{fast, fast}, false, NotSlow},
		{"a peer copes with as much", vitals{pause: 45 * ms, cpu: time.Second}, []vitals{fast, {cpu: 700 * ms}}, false, SlowCPU},
		{"little work is no excuse", vitals{pause: 45 * ms, cpu: 20 * ms}, []vitals{idle, idle}, false, SlowCPU},
		{"a hot group uses its disk", vitals{sync: 200 * ms, written: 100 << 20}, []vitals{fast, fast}, false, NotSlow},
		{"its followers write as much", vitals{sync: 200 * ms, written: 100 << 20}, []vitals{fast, {sync: 9 * ms, written: 99 << 20}}, false, SlowDisk},
		{"a little better is not well", vitals{sync: 40 * ms}, []vitals{fast, fast}, true, SlowDisk},
		{"much better is", vitals{sync: 20 * ms}, []vitals{fast, fast}, true, NotSlow},
		{"it stays slow while the others are idle", disk, []vitals{idle, idle}, true, SlowDisk},
		{"but not when they are as slow", disk, []vitals{disk, disk}, true, NotSlow},
	} {
		if got := compare(c.own, c.peers, c.already); got.Cause != c.want {
			t.Errorf("%s: %+v, want the cause %v", c.name, got, c.want)
		}
	}
}

func TestAVerdictDoesNotFlap(t *testing.T) {
	const s = time.Second
	var v verdict
	now := int64(1)
	for i, step := range []struct {
		seen  SlowCause
		lasts time.Duration
		want  SlowCause
	}{
		{SlowDisk, vitalsWindow, NotSlow}, // a single long sync
		{NotSlow, s, NotSlow},
		{SlowDisk, vitalsWindow, NotSlow},
		{SlowDisk, 2 * s, SlowDisk},
		{NotSlow, 29 * s, SlowDisk},
		{SlowCPU, s, SlowCPU}, // the wait begins again
		{NotSlow, 29 * s, SlowCPU},
		{NotSlow, 2 * s, NotSlow},
		{SlowCPU, 7 * s, SlowCPU}, // as soon as it leads again
		{NotSlow, 119 * s, SlowCPU},
		{NotSlow, 2 * s, NotSlow},
		{SlowCPU, 7 * s, SlowCPU},
		{NotSlow, 8*time.Minute + s, NotSlow},
		{SlowCPU, 7 * s, SlowCPU},
		{NotSlow, 31 * time.Minute, SlowCPU},
		{NotSlow, 2 * time.Minute, NotSlow},
		{SlowCPU, 7 * s, SlowCPU},
		{NotSlow, maxWellAfter + s, NotSlow},
		{NotSlow, relapseWithin, NotSlow}, // which is then forgotten
		{SlowDisk, 7 * s, SlowDisk},
		{NotSlow, 31 * s, NotSlow},
	} {
		for end := now + int64(step.lasts); now < end; now += int64(heartbeatInterval) {
			v = v.after(now, Slowness{Cause: step.seen})
		}
		if waits := step.want != NotSlow && step.seen == NotSlow; v.Cause != step.want || waits != (v.WellIn > 0) {
			t.Fatalf("step %d, %+v: %+v", i, step, v)
		}
	}
}

func TestVitalsAreMediansOverTime(t *testing.T) {
	const ms = time.Millisecond
	var m meter
	sums := totals{at: 1}
	m.add(sums, 0)
	beat := func(after, sync, pause time.Duration) vitals {
		sums = totals{sums.at + int64(after), sums.syncs + 2, sums.written + 1000, sums.syncing + 2*sync, sums.cpu + after/10}
		return m.add(sums, pause)
	}
	for range m.slots {
		beat(heartbeatInterval, 2*ms, ms)
	}
	if got, want := beat(heartbeatInterval, 900*ms, 150*ms), (vitals{2 * ms, ms, 5000, 100 * ms}); got != want {
		t.Errorf("after one delay: %+v, want %+v", got, want)
	}
	for range 4 { // most heartbeats are on time, but most of the time is lost
		beat(time.Second, 2*ms, 800*ms)
		beat(heartbeatInterval, 2*ms, ms)
		beat(heartbeatInterval, 2*ms, ms)
	}
	if got := m.read(); got.pause != 800*ms || got.cpu != 100*ms {
		t.Errorf("with long pauses: %+v", got)
	}
}

func FuzzVitals(f *testing.F) {
	f.Add(appendVitals(nil, SlowDisk, vitals{time.Second, time.Millisecond, 1 << 50, time.Hour}))
	f.Add([]byte{1})
	f.Fuzz(func(t *testing.T, b []byte) {
		cause, v, ok := readVitals(b)
		if ok != (len(b) >= vitalsBytes) || ok && string(appendVitals(nil, cause, v)) != string(b[:vitalsBytes]) {
			t.Fatalf("%x is read as %v, %+v, %v", b, cause, v, ok)
		}
	})
}

// A node of release 3 is never slow, and gets no leaderships from a slow node. It does from one whose disk is full.
func TestWhoSucceedsASlowNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, sumType)
	h := c.host(1)
	h.countPeers([]ident.NodeID{2, 3, 4, 5}, nil)
	h.SetMayLead(func(n ident.NodeID) bool { return n != 5 })
	release3 := binary.LittleEndian.AppendUint64(appendHeartbeat(nil, time.Now().UnixNano(), false, 1, 3), 0)
	c.eventually("only the node that is well succeeds it", func() bool { // on a busy machine, they may count as silent in between
		h.Heartbeat(2, 1, appendVitals(release3, NotSlow, vitals{}))
		h.Heartbeat(3, 1, appendVitals(release3, SlowCPU, vitals{}))
		h.Heartbeat(4, 1, release3)
		h.Heartbeat(5, 1, appendVitals(release3, NotSlow, vitals{}))
		able := h.successors(false)
		return len(able) == 1 && able[2] && len(h.successors(true)) == 4
	})
	if !h.Slow(3) || h.Slow(2) || h.Slow(4) {
		t.Error("only node 3 has said that it is slow")
	}
	if h.Connected(3, 2); h.Slow(3) {
		t.Error("the next process of a node counts as slow")
	}
}
