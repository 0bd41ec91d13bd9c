package sim

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// The names of the counts that say which paths direct transactions have taken.
const (
	DirectVotes      = "votes in direct transactions"
	SuccessorVotes   = "votes of successors in a series"
	FailedSuccessors = "votes of successors whose steps fail"
	VotesAlone       = "votes after a predecessor was aborted"
	ReservedVotes    = "votes with a reservation"
	VotesAtOnce      = "votes of participants that are asked at once"
	Conflicts        = "conflicts of participants that are asked at once"
	Releases         = "locks that are released after a conflict"
	SlotsReused      = "transactions that reuse a key slot"
	LateCopies       = "late copies that a key slot refuses"
)

// Each of those counts is also kept with one of these after its name.
const (
	DuringFault  = " during a fault"
	DuringBackup = " during a backup"
	DuringRewind = " during a rewind"
	AfterUpgrade = " after an upgrade from release 5"
)

// circumstances are what the models have going on beside transactions.
type circumstances struct {
	faultUntil int64
	backsUp    bool
	upgraded   bool
	hasVoted   bool // so the fleet has cluster version 6
}

func (f *fleetRun) countPath(path string) {
	f.result.Counts[path]++
	stage := f.catalog.machine.Rewind().Stage
	for beside, holds := range map[string]bool{
		DuringFault: f.now < f.beside.faultUntil, DuringBackup: f.beside.backsUp, AfterUpgrade: f.beside.upgraded,
		DuringRewind: stage == catalog.Freezing || stage == catalog.Applying,
	} {
		if holds {
			f.result.Counts[path+beside]++
		}
	}
}

type countingPoster struct {
	coordinator.Poster
	f *fleetRun
}

func (c countingPoster) Post(ctx context.Context, to coordinator.Address, requests ...protocol.Request) []group.Result[protocol.Answer] {
	r := &requests[0]
	if r.PreparesDirect() && c.f.plan.runsRelease5() {
		c.f.violate(Serial, "a transaction is direct while a node runs release 5")
	}
	results := c.Poster.Post(ctx, to, requests...)
	switch answer := results[0].Value; {
	case r.Kind == protocol.RequestRelease:
		c.f.countPath(Releases)
	case r.PreparesDirect() && answer.Status == protocol.StatusBusy:
		c.f.countPath(Conflicts)
	case r.PreparesDirect() && answer.Number != 0:
		c.f.countVote(to.Name, r, answer)
	}
	return results
}

func (f *fleetRun) countVote(participant string, prepare *protocol.Request, answer protocol.Answer) {
	f.beside.hasVoted = true
	vote, _ := typedef.OutcomeFormat.Decode(answer.Body)
	steps, _ := typedef.StepsFormat.Decode(prepare.Body)
	for path, taken := range map[string]bool{
		DirectVotes: true, SuccessorVotes: vote.After != nil, FailedSuccessors: vote.After != nil && vote.Failed,
		VotesAlone:    len(steps.Groups()) == 2 && prepare.SeriesOf() == "",
		ReservedVotes: participant > prepare.DirectPrepare().Coordinator, VotesAtOnce: prepare.Head().NoWait(),
	} {
		if taken {
			f.countPath(path)
		}
	}
}

// caller returns the node for the next call of a model. Most calls of bursts take the same one, since each node finds the hot objects by itself.
func (s *modeled) caller() *machine {
	if s.plan.bursts && s.chance(90) {
		if m := s.machines[s.plan.Seed%uint64(len(s.machines))]; m.serves() {
			return m
		}
	}
	return s.anyServing()
}

// UpgradeRelease restarts the nodes of release 5 with the present release, one after another. It returns at once.
func (s *modeled) UpgradeRelease() {
	f := s.fleetRun
	var next func()
	next = func() {
		if f.plan.release5 == 0 {
			return
		}
		f.plan.release5--
		if m := f.machines[f.plan.release5]; m.serves() && f.chance(50) {
			m.close()
		} else if m.node.up {
			m.node.crash()
		}
		f.beside.upgraded = true
		f.after(10*time.Second, next)
	}
	f.after(time.Duration(f.about(3*(f.plan.latency+f.plan.sync))), next)
}

// A slotCaller gives transactions the keys that package client would. It also sends late copies of earlier ones, which must change nothing.
type slotCaller struct {
	*fleet.Node
	s *modeled
}

// A keySlot remembers its last transaction that has committed.
type keySlot struct {
	typedef.KeySlot
	name    string
	command []byte
	options []group.CallOption
	usedAt  int64
}

func (c slotCaller) Command(ctx context.Context, name string, command []byte, opts ...group.CallOption) ([]byte, error) {
	f, o := c.s.fleetRun, calloption.Resolve(opts)
	if !o.Transaction || o.Key != "" || !f.beside.hasVoted {
		return c.Node.Command(ctx, name, command, opts...)
	}
	slot := f.takeSlot()
	earlier, key := *slot, slot.Next()
	opts = append(slices.Clip(opts), func(o calloption.Options) calloption.Options { o.Key = key; return o })
	result, err := c.Node.Command(ctx, name, command, opts...)
	if outcome, _ := typedef.OutcomeFormat.Decode(result); err == nil && !outcome.Failed {
		slot.name, slot.command, slot.options, slot.usedAt = name, bytes.Clone(command), opts, f.now
	}
	if earlier.command != nil {
		f.countPath(SlotsReused)
		if f.now < earlier.usedAt+int64(time.Minute) && f.chance(30) {
			c.s.sendLateCopy(earlier)
		}
	}
	f.freeSlots = append(f.freeSlots, slot)
	return result, err
}

func (f *fleetRun) takeSlot() (slot *keySlot) {
	if n := len(f.freeSlots); n > 0 {
		slot, f.freeSlots = f.freeSlots[n-1], f.freeSlots[:n-1]
		return slot
	}
	slot = new(keySlot)
	binary.BigEndian.PutUint64(slot.ID[:], f.random.Uint64())
	return slot
}

func (s *modeled) sendLateCopy(of keySlot) {
	f := s.fleetRun
	f.after(0, func() {
		s.anywhere(func(ctx context.Context, p *process, api *fleet.Node) {
			ctx, cancel := scheduler.WithTimeout(ctx, p, 5*time.Second)
			defer cancel()
			if _, err := api.Command(ctx, of.name, of.command, of.options...); errors.Is(err, group.ErrSessionExpired) {
				f.countPath(LateCopies)
			}
		}, func() {})
	})
}
