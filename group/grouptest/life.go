package grouptest

import (
	"encoding/binary"
	"fmt"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/rsm/keys"
	"github.com/raftfleet/raftfleet/internal/state/rsm/messages"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// A Fleet keeps a Group for each name that was used. This file says when that stands for a group that a program can see.

// exists reports whether a fleet would list the group.
func (g *Group) exists() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.lives()
}

func (g *Group) lives() bool { return !g.vacant && !g.ended() && !g.live.Ledger.Dormant() }

// counts reports whether the group counts for MaxGroups.
func (g *Group) counts() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.lives() || g.live.Ledger.Holder() != protocol.ID{}
}

// answers reports whether the group has the answer to the key of a request.
func (g *Group) answers(r *protocol.Request) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return (r.Kind == protocol.RequestCommand || r.Kind == protocol.RequestBegin) && keys.HasKey(&g.live.Ledger, r, g.now.UnixNano())
}

// owesOthers reports whether the group has effects or messages that a group of another type could not take over.
func (g *Group) owesOthers() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	for range messages.Pairs(&g.live.Ledger) {
		return true
	}
	return g.live.Ledger.Dormant() && g.live.Effects.Len() > 0
}

// revive makes a group that does not exist the next one of its name.
func (g *Group) revive(name string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.ended() {
		g.beginAnew(name)
	} else if g.live.Ledger.Dormant() {
		g.propose(g.requestItem(new(protocol.Wake{Life: g.live.Ledger.Life() + 1}.Request())))
	}
	g.vacant, g.used = false, g.now
}

// endUnused ends the group if it has had no use for RemoveAfter.
func (g *Group) endUnused() {
	after := g.live.Build.RemoveAfter()
	if after == 0 || !g.lives() || g.now.Sub(g.used) < after || len(g.watchers) > 0 || g.live.Timers.Len() > 0 || g.live.UpkeepDue() != 0 || g.live.Effects.Attached() > 0 {
		return
	}
	g.last = fmt.Sprintf("the end of an unused group of type %q", g.typ.TypeName())
	for t := range g.live.Timers.Failed() {
		g.reportLost(t, "RemoveAfter ends the object", t.Failure.Error)
	}
	g.propose(protocol.Item{Kind: protocol.ItemEndUnused, Body: binary.LittleEndian.AppendUint64(nil, g.live.Index)})
}

// catalogName is the name of a fleet's own state.
const catalogName = "catalog"

func checkName(name string) error {
	if name == catalogName {
		return fmt.Errorf("the name stands for the fleet's own state: choose another: %w", group.ErrInvalidArgument)
	}
	if err := ident.CheckName(name, ident.MaxNameBytes); err != nil {
		return fmt.Errorf("%w: %w", err, group.ErrInvalidArgument)
	}
	return nil
}

// mayCreate returns an error if a fleet would not create a group on demand.
func (f *Fleet) mayCreate(name string, o calloption.Options) error {
	if err := checkName(name); err != nil || len(f.groups) < o.OnDemand.MaxGroups {
		return err
	}
	count := 0
	for other, g := range f.groups {
		if other != name && g.typ.TypeName() == o.Type && g.counts() {
			count++
		}
	}
	if count >= o.OnDemand.MaxGroups {
		return fmt.Errorf("type %q has %d groups, and OnDemand.MaxGroups allows %d: %w", o.Type, count, o.OnDemand.MaxGroups, group.ErrTooManyGroups)
	}
	return nil
}
