package engine

import (
	"errors"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// A configuration that keeps a group from electing a leader is refused: it could never be changed back.
func TestNoConfigurationStopsAGroup(t *testing.T) {
	for _, c := range []group.Config{
		{ElectionTimeout: time.Hour}, {HeartbeatInterval: 1 << 62}, {HeartbeatInterval: 1 << 62, ElectionTimeout: 1<<63 - 1},
		{HeartbeatInterval: time.Second, ElectionTimeout: 2 * time.Second}, {SnapshotFactor: 1 << 30}, {SnapshotMost: 1 << 62},
	} {
		if c.Validate() == nil {
			t.Errorf("%+v is valid", c)
		}
	}
	if err := (group.Config{HeartbeatInterval: 20 * time.Second, ElectionTimeout: time.Minute}).Validate(); err != nil {
		t.Error(err)
	}
}

// Settings that come through the log are in force from their entry on.
func TestConfigureIsInForceOnceItIsDone(t *testing.T) {
	inBubble(t, testConfigureIsInForceOnceItIsDone)
}

func testConfigureIsInForceOnceItIsDone(t *testing.T) {
	c := newCluster(t, 1, sumType)
	c.add(g1, "sum", quick, 1)
	h := c.host(1)
	register := func() error {
		done := make(chan error, 1)
		h.Calls.Register(g1, func(_ uint64, err error) { done <- err })
		return <-done
	}
	c.command(g1, Proposal{Body: number(1)})
	if err := register(); err != nil {
		t.Fatal(err)
	}
	config := quick
	config.MaxSessions = 1
	done := make(chan error, 1)
	h.Calls.Configure(g1, config, func(err error) { done <- err })
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if err := register(); !errors.Is(err, group.ErrTooManySessions) {
		t.Errorf("a second session: %v", err)
	}
}
