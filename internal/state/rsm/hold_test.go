package rsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/schedule"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// The leader cannot read more timers than one item can name. A member that could read them holds the same ones.
func TestMembersHoldTheSingleTimersThatTheLeaderNames(t *testing.T) {
	const unreadable = 3000
	build := newShop(group.Define[cart])
	member, readable := newState(build), build.item(1, wish{}).Body
	apply(t, member, plain(1, protocol.Item{Kind: protocol.ItemRules, Body: []byte{feature.Release4}}))
	leader := restored(t, member, build)
	for i := range unreadable {
		key := fmt.Sprint(strings.Repeat("k", 190), i)
		_ = member.Timers.Set(&timers.Timer{At: 5, Operation: "do", Key: key, Command: readable})
		_ = leader.Timers.Set(&timers.Timer{At: 5, Operation: "do", Key: key, Command: []byte("\x02do\x81\xa4Gone\x01")})
	}
	for _, s := range []*State{leader, member} {
		_ = s.Timers.Set(&timers.Timer{At: 6, Operation: "do", Key: "readable", Command: readable})
	}
	leader = restored(t, leader, build)
	both := func(it protocol.Item) {
		apply(t, leader, plain(10, it))
		apply(t, member, plain(10, it))
	}
	both(schedule.HoldItem(leader.Unrunnable()))
	items := 0
	for it := leader.HoldTimersItem(); len(it.Body) > 0; it = leader.HoldTimersItem() {
		if items++; !slices.Equal(leader.Unrunnable(), []string{"do"}) {
			t.Fatal("the operation is released before all its unreadable timers are held")
		}
		both(it)
	}
	both(schedule.HoldItem(leader.Unrunnable()))
	member = restored(t, member, build)
	if items < 2 || build.runs != 2 || member.Timers.Len() != unreadable || member.Timers.Next() != 0 || !slices.Equal(leader.ChecksumHead(), member.ChecksumHead()) {
		t.Fatalf("after %d items, %d commands ran and %d timers are left", items, build.runs, member.Timers.Len())
	}

	both(member.HoldTimersItem()) // it leads now
	if member.Timers.Next() != 5 || !slices.Equal(leader.Unrunnable(), []string{"do"}) {
		t.Errorf("the next timer is at %d, and the former leader would hold %v", member.Timers.Next(), leader.Unrunnable())
	}
}
