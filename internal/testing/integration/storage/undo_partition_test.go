package storage_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

// A node that is cut off believes for a while that it leads the catalog. The others may have begun the next rewind by then. To that node, an object
// that the next rewind holds looks like one that a lost catalog has left frozen.
func TestOnlyAConfirmedLeaderReleasesAnObjectFromALaterRewind(t *testing.T) {
	for name, cutOff := range map[string]bool{"with a majority": false, "cut off": true} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				d, ctx := newDiaries(group.OnDemand{Replicas: 1}, false), t.Context()
				f := newPartsFleet(t, d)
				var nodes []*fleet.Node
				for i := range 5 { // the leader and the object's host are no majority
					nodes = append(nodes, f.start(i, deps.Node{}))
				}
				awaitVoters(t, nodes)
				leads, _, err := nodes[0].Leader(ctx, "catalog")
				noErrors(t, err)
				leader := slices.IndexFunc(nodes, func(n *fleet.Node) bool { return n.ID() == leads })
				host := (leader + 4) % 5
				object := d.diaryOn(t, nodes[host], "d", func(id fleet.NodeID) bool { return id == nodes[host].ID() })
				to := d.must(t, nodes[leader], object, titles("b"))

				const delay = 1500 * time.Millisecond
				f.network.Hold(leader, host, delay)
				r, err := testbed.Undoer(nodes[leader]).Begin(ctx, view.RewindOptions{Name: object, To: to}, "ann")
				noErrors(t, err)
				noErrors(t, testbed.Undoer(nodes[leader]).Cancel(ctx, r.Began))
				time.Sleep(delay - 100*time.Millisecond) // the release is now on its way
				for other := range nodes {
					if cutOff && other != leader && other != host {
						f.network.Hold(other, leader, 5*time.Second)
					}
				}
				later := history.Rewind{Number: time.Now().UnixNano(), To: to.UnixNano()}
				_, err = testbed.Undoer(nodes[host]).Router.Request(ctx, object, 0,
					protocol.HistoryRequest(protocol.RewindFreeze, later))
				noErrors(t, err)

				// This catalog lacks the later rewind, so its next leader would be right to release the object. Look before the election.
				time.Sleep(200 * time.Millisecond)
				soon, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
				defer cancel()
				if _, err := d.write.Call(soon, nodes[host], object, diaryEdit{}); errors.Is(err, group.ErrOverloaded) != cutOff || !cutOff && err != nil {
					t.Errorf("a command ends with %v", err)
				}
			})
		})
	}
}
