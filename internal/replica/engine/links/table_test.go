package links

import (
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

const beat = 200 * time.Millisecond

// A network has the tables of nodes 1 to 3, and carries their heartbeats.
type network struct {
	tables [4]*Table
	now    time.Duration
	heard  [4][4]time.Duration // by receiver and sender
}

func whole(from, to ident.NodeID) time.Duration { return time.Duration(from+to) * 5 * time.Millisecond }

func without(a, b ident.NodeID) func(from, to ident.NodeID) time.Duration {
	return func(from, to ident.NodeID) time.Duration {
		if from == a && to == b || from == b && to == a {
			return 0
		}
		return whole(from, to)
	}
}

func newNetwork() *network {
	n := &network{tables: [4]*Table{nil, New(1), New(2), New(3)}}
	n.run(10*time.Second, whole)
	return n
}

func othersOf(node ident.NodeID) []ident.NodeID {
	return slices.DeleteFunc([]ident.NodeID{1, 2, 3}, func(o ident.NodeID) bool { return o == node })
}

// run passes time. delay returns how long a heartbeat takes, or 0 if it is lost.
func (n *network) run(d time.Duration, delay func(from, to ident.NodeID) time.Duration) {
	for end := n.now + d; n.now < end; {
		n.now += beat
		var arrivals []func()
		for from := ident.NodeID(1); from <= 3; from++ {
			down := slices.DeleteFunc(othersOf(from), func(o ident.NodeID) bool { return n.now-n.heard[from][o] <= time.Second })
			n.tables[from].Check(int64(n.now), othersOf(from), down)
			for _, to := range othersOf(from) {
				if took, b := delay(from, to), n.tables[from].AppendReport(nil, to, int64(n.now)); took > 0 {
					arrivals = append(arrivals, func() {
						n.heard[to][from] = n.now
						n.tables[to].Receive(from, 1, b, int64(n.now+took))
					})
				}
			}
		}
		for _, arrive := range arrivals {
			arrive()
		}
	}
}

func (n *network) link(from, to ident.NodeID) Link {
	l, _ := n.tables[from].View().To(to)
	return l
}

func TestHeartbeatsShowRoundTrips(t *testing.T) {
	n := newNetwork()
	if got, want := n.link(1, 3), (Link{Node: 3, Boot: 1, RoundTrip: 40 * time.Millisecond}); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}

func TestABrokenLinkIsRelayedAtOnceAndAvoidedLater(t *testing.T) {
	n := newNetwork()
	n.run(2*time.Second, without(1, 3))
	if l := n.link(1, 3); !l.Silent || l.Relay != 2 || l.Avoided || !n.tables[1].View().Vouches(3) || !n.tables[2].View().Vouches(3) {
		t.Fatalf("after 2 s: %+v", l)
	}
	n.run(5*time.Second, without(1, 3))
	if v := n.tables[2].View(); !v.Avoids(3, 1) || v.AvoidsAny(2) || v.Relay(1) != 0 {
		t.Fatalf("the third node sees %+v", v)
	}
	n.run(10*time.Second, whole)
	if l := n.link(3, 1); l.IsBad() || l.Relay != 2 || !l.Avoided {
		t.Fatalf("soon after the repair: %+v", l)
	}
	n.run(25*time.Second, whole)
	if l := n.link(3, 1); l.Relay != 0 || n.tables[2].View().AvoidsAny(1) {
		t.Fatalf("long after the repair: %+v", l)
	}
}

func TestALinkThatFailsInOneDirectionIsRelayedInBoth(t *testing.T) {
	n := newNetwork()
	n.run(3*time.Second, func(from, to ident.NodeID) time.Duration {
		if from == 1 && to == 3 {
			return 0
		}
		return whole(from, to)
	})
	if there, back := n.link(1, 3), n.link(3, 1); !there.Unheard || !back.Silent || there.Relay != 2 || back.Relay != 2 {
		t.Errorf("%+v and %+v", there, back)
	}
}

func TestCallsStayOnTheirRelayAfterAShortBreak(t *testing.T) {
	n := newNetwork()
	n.run(3*time.Second, without(1, 3))
	n.run(15*time.Second, whole)
	if l := n.link(1, 3); l.IsBad() || l.Avoided || n.tables[1].View().Relay(3) != 2 {
		t.Fatalf("soon after the break: %+v", l)
	}
	if n.run(10*time.Second, whole); n.link(1, 3).Relay != 0 {
		t.Fatalf("long after the break: %+v", n.link(1, 3))
	}
}

func TestASecondShortBreakIsAvoidedAtOnce(t *testing.T) {
	n := newNetwork()
	n.run(3*time.Second, without(1, 3))
	n.run(15*time.Second, whole)
	if n.run(2*time.Second, without(1, 3)); !n.link(1, 3).Avoided {
		t.Errorf("%+v", n.link(1, 3))
	}
}

func TestALinkThatIsStillAvoidedRelaysIfNoOtherCan(t *testing.T) {
	n := newNetwork()
	n.run(14*time.Second, without(2, 3))
	n.run(3*time.Second, whole)
	if n.run(3*time.Second, without(1, 3)); n.link(3, 1).Relay != 2 || n.link(1, 3).Relay != 2 {
		t.Errorf("%+v and %+v", n.link(3, 1), n.link(1, 3))
	}
	if l := n.link(3, 2); !l.Avoided || l.Relay != 0 {
		t.Errorf("the link that works again has a relay beyond the broken one: %+v", l)
	}
}

func TestAnOldReportVouchesForNobody(t *testing.T) {
	n := newNetwork()
	n.run(6*time.Second, without(1, 3))
	for end := n.now + reportLasts + time.Second; n.now < end; n.now += beat { // node 2 is heard, but sends no more reports
		n.tables[1].Check(int64(n.now), othersOf(1), []ident.NodeID{3})
	}
	if v := n.tables[1].View(); v.Vouches(3) || v.Relay(3) != 0 {
		t.Errorf("%+v", v)
	}
}

// A node stops sending reports when it no longer shares a group with the receiver, but it still answers heartbeats.
func TestTheLastReportOfAPeerDoesNotMakeALinkAvoided(t *testing.T) {
	for name, c := range map[string]struct {
		last, fromThird report // node 2 sends the first once, and node 3 keeps sending the second
		down            []ident.NodeID
		earlierBreak    time.Duration
	}{
		"it reached a node that died soon after a break": {last: report{sent: 1, reaches: []ident.NodeID{3}}, down: []ident.NodeID{3},
			earlierBreak: 3 * time.Second},
		"it reached a node that is down": {last: report{sent: 1, reaches: []ident.NodeID{3}}, down: []ident.NodeID{3}},
		"it did not hear this node": {last: report{sent: 1, troubles: []trouble{{1, silent}}},
			fromThird: report{sent: 1, reaches: []ident.NodeID{2}}},
	} {
		n := newNetwork()
		n.run(c.earlierBreak, without(1, 3))
		n.run(5*time.Second, whole)
		table := n.tables[1]
		table.Receive(2, 1, c.last.append(nil), int64(n.now))
		for end := n.now + 2*reportLasts; n.now < end; n.now += beat {
			table.Receive(3, 1, c.fromThird.append(nil), int64(n.now))
			table.Check(int64(n.now), othersOf(1), c.down)
		}
		if table.View().AvoidsAny(1) {
			t.Errorf("%s: %+v", name, table.View().All())
		}
	}
}

func TestTheReturnOfANodeIsNoSecondBreak(t *testing.T) {
	n := newNetwork()
	n.run(3*time.Second, without(1, 3))
	n.run(3*time.Second, whole)
	n.run(5*time.Second, func(from, to ident.NodeID) time.Duration {
		if from == 3 || to == 3 {
			return 0
		}
		return whole(from, to)
	})
	was := n.link(1, 3).Avoided
	if n.run(time.Second, without(1, 3)); was || n.link(1, 3).Avoided {
		t.Errorf("avoided while it was down: %t; then %+v", was, n.link(1, 3))
	}
}

func TestNobodyVouchesForANodeThatIsDown(t *testing.T) {
	n := newNetwork()
	n.run(2*time.Second, func(from, to ident.NodeID) time.Duration {
		if from == 3 || to == 3 {
			return 0
		}
		return whole(from, to)
	})
	if v := n.tables[1].View(); v.Vouches(3) || v.Relay(3) != 0 || v.AvoidsAny(3) {
		t.Errorf("%+v", v)
	}
}

func TestALinkThatFlapsIsAvoidedAlmostAllTheTime(t *testing.T) {
	for _, up := range []time.Duration{3 * time.Second, 40 * time.Second} {
		n, changes := newNetwork(), 0
		for was := false; n.now < 20*time.Minute; {
			delay := whole
			if n.now%(up+7*time.Second) >= up {
				delay = without(1, 3)
			}
			if n.run(beat, delay); n.link(1, 3).Avoided != was {
				was, changes = !was, changes+1
			}
		}
		if changes == 0 || changes > 7 {
			t.Errorf("a link that works for %v at a time has changed %d times", up, changes)
		}
	}
}

func TestALinkFlapsOnlyWhileItKeepsBreaking(t *testing.T) {
	n := newNetwork()
	n.run(time.Minute, whole)
	for _, step := range []struct {
		broken, whole time.Duration
		flaps         bool
	}{{7 * time.Second, 5 * time.Second, false}, {3 * time.Second, 5 * time.Second, true}, {0, steadyAfter, false}} {
		n.run(step.broken, without(1, 3))
		n.run(step.whole, whole)
		if l := n.link(1, 3); l.Flaps != step.flaps {
			t.Errorf("after %+v: %+v", step, l)
		}
	}
}

func TestLateHeartbeatsMakeALinkLossy(t *testing.T) {
	n := newNetwork()
	n.run(30*time.Second, func(from, to ident.NodeID) time.Duration {
		if from == 1 && to == 3 && n.now%time.Second == 0 {
			return 190 * time.Millisecond
		}
		return whole(from, to)
	})
	if l := n.link(1, 3); !l.Lossy || l.Relay != 2 || n.link(1, 2).IsBad() {
		t.Fatalf("%+v", l)
	}
	if n.run(30*time.Second, whole); n.link(1, 3).Lossy {
		t.Error("the link is still lossy")
	}
}

// lateEvery delays one heartbeat from node 1 to node 3 in each period.
func (n *network) lateEvery(period time.Duration) func(from, to ident.NodeID) time.Duration {
	return func(from, to ident.NodeID) time.Duration {
		if from == 1 && to == 3 && n.now%period == 0 {
			return 190 * time.Millisecond
		}
		return whole(from, to)
	}
}

func TestLossShowsAtFivePercentAndEndsSoon(t *testing.T) {
	n := newNetwork()
	if n.run(time.Minute, n.lateEvery(100*beat)); n.link(3, 1).Lossy {
		t.Error("one late heartbeat in a hundred makes a link lossy")
	}
	if n.run(30*time.Second, n.lateEvery(20*beat)); !n.link(3, 1).Lossy {
		t.Error("one in twenty does not")
	}
	if n.run(16*time.Second, whole); n.link(3, 1).Lossy {
		t.Error("the link is still lossy")
	}
}

func TestALossyLinkStaysLossyThroughAShortSilence(t *testing.T) {
	n := newNetwork()
	n.run(20*time.Second, n.lateEvery(time.Second))
	if n.run(2*time.Second, without(1, 3)); !n.link(1, 3).Silent || !n.link(1, 3).Lossy {
		t.Errorf("after 2 s: %+v", n.link(1, 3))
	}
	if n.run(4*time.Second, without(1, 3)); n.link(1, 3).Lossy {
		t.Errorf("after 6 s: %+v", n.link(1, 3))
	}
}

// The process that delays its heartbeats finds that out only before the next one.
func TestABusyProcessMakesNoLinkLossy(t *testing.T) {
	const period = 3 * time.Second
	for _, busy := range []ident.NodeID{1, 3} {
		for n := newNetwork(); n.now < time.Minute; {
			if n.run(beat, n.lateEvery(period)); n.now%period == 0 {
				n.tables[busy].NoteBusy(int64(n.now + beat))
			}
			if n.link(1, 3).Lossy || n.link(3, 1).Lossy {
				t.Fatalf("node %d is busy, and its link is lossy after %v", busy, n.now)
			}
		}
	}
}

func TestALongerRouteIsNoLoss(t *testing.T) {
	for n := newNetwork(); n.now < time.Minute; {
		if n.run(beat, func(from, to ident.NodeID) time.Duration { return whole(from, to) + 170*time.Millisecond }); n.link(1, 3).Lossy {
			t.Fatalf("lossy after %v", n.now)
		}
	}
}

func TestVerySlowLinksAreBlamedOnTheNodeThatHasThemAll(t *testing.T) {
	for name, c := range map[string]struct {
		slow     func(from, to ident.NodeID) bool
		outliers []ident.NodeID
		relay    ident.NodeID
	}{
		"one link":  {func(from, to ident.NodeID) bool { return from+to == 4 }, nil, 2},
		"one node":  {func(from, to ident.NodeID) bool { return from == 3 || to == 3 }, []ident.NodeID{3}, 0},
		"all links": {func(from, to ident.NodeID) bool { return true }, nil, 0},
	} {
		n := newNetwork()
		// The heartbeats of this network arrive within their round, so the delay is added to what they report.
		for end := n.now + 10*time.Second; n.now < end; {
			n.run(beat, whole)
			for from := ident.NodeID(1); from <= 3; from++ {
				for _, to := range othersOf(from) {
					if trips := &n.tables[from].peers[to].trips; c.slow(from, to) {
						for range trips.recent {
							trips.add(700*time.Millisecond, true)
						}
					}
				}
			}
		}
		outliers := slices.DeleteFunc([]ident.NodeID{1, 2, 3}, func(node ident.NodeID) bool { return !n.tables[node].View().IsOutlier() })
		if l := n.link(1, 3); !l.Lossy || l.Relay != c.relay || !slices.Equal(outliers, c.outliers) {
			t.Errorf("%s: %+v, and the outliers are %v", name, l, outliers)
		}
	}
}

// BenchmarkRoundOfARelay has three regions of 100 nodes. The link between the other two is dead.
func BenchmarkRoundOfARelay(b *testing.B) {
	var all []ident.NodeID
	var troubles [3][]trouble
	for node := range ident.NodeID(299) {
		all = append(all, node+1)
		troubles[node/100] = append(troubles[node/100], trouble{node + 1, silent | avoided})
	}
	table, now := New(300), int64(beat)
	table.Check(now, all, nil)
	for _, node := range all {
		r := report{sent: 1}
		if region := (node - 1) / 100; region < 2 {
			r.troubles = troubles[1-region]
		}
		table.Receive(node, 1, r.append(nil), now)
	}
	for b.Loop() {
		now += int64(beat)
		table.Check(now, all, nil)
		for _, node := range all {
			table.AppendReport(nil, node, now)
		}
	}
}

func FuzzReport(f *testing.F) {
	f.Add((&report{sent: 1, echo: 2, held: 3, troubles: []trouble{{7, silent}}, reaches: []ident.NodeID{9}}).append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		r, ok := readReport(b)
		if again := r.append(nil); ok && max(len(r.troubles), len(r.reaches)) <= maxListed && !slices.Equal(again, b[:len(again)]) {
			t.Errorf("%x is written back as %x", b, again)
		}
		if ok && len(AfterReport(b)) != len(b)-14-9*len(r.troubles)-8*len(r.reaches) {
			t.Errorf("%x is said to end before %x", b, AfterReport(b))
		}
	})
}
