package control

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/messages"
)

// A group is removed only when other groups lose nothing by it, see coordinator.Debts. The debts of a sealed group no longer grow, so its leader settles
// them after the seal. If there is no leader, all members settle those that they know, and no group may be left that waits for a decision.

const (
	// debtsTimeout is how long a removal tries. One node gets settleTimeout at a time, which is less than an attempt of a call.
	debtsTimeout  = 3 * time.Second
	settleTimeout = time.Second
	settlePause   = 50 * time.Millisecond
)

type settleRequest struct {
	Group    ident.GroupID
	Name     string
	Archived bool // the group becomes an archive
	Anybody  bool // any node answers with what it knows, and not only the leader of the sealed group
}

type settleAnswer struct {
	Debt    string             // one of those that are left
	Streams []messages.Closing // to close after the removal; only from the leader
}

// settleDebts is the step of a removal after the seal. sealed says whether that has succeeded.
func (ctl *Removals) settleDebts(ctx context.Context, g *catalog.Group, sealed bool) (last settleAnswer) {
	r := settleRequest{Group: g.ID, Name: g.Name, Archived: g.Phase == catalog.Archiving, Anybody: !sealed}
	for until := ctl.Exec.Now().Add(debtsTimeout); ; {
		if !r.Anybody {
			var err error
			last, err = ctl.settleAtLeader(ctx, g, r)
			r.Anybody = err != nil
		}
		if r.Anybody {
			last = settleAnswer{}
			rpc.AskAll(ctx, ctl.Client, append(ctl.Peers.Active(), ctl.ID), rpc.EncodeRequest(rpc.OpSettle, r), 2*settleTimeout, func(_ ident.NodeID, a settleAnswer, _ error) {
				last.Debt = cmp.Or(last.Debt, a.Debt)
			})
		}
		if last.Debt == "" || ctl.Exec.Now().After(until) || !ctl.Exec.Sleep(ctx, 4*settlePause) {
			return last
		}
	}
}

func (ctl *Removals) settleAtLeader(ctx context.Context, g *catalog.Group, r settleRequest) (a settleAnswer, err error) {
	ctx, cancel := ctl.Exec.WithTimeout(ctx, debtsTimeout)
	defer cancel()
	return rpc.Decoded[settleAnswer](ctl.askLeaderWith(ctx, g, rpc.EncodeRequest(rpc.OpSettle, r)))
}

func (ctl *Removals) serveSettle(ctx context.Context, r settleRequest) (a settleAnswer, err error) {
	var debts coordinator.Debts
	sealed := false
	ctx, cancel := ctl.Exec.WithTimeout(ctx, settleTimeout)
	defer cancel()
	err = ctl.Calls.LoadLedger(ctx, r.Group, func(s *rsm.State) {
		debts, sealed = ctl.courier.Debts(r.Group, s, r.Archived), s.Sealed != 0
	})
	if !r.Anybody {
		if err == nil && !sealed {
			err = applier.ErrTransferring // a new leader has not applied the seal yet
		}
		if a.Streams = debts.Streams; err != nil {
			return a, err
		}
	}
	if err := ctl.courier.SettleDebts(ctx, debts); err != nil {
		a.Debt = err.Error()
	} else if r.Anybody {
		if participant := ctl.courier.LockedBy(r.Name); participant != "" {
			a.Debt = fmt.Sprintf("group %q waits for its decision about a transaction, which other groups may have committed", participant)
		}
	}
	return a, nil
}

// awaitDebts gives the courier a moment before the seal. The first message to a new group needs its sender once more, see protocol.StatusStale.
func (ctl *Removals) awaitDebts(ctx context.Context, g ident.GroupID) {
	ctx, cancel := ctl.Exec.WithTimeout(ctx, settleTimeout)
	defer cancel()
	for {
		var debts coordinator.Debts
		_ = ctl.Calls.ReadLedger(g, func(s *rsm.State) { // the step after the seal is the one that counts
			if s.Sealed == 0 {
				debts = ctl.courier.Debts(g, s, false)
			}
		})
		if ctl.courier.SettleDebts(ctx, debts) == nil || !ctl.Exec.Sleep(ctx, settlePause) {
			return
		}
	}
}
