package indexes

import (
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
)

// An Interruption says how the builds of the nodes keep an index from serving.
type Interruption struct {
	Type, Index    string
	Reason, Remedy string
	// Begun is false if calls still work, but will fail when the deploy reaches more nodes.
	Begun bool
	// Pending are the nodes that the deploy has not reached. Each one that it reaches makes more calls fail.
	Pending []ident.NodeID
}

// Interruptions returns those of all indexes, as far as this node's catalog knows.
func (s *Service) Interruptions() (all []Interruption) {
	c, records := s.Catalog.View(), s.Catalog.Indexes()
	if c == nil || records == nil {
		return nil
	}
	for _, x := range records.All {
		p := pollOf(c, records, x.Type, x.Name)
		if i := p.interruption(x); i != nil {
			all = append(all, *i)
		}
	}
	return all
}

// interruption returns nil if the builds let an index serve, or if the program is giving it up.
func (p *poll) interruption(x *globalindex.Index) *Interruption {
	if x.Dropped || x.Dropping && !x.Enforced || p.drops(x) {
		return nil
	}
	which := quote.Shell(x.Type) + " " + quote.Shell(x.Name)
	i := &Interruption{Type: x.Type, Index: x.Name, Begun: true}
	same := p.nodesWith(func(s *globalindex.Spec) bool { return s.Shape == x.Shape })
	tooOld := func(rows globalindex.RowForm) []ident.NodeID {
		return p.nodesWith(func(s *globalindex.Spec) bool { return s.Rows.Version != 0 && s.Rows.Version < rows.ReadBy })
	}
	rows, ready := p.written(x).Rows, x.At(globalindex.Ready)
	switch {
	case len(p.specs)+p.unknown == 0:
		i.Reason = "no node has it in its build"
		i.Remedy = "deploy a build that has the index, or run fleetctl index drop " + which
	case x.Enforced && slices.ContainsFunc(p.specs, func(s globalindex.Spec) bool { return !s.Unique }):
		i.Reason, i.Pending = "a build declares it without Unique, and can neither read it nor change its rows", same
		i.Remedy = "declare it with Unique again, or give up its guarantee with fleetctl index drop " + which
	case len(same) < len(p.specs):
		i.Reason, i.Pending = "a build declares it in another form, "+
			"so its reads and some unique writes fail until all nodes have that build and the index is rebuilt", same
		i.Remedy = "if a migration has left the keys as they were, deploy it with SameKeysSince on the index; " +
			"otherwise roll back, or finish the deploy quickly"
	case ready != nil && ready.Waits != "":
		i.Reason = "it lacks the rows of restored or recovered objects: " + ready.Waits
		i.Remedy = "fix the cause, for example by deploying the build that wrote the rows; " +
			"the index then catches up by itself"
	case len(tooOld(rows)) == len(p.specs) && len(p.specs) > 0:
		i.Reason = fmt.Sprintf("rows may have version %d, which no running build can read", rows.Version)
		i.Remedy = "deploy the build with the migration again; if no such row exists, run fleetctl index rebuild " + which
	case len(tooOld(rows)) > 0:
		i.Reason = fmt.Sprintf("older builds cannot read rows of version %d, "+
			"whose migration changes the type of a field or replaces a field of the key", rows.Version)
		i.Remedy = "keep the fields of the key and give a retyped field a new name, or finish the deploy quickly"
		if i.Begun = len(tooOld(p.writers().written(x).Rows)) > 0; !i.Begun { // afterward, only finishing helps
			i.Pending = tooOld(rows)
		}
	case x.Enforced && p.lacking > 0 && len(p.specs) > 0:
		i.Reason = "a build lacks it, so an object whose replicas all run that build cannot change the indexed rows"
		i.Remedy = "deploy a build that declares the index as Dropped, or run fleetctl index drop " + which
		i.Begun, i.Pending = p.lacking >= replicasOf(&p.specs[0]), p.nodesWith(func(s *globalindex.Spec) bool {
			return !s.Dropped
		})
	default:
		return nil
	}
	if !x.Enforced && ready == nil { // nothing relies on it, and the deploy may be what it waits for
		i.Pending = nil
	}
	return i
}

func (p *poll) nodesWith(is func(*globalindex.Spec) bool) (nodes []ident.NodeID) {
	for i := range p.specs {
		if is(&p.specs[i]) {
			nodes = append(nodes, p.nodes[i])
		}
	}
	return nodes
}
