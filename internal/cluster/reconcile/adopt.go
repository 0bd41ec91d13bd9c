package reconcile

import (
	"context"
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/replicastatus"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// A recovered catalog may lack its last commands. Then nodes host groups that it does not know, and it knows groups whose members
// have changed since. Here nodes tell it of the first, and the leaders of the second.

// tell makes the catalog know all groups that this node hosts.
func (r *Reconciler) tell(ctx context.Context, c catalog.View, do toDo, names *formerNames) error {
	names.follow(c, r.ID)
	err := r.adopt(ctx, do.adopt, names)
	if err == nil && do.all && !c.Told(r.ID) {
		_, err = r.Router.ProposeTo(ctx, c.ID(), &catalog.FinishAdoption{Node: r.ID})
	}
	if err != nil {
		r.Log.Error("the recovered catalog does not know yet which groups this node hosts, so no new group can begin; telling it again", "error", err)
	}
	if len(do.ended) > 0 {
		r.Exec.Background(func(ctx context.Context) { r.reportFinished(ctx, do.ended) })
	}
	return err
}

// reportFinished tells a recovered catalog which ended groups have no effects left, so that their nodes can delete them
// and can leave. Usually the leader does that, but these groups may never have one again. A failure is repeated when
// everything is compared the next time.
func (r *Reconciler) reportFinished(ctx context.Context, ended []ident.GroupID) {
	ctx, cancel := r.Exec.WithTimeout(ctx, compareAllEvery)
	defer cancel()
	err := r.Exec.Each(len(ended), replicastatus.Parallel, func(i int) error {
		if finished, _ := r.Calls.HasFinished(ctx, ended[i]); !finished { // also if the member cannot be read
			return nil
		}
		_, err := r.Router.Propose(ctx, &catalog.EndGroup{Group: ended[i]})
		if errors.Is(err, group.ErrNoGroup) {
			return nil
		}
		return err
	})
	if err != nil {
		r.Log.Debug("the recovered catalog does not know yet that ended groups have no effects", "error", err)
	}
}

// adopt adds groups to the catalog that this node hosts and the catalog does not know.
func (r *Reconciler) adopt(ctx context.Context, unknown []engine.Info, names *formerNames) error {
	return r.Exec.Each(len(unknown), replicastatus.Parallel, func(i int) error {
		info := unknown[i]
		spec, hosted := r.Directory.Spec(info.Group)
		status, err := r.Directory.Status(ctx, info.Group)
		if err != nil && info.Unloaded {
			r.Lifecycle.Campaign(info.Group) // loads the member, which fails if its data is damaged. The next attempt tells of that
		}
		if !hosted || err != nil {
			return err
		}
		spec.Name = names.of(&spec)
		a := &catalog.AdoptGroup{
			Group: info.Group, Name: spec.Name, Type: spec.Type, Config: rsm.EncodeConfig(status.Config), FirstConfig: spec.Config, Loaded: spec.Loaded,
			Created: spec.Created, Members: membersOf(status.Core.Config.All()), Index: status.Core.ConfigIndex, Ended: info.Ended(),
		}
		for _, p := range spec.InitialVoters {
			a.First = append(a.First, catalog.Member{ID: p.Member, Node: p.Node})
		}
		if info.Failed != nil || spec.Loaded && status.Core.ID != 0 && len(a.Members) == 0 { // it has no configuration, or not before its first state
			a.Config, a.Members, a.Index = spec.Config, a.First, 1
		}
		if _, err := r.Router.Propose(ctx, a); err != nil {
			return fmt.Errorf("tell the catalog of group %q, which it lost when it was recovered: %w", spec.Name, err)
		}
		if spec.Loaded {
			_ = r.claimName(ctx, r.Catalog.Group(), info.Group, spec.Name) // its leader tries again, see confirm
		}
		r.Log.Warn("the catalog did not know a group that this node hosts, and has added it", "group", spec.Name, "group_id", info.Group)
		r.Events.Add(view.Event{Kind: "group_adopted", Node: r.Name, Group: spec.Name, Detail: "the catalog lost it when it was recovered; group id " + info.Group.String()})
		return nil
	})
}

// formerNames keeps this node's view of a lost catalog until the node has reported its groups. A replica knows only the
// name with which it began. If that catalog had renamed the group, it must not take the name back from a later group.
type formerNames struct{ last, former catalog.View }

func (n *formerNames) follow(v catalog.View, node ident.NodeID) {
	if v == nil {
		return
	}
	if n.last != nil && n.last.ID() < v.ID() {
		n.former = n.last
	}
	if v.Told(node) {
		n.former = nil
	}
	n.last = v
}

func (n *formerNames) of(spec *engine.Spec) string {
	if n.former != nil {
		if g, known := n.former.GroupByID(spec.Group); known {
			return g.Name
		}
	}
	return spec.Name
}

// claimName asks a catalog for the name of a group that began with a state, if the replica here shows that it had it.
func (r *Reconciler) claimName(ctx context.Context, of, g ident.GroupID, name string) error {
	if !r.Versions.FleetHas(feature.NewestLives) || r.Control.Retired.Has(g) {
		return nil
	}
	if open, err := r.Calls.IsOpen(g); !open {
		return err
	}
	if _, err := r.Router.ProposeTo(ctx, of, &catalog.ClaimName{Group: g, Name: name}); err != nil {
		return fmt.Errorf("tell the catalog that group %s had the name %q: %w", g, name, err)
	}
	return nil
}

// confirm reports the members of a group that this node leads to a recovered catalog. An earlier leader that does not know yet that
// it was replaced must not do that, so the leadership is confirmed after the members were read. A still later catalog must not get the
// report: the members may have changed again before it began.
func (r *Reconciler) confirm(ctx context.Context, l *ledGroup) error {
	committed, err := r.Calls.Committed(ctx, l.id)
	if err != nil {
		return err
	}
	if err := r.Calls.AwaitApplied(ctx, l.id, committed); err != nil {
		return err
	}
	if err := r.reportLife(ctx, l); err != nil {
		return err
	}
	if l.record.MayLackState && l.record.Name != l.name {
		if err := r.claimName(ctx, l.of, l.id, l.name); err != nil {
			return err
		}
	}
	_, err = r.Router.ProposeTo(ctx, l.of, &catalog.Report{Group: l.id, Index: l.status.ConfigIndex, Members: membersOf(l.status.Config.Voters), Confirmed: true})
	return err
}

// reportLife tells a recovered catalog that a group has ended and lingers, or did so earlier. The group has reported
// that already, but to the lost catalog.
func (r *Reconciler) reportLife(ctx context.Context, l *ledGroup) error {
	_, life, err := r.Calls.SealAndLife(ctx, l.id)
	if err == nil && life > l.record.Life {
		_, err = r.Router.ProposeTo(ctx, l.of, &catalog.SetLife{Group: l.id, Life: life})
	}
	return err
}

func membersOf(all []consensus.Member) []catalog.Member {
	out := make([]catalog.Member, len(all))
	for i, m := range all {
		out[i] = catalog.Member{ID: ident.MemberID(m.ID), Node: ident.NodeID(m.Node)}
	}
	return out
}

// A recoveryStage changes whenever a recovery may have renamed groups. Nodes that have no records of those groups
// cannot tell which of their routes are wrong then. It is zero in a fleet whose catalog was never recovered.
type recoveryStage struct {
	followed, viewed ident.GroupID
	told             int // nodes
}

func (r *Reconciler) recoveryStage() (s recoveryStage) {
	if r.Catalog.Group() == ident.Catalog {
		return s
	}
	s.followed = r.Catalog.Group()
	if v := r.Catalog.View(); v != nil {
		s.viewed = v.ID()
		for _, node := range v.Nodes() {
			if v.Told(node.ID) {
				s.told++
			}
		}
	}
	return s
}

// nameOf returns the name of a group for calls, or "" if the name belongs to another group by now. That happens when a recovered
// catalog adopts a group whose name was given again.
func (r *Reconciler) nameOf(info *engine.Info) string {
	c := r.Catalog.View()
	if c == nil || info.Group.IsCatalog() {
		return info.Name
	}
	if g, ok := c.GroupByID(info.Group); ok {
		return g.Name
	}
	if other, ok := c.Group(info.Name); ok && other.ID > info.Group {
		return ""
	}
	return info.Name
}
