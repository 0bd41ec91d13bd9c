package diagnostics

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/planner"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// leftOver is what is left on a node, and until when that is not looked for again.
type leftOver struct {
	view.DrainProgress
	until int64 // monotonic time
}

// leftOn is drainOf for those who ask again and again, as fleetctl and the console do. It goes through all groups. So it gives the same answer
// for twenty times as long as it took to find.
func (in *Inspector) leftOn(c *catalog.Machine, node catalog.Node) view.DrainProgress {
	const share = 20
	in.leftMu.Lock()
	defer in.leftMu.Unlock()
	began := in.Exec.Monotonic()
	if known, ok := in.left[node.ID]; ok && began < known.until && c.Members()[node.ID] > 0 {
		return known.DrainProgress
	}
	if in.left == nil {
		in.left = make(map[ident.NodeID]leftOver)
	}
	p, ended := in.drainOf(c, node), in.Exec.Monotonic()
	in.left[node.ID] = leftOver{p, ended + share*(ended-began)}
	return p
}

// leftOnDead is leftOn for a dead node. If all members there can be replaced, it only counts them.
func (in *Inspector) leftOnDead(c *catalog.Machine, node catalog.Node) view.DrainProgress {
	if in.replacesAll(c, node) {
		return view.DrainProgress{Members: c.Members()[node.ID]}
	}
	return in.leftOn(c, node)
}

// replacesAll reports whether nothing keeps the members of a dead node from being replaced: moves may begin, each group has a majority, and
// there are enough nodes.
func (in *Inspector) replacesAll(c *catalog.Machine, node catalog.Node) bool {
	holder := planner.HolderOf(c, in.NodeLimits, in.Clock.Now(), in.Peers.Hears)
	if holder.Pause != nil || holder.SafetyHold != "" || !in.minorities.none() {
		return false
	}
	others := len(activeBut(c, node.ID))
	for shape := range c.Census().Groups {
		if shape.Replicas > others {
			return false
		}
	}
	return true
}

// drainOf counts the members that still have to leave a node. It names those that cannot leave, and those whose move is
// tried again later, each with the reason.
func (in *Inspector) drainOf(c *catalog.Machine, node catalog.Node) view.DrainProgress {
	var p view.DrainProgress
	ns, holder := c.Names(), planner.HolderOf(c, in.NodeLimits, in.Clock.Now(), in.Peers.Hears)
	paused := 0
	var reasons []string // why groups cannot leave
	blocked := make(map[string][]string)
	kind := placement.Drain
	if node.State == placement.Dead {
		kind = placement.Repair
	}
	stuck := func(g *catalog.Group, why string) {
		p.Stuck++
		if len(blocked[why]) == 0 {
			reasons = append(reasons, why)
		}
		blocked[why] = append(blocked[why], g.Name)
	}
	others, returned, waiting := activeBut(c, node.ID), in.returned(c), 0
	room := planner.RoomIn(c)
	hasMembers := c.Members()[node.ID] > 0
	for g := range c.EachOn(node.ID) {
		if !hasMembers { // then there is no need to go through all groups
			break
		}
		if _, ok := catalog.MemberOn(g.Configured(), node.ID); !ok {
			continue
		}
		p.Members++
		gone := in.goneMembers(g)
		_, stays := catalog.MemberOn(g.Target, node.ID)
		hold, until := planner.Hold(""), time.Time{}
		if stays {
			hold, until = holder.Hold(g, kind)
		}
		switch {
		case 2*len(gone) >= len(g.Configured()):
			stuck(g, fmt.Sprintf("%d of %d members are on nodes that are gone: %s", len(gone), len(g.Configured()), strings.Join(ns.AllOf(gone), ", ")))
		case !stays: // it is moving
		case !canReplace(g, others) && !canReplace(g, returned):
			stuck(g, "no other active node can take a member")
		case hold == planner.HeldForSafety:
			stuck(g, holder.SafetyHold)
		case hold == planner.HeldPaused:
			p.Stuck++
			paused++
		case !canReplace(g, others):
			waiting++
		case lacksRoom(g, others, room):
			stuck(g, "no other node has room for a member")
		case hold == planner.HeldCooldown && len(p.Later) < maxProblems:
			p.Later = append(p.Later, fmt.Sprintf("%s: its move failed (%s so far); it is tried again at %s", g.Name, count(g.Failures, "time"), until.UTC().Format(time.DateTime)))
		}
	}
	if waiting > 0 {
		p.Later = append(p.Later, count(waiting, "group")+": nodes that came back a short while ago get no members yet (trust_after)")
	}
	if node.State != placement.Dead {
		if ended := c.EffectsOn(node.ID); len(ended) > 0 {
			p.Members += len(ended)
			p.Later = append(p.Later, awaitsEffects(ended))
		}
	}
	unnamed := p.Stuck - paused
	for _, why := range reasons[:min(len(reasons), maxProblems)] {
		unnamed -= len(blocked[why])
		p.Blocked = append(p.Blocked, first(blocked[why], 3)+": "+why)
	}
	if unnamed > 0 {
		p.Blocked = append(p.Blocked, "and "+count(unnamed, "more group"))
	}
	if paused > 0 {
		p.Blocked = append(p.Blocked, count(paused, "group")+": "+holder.Pause.Describe("moves are paused"))
	}
	return p
}

