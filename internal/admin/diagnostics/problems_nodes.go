package diagnostics

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
	"github.com/raftfleet/raftfleet/placement"
)

// unreachableProblem describes a node that gossip does not hear. If another node runs at its address, it has most likely lost
// its data and will not return.
func (in *Inspector) unreachableProblem(node catalog.Node, ns catalog.Names, purgeAfter time.Duration, refused refusals) view.Problem {
	forget := "fleetctl node forget " + quote.Operand(ns.Of(node.ID))
	p := view.Problem{
		Kind: "node_unreachable", Thing: ns.Of(node.ID), Reason: "gossip does not hear it", Since: in.unreachableSince(node),
		Remedy: fmt.Sprintf("start it again; after %s its members are replaced if there are enough nodes; if it never returns: %s", span(purgeAfter), forget), Command: forget,
	}
	if refused.of(node.ID) != nil {
		p.Reason = "it was refused, because its release is too old"
	}
	for _, s := range in.Peers.Gossip.Seeds() {
		if s.Addr == node.Gossip && s.Err != nil { // such as another gossip key
			p.Reason += ": " + s.Err.Error()
		}
	}
	for _, m := range in.Peers.Gossip.Members() {
		if m.Alive && m.Node != node.ID && m.Addr == node.Gossip {
			p.Reason += fmt.Sprintf("; node %s runs at its address now", ns.Of(m.Node))
			p.Remedy = fmt.Sprintf("if its data is lost: %s; after %s its members are replaced anyway", forget, span(purgeAfter))
		}
	}
	return p
}

// onceTrusted returns the nodes as they will be after trust_after, when those that are back have become active. A safety hold that ends by then
// needs no operator.
func onceTrusted(nodes []catalog.Node, back func(ident.NodeID) bool) []catalog.Node {
	nodes = slices.Clone(nodes)
	for i := range nodes {
		if nodes[i].State == placement.Suspect && back(nodes[i].ID) {
			nodes[i].State = placement.Active
		}
	}
	return nodes
}

// awaitedProblem describes a recovered catalog that does not know yet which groups some nodes host.
func awaitedProblem(nodes []string) view.Problem {
	forget := "fleetctl node forget --force " + quote.Operand(nodes[0])
	return view.Problem{
		Kind: "groups_unknown", Thing: "catalog",
		Reason: "it was recovered, and does not know yet which groups are on " + first(nodes, maxProblems) + ". Until it does, no new group can start, because a group with the same name may already exist there",
		Remedy: "wait half a minute, then restart the named nodes, one at a time. If that does not help, stop each of them, provided that fleetctl node check finds no group at risk. If you cannot stop one: " + forget + "; groups that exist only on that node may then start again with an empty state",
	}
}

// startingProblem says that this node does not know yet which nodes are alive, because it or they have just started.
func (in *Inspector) startingProblem(nodes []catalog.Node, ns catalog.Names) (view.Problem, bool) {
	var awaited []ident.NodeID
	for i := range nodes {
		if in.Peers.Starting(&nodes[i]) {
			awaited = append(awaited, nodes[i].ID)
		}
	}
	if len(awaited) == 0 {
		return view.Problem{}, false
	}
	return view.Problem{
		Kind: view.ProblemStarting, Thing: in.name(), Since: in.Peers.Started.UTC(),
		Reason: "some nodes have only just started, and this node has not heard yet from: " + strings.Join(ns.AllOf(awaited), ", "),
		Remedy: "check again in a few seconds",
	}, true
}

// unreachableSince returns when gossip stopped hearing a node. If it never heard the node, it returns when the node entered
// its state.
func (in *Inspector) unreachableSince(node catalog.Node) time.Time {
	for _, m := range in.Peers.Gossip.Members() {
		if m.Node == node.ID && !m.Alive {
			return m.Since.UTC()
		}
	}
	return time.Unix(0, node.Since).UTC()
}

// deadProblem describes a node that is dead, and says whether its members are being replaced.
func deadProblem(node catalog.Node, name string, alive bool, left view.DrainProgress) view.Problem {
	p := view.Problem{Kind: "node_dead", Thing: name, Reason: cmp.Or(node.Reason, "it was declared dead"), Since: time.Unix(0, node.Since).UTC()}
	switch {
	case alive:
		p.Reason += "; it is heard again"
		p.Remedy = "nothing to do: it should rejoin within seconds; if it does not, restart it"
	case left.Stuck > 0:
		p.Reason += fmt.Sprintf("; %d of the %s that it had cannot be replaced: %s", left.Stuck, count(left.Members, "member"), strings.Join(left.Blocked, "; "))
		p.Remedy = "start it again, or start more nodes; recover or remove groups that lost their majority"
	case left.Members > 0:
		p.Reason += fmt.Sprintf("; its members are being replaced (%s left)", count(left.Members, "group"))
		p.Remedy = "wait until they have been replaced; if the node can run again, start it and it will rejoin"
	default:
		p.Reason += "; it has no members any more"
		p.Command = "fleetctl node forget " + quote.Operand(name)
		p.Remedy = "remove it from the list of nodes: " + p.Command + "; or start it and it will rejoin. Otherwise it is removed automatically after forget_after (see fleetctl balance limits)"
	}
	return p
}

