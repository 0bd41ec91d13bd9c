package diagnostics

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/links"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// A linkReport is what a node knows of its links. It names only the bad ones, so that a status does not grow with the square of the fleet.
type linkReport struct {
	Zones []PeerZone
	Bad   []badLink
}

// A PeerZone sums up the links from one node to its peers in a zone.
type PeerZone struct {
	Zone      string
	RoundTrip time.Duration  // the median of the links that are not silent; 0 if none is known
	States    map[string]int // links by their state, such as view.LinkOK
}

type badLink struct {
	Peer    ident.NodeID
	State   string
	For     time.Duration
	Relayed bool
	Err     string // why the node cannot connect, if it knows
}

// stateOf calls a link broken only once it is avoided. Before that, nodes may just disagree about a peer that has stopped or returned.
func stateOf(l links.Link) string {
	switch mute := l.Silent || l.Unheard; {
	case l.Lossy: // it may be mute for a moment
		return view.LinkLossy
	case mute && l.Avoided && l.Relay != 0:
		return view.LinkBroken
	case mute:
		return view.LinkSilent
	case l.Flaps:
		return view.LinkLossy
	case l.Avoided:
		return view.LinkRecovering
	}
	return view.LinkOK
}

// PeerZones returns the links of this node by the zones of their peers, in the order of the zones.
func (in *Inspector) PeerZones() (out []PeerZone) {
	c := in.Catalog.View()
	if c == nil {
		return nil
	}
	byZone := make(map[string][]links.Link)
	for _, l := range in.Health.Links().All() {
		if node, ok := c.Node(l.Node); ok {
			byZone[node.Zone] = append(byZone[node.Zone], l)
		}
	}
	for _, zone := range slices.Sorted(maps.Keys(byZone)) {
		states := make(map[string]int)
		var trips []time.Duration
		for _, l := range byZone[zone] {
			states[stateOf(l)]++
			if !l.Silent && !l.Unheard {
				trips = append(trips, l.RoundTrip)
			}
		}
		out = append(out, PeerZone{zone, medianTrip(trips), states})
	}
	return out
}

// medianTrip leaves out unknown round trips, and changes the slice.
func medianTrip(trips []time.Duration) time.Duration {
	if trips = slices.DeleteFunc(trips, func(d time.Duration) bool { return d == 0 }); len(trips) == 0 {
		return 0
	}
	slices.Sort(trips)
	return trips[(len(trips)-1)/2]
}

func (in *Inspector) linkReport() linkReport {
	r := linkReport{Zones: in.PeerZones()}
	for _, l := range in.Health.Links().All() {
		if !l.IsBad() || !in.Peers.Hears(l.Node) {
			continue
		}
		bad := badLink{Peer: l.Node, State: stateOf(l), For: l.BadFor, Relayed: l.Relay != 0}
		if err := in.unconnected(l.Node); err != nil {
			bad.Err = firstLine(err.Error())
		}
		r.Bad = append(r.Bad, bad)
	}
	return r
}

// behindBadLink reports whether a node runs, but the link to it is broken or lossy. What follows from that is no problem of that node.
func (in *Inspector) behindBadLink(id ident.NodeID) bool {
	l, _ := in.Health.Links().To(id)
	return l.Lossy || l.IsBad() && l.Relay != 0
}

func (in *Inspector) behindLossyLink(id ident.NodeID) bool {
	l, _ := in.Health.Links().To(id)
	return l.Lossy
}

// A pair has two nodes or zones in ascending order.
type pair[T cmp.Ordered] [2]T

func pairOf[T cmp.Ordered](a, b T) pair[T] { return pair[T]{min(a, b), max(a, b)} }

func sortedPairs[T cmp.Ordered, V any](m map[pair[T]]V) []pair[T] {
	return slices.SortedFunc(maps.Keys(m), func(a, b pair[T]) int { return slices.Compare(a[:], b[:]) })
}

// faultyLinks has the links of the fleet that are broken or lossy, each as one of its ends reports it.
type faultyLinks map[pair[ident.NodeID]]badLink

// silentAtBothEnds is for how long two nodes must miss each other until their link counts as broken, if no node can relay for them.
const silentAtBothEnds = 5 * time.Second

// findFaultyLinks takes the reports of all nodes that have answered. heard says whether the asking node gets the heartbeats of another node.
func findFaultyLinks(reports map[ident.NodeID]linkReport, heard func(ident.NodeID) bool) faultyLinks {
	misses := func(node, peer ident.NodeID) bool {
		return heard(node) && slices.ContainsFunc(reports[node].Bad, func(l badLink) bool {
			return l.Peer == peer && l.State == view.LinkSilent && l.For >= silentAtBothEnds
		})
	}
	found := make(faultyLinks)
	for _, node := range slices.Sorted(maps.Keys(reports)) {
		for _, l := range reports[node].Bad {
			if l.State == view.LinkSilent && misses(node, l.Peer) && misses(l.Peer, node) {
				l.State = view.LinkBroken
			}
			ends := pairOf(node, l.Peer)
			if l.State != view.LinkSilent && found[ends].State != view.LinkBroken {
				found[ends] = l
			}
		}
	}
	return found
}

func (in *Inspector) faultyLinks(table leaderTable) faultyLinks {
	own := in.Health.Links()
	return findFaultyLinks(table.links, func(id ident.NodeID) bool {
		l, known := own.To(id)
		return known && !l.Silent || !known && id != in.ID && in.Peers.Hears(id)
	})
}

// zoning has the zone of each node.
type zoning map[ident.NodeID]string

func zoningOf(nodes []catalog.Node) zoning {
	z := make(zoning, len(nodes))
	for _, node := range nodes {
		z[node.ID] = node.Zone
	}
	return z
}

func (z zoning) of(ends pair[ident.NodeID]) pair[string] { return pairOf(z[ends[0]], z[ends[1]]) }

// zoneLinks sums up the reports for each pair of zones.
func zoneLinks(reports map[ident.NodeID]linkReport, faulty faultyLinks, zones zoning) (out []view.ZoneLink) {
	trips, states := make(map[pair[string]][]time.Duration), make(map[pair[string]][]string)
	for node, r := range reports {
		own, listed := zones[node]
		if !listed {
			continue
		}
		for _, z := range r.Zones {
			between := pairOf(own, z.Zone)
			trips[between] = append(trips[between], z.RoundTrip)
			for _, state := range []string{view.LinkRecovering, view.LinkOK} {
				if z.States[state] > 0 {
					states[between] = append(states[between], state)
				}
			}
		}
	}
	for ends, l := range faulty {
		states[zones.of(ends)] = append(states[zones.of(ends)], l.State)
	}
	for _, between := range sortedPairs(trips) {
		l := view.ZoneLink{From: between[0], To: between[1], State: view.LinkSilent, RoundTrip: medianTrip(trips[between]).Seconds()}
		for _, state := range []string{view.LinkBroken, view.LinkLossy, view.LinkRecovering, view.LinkOK} {
			if slices.Contains(states[between], state) {
				l.State = state
				break
			}
		}
		out = append(out, l)
	}
	return out
}
