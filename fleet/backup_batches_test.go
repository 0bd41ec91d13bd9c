package fleet_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/rsm/snaphead"
	"github.com/raftfleet/raftfleet/internal/testing/memnet"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

var (
	scrolls     = group.DefineObject("scroll", func() *string { return new(string) })
	scrollWrite = group.Command(scrolls, "write", func(s *string, text string) (group.None, error) {
		*s = text
		return group.None{}, nil
	})
)

// scrollText has about 30 KB, so that the scrolls of a node need several answers.
func scrollText(name string) string { return strings.Repeat("<"+name+">", 3000) }

// A readsWire counts how a backup reads states from other nodes, and can disturb its batches.
type readsWire struct {
	rpc.Wire
	batches, streams atomic.Int64
	largest          atomic.Int64 // of the answers to batches
	disturb          func(batch int64) error
	alter            func(*control.SmallRequest) // may be nil
	leaderDelay      time.Duration               // if set, only leaders send streams, and so late
}

func (w *readsWire) Call(ctx context.Context, to ident.NodeID, body []byte) ([]byte, error) {
	var r control.Request
	switch rpc.Operation(body[0]) {
	case rpc.OpReadState:
		w.streams.Add(1)
		if w.leaderDelay == 0 {
			break
		}
		var read struct {
			Behind bool
		}
		if err := rpc.DecodeBody(body[1:], &read); err != nil || read.Behind {
			return nil, rpc.ErrMalformedRequest
		}
		if err := scheduler.Sleep(ctx, scheduler.System, w.leaderDelay); err != nil {
			return nil, err
		}
	case rpc.OpForward:
		if rpc.DecodeBody(body[1:], &r) != nil || r.Small == nil {
			break
		}
		if err := w.disturb(w.batches.Add(1)); err != nil {
			return nil, err
		}
		if w.alter != nil {
			w.alter(r.Small)
			body = rpc.EncodeRequest(rpc.OpForward, r)
		}
	}
	answer, err := w.Wire.Call(ctx, to, body)
	for size := int64(len(answer)); r.Small != nil && size > 0; {
		if known := w.largest.Load(); size <= known || w.largest.CompareAndSwap(known, size) {
			break
		}
	}
	return answer, err
}

// startScrolls starts two nodes with scrolls of one replica each, and returns the node that uses w.
func startScrolls(t *testing.T, network *memnet.Network, w *readsWire, count int) *fleet.Node {
	config := func(name string, join ...string) fleet.Config {
		cfg := testbed.Config(t, name, join...)
		cfg.Types, cfg.Admin, cfg.Defaults.UnloadAfter = []group.Type{scrolls}, "", time.Minute
		return cfg
	}
	other := testbed.Activate(t, "a", config("other"))
	parts := deps.Node{Gossip: network.Gossip(1), Wire: func(c wire.Config) (_ rpc.Wire, err error) {
		w.Wire, err = network.Wire(1)(c)
		return w, err
	}}
	n, err := testbed.OpenWithSmallLog(t.Context(), config("writer", other.GossipAddr()), parts)
	noErrors(t, err)
	t.Cleanup(func() { noErrors(t, n.Close()) })
	noErrors(t, n.Activate(t.Context(), "b"))
	for i := range count {
		name := fmt.Sprint("scroll", i)
		noErrors(t, n.AddConsensusGroup(t.Context(), name, 1, scrolls))
		_, err := scrollWrite.Call(t.Context(), n, name, scrollText(name))
		noErrors(t, err)
	}
	return n
}

func mustHaveScrolls(t *testing.T, g *generation, want int) {
	t.Helper()
	chain, err := backup.NewChain(bytes.NewReader(g.files))
	noErrors(t, err)
	got := 0
	for g, err := chain.Next(); err != io.EOF; g, err = chain.Next() {
		noErrors(t, err)
		state, err := io.ReadAll(chain)
		noErrors(t, err)
		if got++; !bytes.HasSuffix(state, []byte(scrollText(g.Name))) {
			t.Errorf("%s has another state", g.Name)
		}
	}
	if got != want {
		t.Errorf("the backup has %d states, want %d", got, want)
	}
}