// unresponsiveProblem describes a node that gossip hears but that does not answer, and why this node cannot connect to it:
// for example an expired certificate.
func (in *Inspector) unresponsiveProblem(id ident.NodeID, name string) view.Problem {
	p := view.Problem{
		Kind: "node_unreachable", Thing: name, Reason: "gossip hears it, but it does not answer",
		Remedy: "check its load, its disk, and the network between the nodes",
	}
	if why := in.unconnected(id); why != nil {
		p.Reason += ": " + firstLine(why.Error())
		p.Remedy = "start the node if its process is down; otherwise fix the reported error, " +
			"or its --advertise-listen if that address is wrong"
		if e, ok := errors.AsType[net.Error](why); ok && e.Timeout() { // the host of a process that has ended refuses connections
			p.Remedy = "check the routes and firewalls between the other nodes and that address"
		}
	}
	return p
}

// maxWithoutUDP is the maximum number of nodes that a problem names.
const maxWithoutUDP = 5

// gossipProblems describes a network that does not pass UDP packets between nodes, or no gossip at all.
func (in *Inspector) gossipProblems() []view.Problem {
	if nodes := in.Peers.WithoutGossip(); len(nodes) > 0 {
		return []view.Problem{{
			Kind: "gossip_blocked", Thing: in.name(),
			Reason: "gossip does not hear these nodes, although they run and answer: " + first(in.names().AllOf(nodes), maxWithoutUDP) + "; a node that restarts may be unable to rejoin",
			Remedy: "allow UDP and TCP between the gossip addresses of all nodes, and check that they share a gossip key; do not restart them before that",
		}}
	}
	nodes := slices.DeleteFunc(in.Peers.Gossip.WithoutUDP(), func(id ident.NodeID) bool {
		if m, known := in.Peers.Gossip.Member(id); !known || m.Fleet != in.Peers.Gossip.Self().Fleet {
			return true // a stranger at a reused address need not answer
		}
		l, _ := in.Health.Links().To(id)
		return l.IsBad() || l.Avoided // such a link loses TCP packets too, or has lately
	})
	if len(nodes) == 0 {
		return nil
	}
	ns := in.names()
	return []view.Problem{{
		Kind: "udp_blocked", Thing: in.name(), Reason: "UDP packets between it and these nodes are lost: " + first(ns.AllOf(nodes), maxWithoutUDP) + "; gossip falls back to TCP, which is slower",
		Remedy: "allow UDP as well as TCP between the gossip addresses of all nodes",
	}}
}

// unconnected returns why this node cannot connect to another one. It is nil if nothing is known.
func (in *Inspector) unconnected(id ident.NodeID) error {
	for _, peer := range in.Wire.Peers() {
		for _, link := range []wire.LinkStatus{peer.Calls, peer.Consensus} {
			if peer.Node == id && !link.Connected && link.Err != nil {
				return link.Err
			}
		}
	}
	return nil
}

// joinsWithin is how long a node may take to become active before that is reported.
const joinsWithin = 30 * time.Second

// joiningProblem describes a node that registered but does not become active.
func (in *Inspector) joiningProblem(id ident.NodeID, name string) view.Problem {
	p := view.Problem{Kind: "node_joining", Thing: name, Reason: "it registered but does not become active", Remedy: "see the log of node " + name}
	why := in.unconnected(id)
	if why != nil {
		p.Reason += ": " + firstLine(why.Error())
	}
	switch {
	case isAboutCertificate(why):
		p.Remedy = "check that each node's certificate is valid, names its advertised address, " +
			"and is signed by an authority that the other nodes trust"
	case why != nil && !errors.Is(why, wire.ErrRefused):
		p.Remedy = "check that the nodes reach each other's advertised addresses in both directions, " +
			"and that no firewall or wrong MTU is in the way"
	}
	return p
}

// isAboutCertificate reports whether this node has rejected a peer's certificate, or the peer has sent a TLS alert.
func isAboutCertificate(err error) bool {
	_, rejected := errors.AsType[*tls.CertificateVerificationError](err)
	op, isOp := errors.AsType[*net.OpError](err)
	return rejected || (isOp && op.Op == "remote error")
}
