package liveness

import (
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

func TestGuestsComeAndGo(t *testing.T) {
	const watched, asking, partner ident.NodeID = 2, 3, 4
	var l Peers
	l.Init(1)
	now := int64(1)
	var silent []ident.NodeID
	pass := func(d time.Duration) (r Round) {
		for range d / HeartbeatInterval {
			now += int64(HeartbeatInterval)
			r = l.Check(now, new(Clock))
			for node := range r.Silent {
				silent = append(silent, node)
			}
		}
		return r
	}
	expect := func(what string, got []ident.NodeID, want ...ident.NodeID) {
		t.Helper()
		if !slices.Equal(slices.Sorted(slices.Values(got)), want) {
			t.Errorf("%s: %d, want %d", what, got, want)
		}
	}
	l.Watch(watched, now)
	l.Answer(asking, now)
	l.Answer(partner, now)
	l.Count([]ident.NodeID{partner}, nil, func() int64 { return now })
	first := pass(HeartbeatInterval)
	expect("peers", first.All, watched, asking, partner)
	expect("only answered", first.Answered, asking)
	expect("peers after a silence", pass(2*NodeTimeout).All, watched, partner)
	expect("found silent", silent, watched, partner)
	expect("peers after the watch", pass(WatchFor).All, partner)
}
