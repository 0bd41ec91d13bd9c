package diagnostics

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/transport/credentials"
)

// distrust has, for each node, the nodes whose current certificates it would refuse, in ascending order. Open connections hide such a mistake
// until they break.
type distrust map[ident.NodeID][]ident.NodeID

// findDistrust compares the nodes that have reported their credentials. It judges each certificate once for each distinct file of authorities.
func findDistrust(all map[ident.NodeID]*credentials.Public) distrust {
	found, byAuthorities := make(distrust), make(map[string][]ident.NodeID)
	nodes := slices.Sorted(maps.Keys(all))
	for _, node := range nodes {
		own := all[node]
		refused, judged := byAuthorities[string(own.Authorities)]
		if !judged {
			refuses := own.Judge()
			refused = slices.DeleteFunc(slices.Clone(nodes), func(other ident.NodeID) bool { return !refuses(all[other]) })
			byAuthorities[string(own.Authorities)] = refused
		}
		if others := slices.DeleteFunc(slices.Clone(refused), func(other ident.NodeID) bool { return other == node }); len(others) > 0 {
			found[node] = others
		}
	}
	return found
}

// between reports whether two nodes cannot make a new connection.
func (d distrust) between(a, b ident.NodeID) bool {
	return slices.Contains(d[a], b) || slices.Contains(d[b], a)
}

// involving returns the part that concerns one node.
func (d distrust) involving(node ident.NodeID) distrust {
	part := make(distrust)
	for judge, refused := range d {
		if judge == node {
			part[judge] = refused
		} else if slices.Contains(refused, node) {
			part[judge] = []ident.NodeID{node}
		}
	}
	return part
}

// problems has one problem for all nodes that refuse the same certificates. It blames the smaller side, which has most likely missed a step.
func (d distrust) problems(ns catalog.Names) (out []view.Problem) {
	list := func(nodes []ident.NodeID) string {
		return first(slices.Sorted(slices.Values(ns.AllOf(nodes))), maxAlike)
	}
	names := func(nodes []ident.NodeID) string {
		if len(nodes) == 1 {
			return "node " + list(nodes)
		}
		return "nodes " + list(nodes)
	}
	judgesOf := make(map[string][]ident.NodeID)
	for judge, refused := range d {
		judgesOf[fmt.Sprint(refused)] = append(judgesOf[fmt.Sprint(refused)], judge)
	}
	for _, judges := range judgesOf {
		refused := d[judges[0]]
		certificates, are := "certificate", "is"
		if len(refused) > 1 {
			certificates, are = "certificates", "are"
		}
		trust := "add the CA that signed the " + certificates + " of " + names(refused) + " to the CA file of " + names(judges)
		replace := "give " + names(refused) + " a certificate from a CA that all nodes trust"
		p := view.Problem{
			Kind: "certificate", Thing: list(judges), Remedy: trust + ", or " + replace,
			Reason: fmt.Sprintf("the %s of %s %s not trusted by %s; open connections still work, but no new one can be made", certificates, names(refused), are, names(judges)),
		}
		if len(refused) < len(judges) {
			p.Thing, p.Remedy = list(refused), replace+", or "+trust
		}
		p.Remedy += "; nodes reload these files automatically, so do not restart them"
		out = append(out, p)
	}
	slices.SortFunc(out, func(a, b view.Problem) int { return strings.Compare(a.Reason, b.Reason) })
	return out[:min(len(out), maxProblems)]
}
