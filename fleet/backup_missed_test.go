package fleet_test

import (
	"bytes"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// lateNode hears of no backup by heartbeat, and loses the requests that a test selects.
type lateNode struct {
	wire.Handler
	loses atomic.Pointer[func(from ident.NodeID, op rpc.Operation) bool]
}

func (l *lateNode) Heartbeat(from ident.NodeID, boot uint64, payload []byte) {
	const beforeCut = 18
	l.Handler.Heartbeat(from, boot, payload[:min(len(payload), beforeCut)])
}

func (l *lateNode) Request(from ident.NodeID, b []byte, reply func([]byte)) {
	if loses := l.loses.Load(); loses != nil && (*loses)(from, rpc.Operation(b[0])) {
		reply(rpc.AnswerFor(rpc.ErrNoAnswer))
		return
	}
	l.Handler.Request(from, b, reply)
}

// hookedFile calls a function before each write.
type hookedFile struct {
	bytes.Buffer
	before func()
}

func (f *hookedFile) Write(b []byte) (int, error) {
	f.before()
	return f.Buffer.Write(b)
}

func TestNoPaymentCrossesTheCutOnANodeThatMissesItsStart(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	for name, c := range map[string]struct{ othersReach, pays, staysAway, refused bool }{
		"another node reaches it": {othersReach: true, pays: true, staysAway: true},
		"it is idle":              {},
		"it answers at the end":   {pays: true},
		"it only gives states":    {pays: true, staysAway: true, refused: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j, ctx := newJars(group.DefineObject, "jar", 0), patiently(t)
			n := fleettest.Start(t, 2, j).Node(0)
			var network lateNode
			cfg := testConfig(t, "late", n.GossipAddr())
			cfg.Types, cfg.Labels = []group.Type{j}, map[string]string{"late": "yes"}
			late, err := fleet.OpenBehind(ctx, cfg, func(h wire.Handler) wire.Handler { network.Handler = h; return &network })
			noErrors(t, err)
			defer func() { noErrors(t, late.Close()) }()
			noErrors(t, late.Activate(ctx, "z"))
			for _, name := range []string{"a", "b"} {
				noErrors(t, late.AddConsensusGroup(ctx, name, 1, j, fleet.WithPlacement(group.Placement{Require: cfg.Labels})))
				_, err := j.Add.Call(ctx, late, name, 10)
				noErrors(t, err)
			}
			var base bytes.Buffer
			_, err = n.Backup(ctx, &base, view.BackupOptions{})
			noErrors(t, err)
			_, err = j.Add.Call(ctx, late, "b", 0) // so b is read after the payment, and a counts as unchanged before it
			noErrors(t, err)

			network.loses.Store(new(func(from ident.NodeID, op rpc.Operation) bool {
				return (op == rpc.OpCut || op == rpc.OpForward) && (from == n.ID() || !c.othersReach)
			}))
			file := hookedFile{before: sync.OnceFunc(func() {
				if c.pays {
					noErrors(t, transact(ctx, late, j.Add.On("a", 3), j.Add.On("b", -3)))
					_, err := j.Add.Call(ctx, late, "b", 0) // it waits for the lock
					noErrors(t, err)
				}
				if !c.staysAway {
					network.loses.Store(nil)
				}
			})}
			_, err = n.Backup(ctx, &file, view.BackupOptions{Since: bytes.NewReader(base.Bytes())})
			next := fleettest.StartWith(t, fleet.Config{Types: cfg.Types, Labels: cfg.Labels}).Node(0)
			if c.refused && errors.Is(err, fleet.ErrRefused) && strings.Contains(err.Error(), "late") {
				if _, err := next.Restore(ctx, bytes.NewReader(append(file.Bytes(), base.Bytes()...)), view.RestoreOptions{}); err == nil {
					t.Error("the file of a refused backup passes as whole")
				}
				return
			}
			noErrors(t, err)
			restored(t, next, view.RestoreOptions{}, file.Bytes(), base.Bytes())
			if sum, err := j.Total(ctx, next, []string{"a", "b"}); err != nil || sum.Coins != 20 {
				t.Errorf("the restored jars have %d coins, %v; want 20", sum.Coins, err)
			}
		})
	}
}