// awaitsEffects says why the members of ended groups stay.
func awaitsEffects(ended []*catalog.Ended) string {
	names := make([]string, len(ended))
	for i, e := range ended {
		names[i] = e.Name
	}
	if len(names) == 1 {
		return "1 ended group stays until its effects have succeeded: " + names[0]
	}
	return fmt.Sprintf("%d ended groups stay until their effects have succeeded: %s", len(names), first(names, 3))
}

// goneMembers returns the nodes of a group that gossip does not hear.
func (in *Inspector) goneMembers(g *catalog.Group) []ident.NodeID {
	var gone []ident.NodeID
	for _, m := range g.Configured() {
		if !in.Peers.Hears(m.Node) {
			gone = append(gone, m.Node)
		}
	}
	return gone
}

func (in *Inspector) drainProgress(ctx context.Context, c *catalog.Machine, about api.About) (view.DrainProgress, error) {
	found, err := c.FindNode(about.Node)
	if err != nil {
		return view.DrainProgress{}, err
	}
	p := view.DrainProgress{Canceled: found.State == placement.Active || found.State == placement.Joining, Members: c.Members()[found.ID]}
	if !p.Canceled { // otherwise nothing has to leave, and the console need not look at all groups
		p = in.leftOn(c, found)
	}
	if found.State == placement.Draining || found.State == placement.Inactive {
		dispensable, err := in.dispensableVoter(ctx, c, found.ID)
		if err != nil {
			return p, err
		}
		p.Votes = !dispensable
	}
	if (found.State == placement.Inactive || found.State == placement.Dead) && c.NumHosted(found.ID) == 0 {
		p.Done = !p.Votes
		return p, nil
	}
	p.Leaders = in.leaders(ctx).each[found.ID]
	return p, nil
}

// dispensableVoter reports whether a drained node can stop without harm to the catalog: it has no vote there, or active
// nodes are the majority of the voters. Otherwise the catalog could lose its quorum when several nodes are drained and
// stopped together. If no node is active or will soon be active again, none can take over the vote, and the node need not
// wait.
func (in *Inspector) dispensableVoter(ctx context.Context, c *catalog.Machine, id ident.NodeID) (bool, error) {
	active, returning := make(map[uint64]bool), false
	for _, node := range c.Nodes() {
		switch node.State {
		case placement.Active:
			active[uint64(node.ID)] = true
		case placement.Suspect:
			returning = returning || in.Peers.HeardLately(node.ID)
		}
	}
	if len(active) == 0 && !returning {
		return true, nil
	}
	status, err := in.Directory.Status(ctx, in.Catalog.Group())
	if err != nil {
		return false, err
	}
	s := &status.Core
	return s.ConfigIndex <= s.Commit && doesWithout(s.Config.Voters, active, uint64(id)) && doesWithout(s.Config.Outgoing, active, uint64(id)), nil
}

// doesWithout reports whether a node is no voter, or active nodes are the majority of the voters.
func doesWithout(voters []consensus.Member, active map[uint64]bool, id uint64) bool {
	votes, up := false, 0
	for _, v := range voters {
		votes = votes || v.Node == id
		if active[v.Node] {
			up++
		}
	}
	return !votes || up > len(voters)/2
}

// activeBut returns the active nodes without one.
func activeBut(c *catalog.Machine, leaving ident.NodeID) (active []catalog.Node) {
	for _, node := range c.Nodes() {
		if node.ID != leaving && node.State == placement.Active {
			active = append(active, node)
		}
	}
	return active
}

// returned returns the suspect nodes that are heard again. They will soon be active.
func (in *Inspector) returned(c *catalog.Machine) (back []catalog.Node) {
	for _, node := range c.Nodes() {
		if node.State == placement.Suspect && in.Peers.Hears(node.ID) {
			back = append(back, node)
		}
	}
	return back
}

// lacksRoom reports whether some of the other nodes suit a group's member, and none of these has room for it.
func lacksRoom(g *catalog.Group, others []catalog.Node, room planner.Room) (lacks bool) {
	for i, node := range others {
		labeled := placement.Node{Zone: node.Zone, Labels: node.Labels}
		if !labeled.Has(g.Labels.Require) || !canReplace(g, others[i:i+1]) {
			continue
		}
		if room.Takes(node.ID, g.ID) {
			return false
		}
		lacks = true
	}
	return lacks
}

// canReplace reports whether one of the other nodes could hold a group's member.
func canReplace(g *catalog.Group, others []catalog.Node) bool {
	return slices.ContainsFunc(others, func(node catalog.Node) bool {
		_, has := catalog.MemberOn(g.Target, node.ID)
		return !has && node.Types.Has(g.Type)
	})
}