func TestHazard489_SmallStatesAreReadInBatches(t *testing.T) {
	t.Parallel()
	testbed.InBubble(t, func(t *testing.T, network *memnet.Network) {
		const count = 80
		w := &readsWire{disturb: func(int64) error { return nil }}
		n := startScrolls(t, network, w, count)
		check := func(when string) (batches, streams int64) {
			t.Log(when)
			mustHaveScrolls(t, backUpSince(t, n, nil, false), count)
			return w.batches.Swap(0), w.streams.Swap(0)
		}
		for _, when := range []string{"in memory", "unloaded"} {
			if batches, streams := check(when); batches < 2 || batches > 4 || streams > 0 {
				t.Errorf("%s: %d batches and %d streams", when, batches, streams)
			}
			time.Sleep(2 * time.Minute)
		}

		w.largest.Store(0)
		linkOn(t, n, nil)
		if size := w.largest.Load(); size == 0 || size > 128<<10 {
			t.Errorf("an answer to a link has %d bytes, although calls wait behind eight of them", size)
		}

		w.batches.Store(0)
		w.disturb = func(batch int64) error {
			if batch <= 2 {
				time.Sleep(6 * time.Second)
				return context.DeadlineExceeded
			}
			return nil
		}
		if _, streams := check("two answers are late"); streams > 0 {
			t.Errorf("two late answers have caused %d streams", streams)
		}

		w.disturb = func(int64) error { return rpc.ErrMalformedRequest }
		if _, streams := check("the other node lacks the request"); streams == 0 {
			t.Error("no state was read as a stream")
		}
	})
}

// An answer to a link has room for only three scrolls.
func TestHazard489_MembersThatAreBehindLeaveTheOthersInTheBatch(t *testing.T) {
	t.Parallel()
	testbed.InBubble(t, func(t *testing.T, network *memnet.Network) {
		const count, behind = 80, 3
		var first sync.Once
		var lagging []ident.GroupID
		w := &readsWire{disturb: func(int64) error { return nil }, alter: func(r *control.SmallRequest) {
			first.Do(func() { lagging = slices.Clone(r.Groups[:behind]) })
			for i, g := range r.Groups {
				if slices.Contains(lagging, g) {
					r.Least[i] = 1 << 40
				}
			}
		}}
		n := startScrolls(t, network, w, count)
		time.Sleep(3 * time.Minute) // which unloads them
		if written := len(linkOn(t, n, nil).written(t)); written != count || w.streams.Load() != behind {
			t.Errorf("the link has %d states after %d streams, want %d after %d", written, w.streams.Load(), count, behind)
		}
	})
}

func TestOnlyASeriesLeavesOutTheSessions(t *testing.T) {
	t.Parallel()
	testbed.InBubble(t, func(t *testing.T, network *memnet.Network) {
		n := startScrolls(t, network, &readsWire{disturb: func(int64) error { return nil }}, 1)
		sessionBytes := func(g *generation) int {
			r, err := backup.NewReader(bytes.NewReader(g.files))
			noErrors(t, err)
			_, err = r.Next()
			noErrors(t, err)
			_, sections, err := snaphead.ReadHead(r)
			noErrors(t, err)
			return len(sections[snaphead.SectionSessions])
		}
		link, manual := sessionBytes(linkOn(t, n, nil)), sessionBytes(backUpSince(t, n, nil, false))
		if link != 0 || manual == 0 {
			t.Errorf("the sessions take %d bytes in a link, and %d in a manual backup", link, manual)
		}
	})
}

func TestHazard489_AnIncrementWaitsForASlowLeader(t *testing.T) {
	t.Parallel()
	testbed.InBubble(t, func(t *testing.T, network *memnet.Network) {
		const count = 16
		w := &readsWire{disturb: func(int64) error { return rpc.ErrMalformedRequest }, leaderDelay: 3 * time.Second}
		n := startScrolls(t, network, w, count)
		base := linkOn(t, n, nil)
		for i := range count {
			name := fmt.Sprint("scroll", i)
			_, err := scrollWrite.Call(t.Context(), n, name, name+scrollText(name))
			noErrors(t, err)
		}
		w.streams.Store(0)
		if g := linkOn(t, n, base); len(g.written(t)) != count || w.streams.Load() == 0 {
			t.Errorf("after %d streams, the increment is %+v", w.streams.Load(), g.Backup)
		}
	})
}

// Each increment then waits for leaders for longer than its interval.
func TestHazard489_GroupsWithoutAQuorumLeaveAManualBackupItsTurn(t *testing.T) {
	t.Parallel()
	testbed.InBubble(t, func(t *testing.T, _ *memnet.Network) {
		var nodes []*fleet.Node
		var join []string
		for i := range 3 {
			cfg := testbed.Config(t, fmt.Sprint("n", i), join...)
			cfg.Types = []group.Type{boxes}
			if i == 0 {
				cfg.Backups = fleet.Backups{Dir: t.TempDir(), Continuous: 5 * time.Second}
			}
			nodes = append(nodes, testbed.Activate(t, fmt.Sprint("z", i), cfg))
			join = []string{nodes[0].GossipAddr()}
		}
		testbed.AwaitVoters(t, nodes)
		fillBoxes(t, nodes[0], 1, strings.Split("abcdefghijklmnopqrstuvwx", "")...)
		time.Sleep(20 * time.Second)
		noErrors(t, nodes[2].Close())
		time.Sleep(time.Minute)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		made, err := nodes[0].Backup(ctx, io.Discard, view.BackupOptions{})
		if err != nil || len(made.Missing) == 0 || made.Groups+len(made.Missing) != 24 {
			t.Errorf("the backup is %+v: %v", made, err)
		}
	})
}
