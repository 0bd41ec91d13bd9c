package liveness

import (
	"encoding/hex"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

func TestPeersCountVotersByTheirHeartbeats(t *testing.T) {
	now, clock, peers := int64(time.Hour), new(Clock), new(Peers)
	peers.Init(2)
	peers.Count([]ident.NodeID{1, 3, 4}, nil, func() int64 { return now })
	silent := 0
	for range 2 * NodeTimeout / HeartbeatInterval {
		now += int64(HeartbeatInterval)
		for _, node := range []ident.NodeID{1, 3} {
			beat, whole := ReadHeartbeat(Heartbeat{Full: node == 3}.Encode())
			peers.Receive(node, 7, &beat, whole, now)
		}
		silent += len(peers.Check(now, clock).Silent)
	}
	if silent != 1 || !peers.Gone(4) || peers.Gone(5) {
		t.Errorf("%d silences; only node 4 is gone, and node 5 is unknown", silent)
	}
	voters := []consensus.Member{{Node: 1}, {Node: 4}, {Node: 2}, {Node: 3}, {Node: 5}}
	if got := peers.Tally(voters); got != (Tally{All: 5, Up: 3, Here: 1, Before: 1, Full: 1}) {
		t.Errorf("%+v", got)
	}
	if peers.LacksQuorum(&consensus.Configuration{Voters: voters}) || !peers.LacksQuorum(&consensus.Configuration{Voters: voters, Outgoing: voters[:2]}) {
		t.Error("a joint configuration needs both majorities")
	}
	if _, _, restarted := peers.Receive(1, 8, nil, false, now); !restarted || peers.Runs(1, 7) {
		t.Error("the former process of a node still runs")
	}
}

func TestTheBytesOfAHeartbeat(t *testing.T) {
	const release3 = "0100000000000000" + "0200000000000000" + "01" + "03" + "0400000000000000"
	want := Heartbeat{Clock: 1, Synced: 2, Full: true, Rules: 3, Cut: 4}
	b := want.Encode()[:len(release3)/2]
	if got, whole := ReadHeartbeat(b); hex.EncodeToString(b) != release3 || !whole || got != want {
		t.Errorf("%x is read as %+v", b, got)
	}
}

func TestAPublishedProcessIsExpectedForOneTimeout(t *testing.T) {
	now, peers := int64(time.Hour), new(Peers)
	peers.Init(2)
	peers.Count([]ident.NodeID{1}, nil, func() int64 { return now })
	peers.Receive(1, 7, &Heartbeat{Stopping: true}, true, now)
	if peers.Expects(1, 8, now) || peers.Expects(3, 8, now) {
		t.Error("a node that is up or unknown is expected")
	}
	peers.ConfirmStop(1)
	if peers.Expects(1, 7, now) {
		t.Error("the process that has stopped is expected")
	}
	for boot := uint64(8); boot < 10; boot++ {
		now += int64(time.Minute)
		if !peers.Expects(1, boot, now) || !peers.Expects(1, boot, now+int64(NodeTimeout)) {
			t.Errorf("process %d is not expected", boot)
		}
		if peers.Expects(1, boot, now+int64(NodeTimeout)+1) {
			t.Errorf("process %d is still expected after the timeout", boot)
		}
	}
}
