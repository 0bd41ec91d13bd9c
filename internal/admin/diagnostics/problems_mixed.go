package diagnostics

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/base/version"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// upgradeTime is how long nodes may run different releases before that is reported.
const upgradeTime = time.Hour

// setup is what should be the same on all nodes.
type setup struct {
	Version string
	Rules   uint8
	Uptime  time.Duration
	// Tokens is one digest of all tokens together, and is empty without tokens. It differs from fleet to fleet. Only nodes see it, and
	// they can do all that a token allows anyway. It must never reach the admin API or a log.
	Tokens []byte
}

func (in *Inspector) setup() setup {
	s := setup{Version: version.Version(), Rules: in.Versions.KnownRules(), Uptime: time.Duration(in.Exec.Monotonic() - in.Started)}
	if tokens := in.TokensDigest(); tokens != nil {
		mac := hmac.New(sha256.New, tokens)
		fmt.Fprint(mac, in.Store.Identity().Fleet)
		s.Tokens = mac.Sum(nil)
	}
	return s
}

// versioned reports whether the program knows which code it has. A build between releases may not know its commit.
func (s setup) versioned() bool { return version.IsExact(s.Version) }

func (s setup) clusterVersion() string { return fmt.Sprintf("cluster version %d", s.Rules) }

func (s setup) release() string { return s.Version + " with " + s.clusterVersion() }

// setupProblems compares the nodes that have answered.
func (in *Inspector) setupProblems(setups map[ident.NodeID]setup, nodes []catalog.Node, ns catalog.Names) []view.Problem {
	return slices.Concat(releaseProblems(setups, ns, in.Exec.Now()), in.heldVersionProblems(setups, nodes, ns), tokenProblems(setups, ns))
}

// alike are nodes that have something in common.
type alike struct {
	common string
	nodes  []string
	uptime time.Duration // the longest
}

// partition groups nodes by a property, the largest group first. It leaves out those for which the property is empty.
func partition(setups map[ident.NodeID]setup, ns catalog.Names, property func(setup) string) (all []alike) {
	for node, s := range setups {
		common := property(s)
		if common == "" {
			continue
		}
		i := slices.IndexFunc(all, func(a alike) bool { return a.common == common })
		if i < 0 {
			i, all = len(all), append(all, alike{common: common})
		}
		all[i].nodes, all[i].uptime = append(all[i].nodes, ns.Of(node)), max(all[i].uptime, s.Uptime)
	}
	for _, a := range all {
		slices.Sort(a.nodes)
	}
	slices.SortFunc(all, func(a, b alike) int {
		return cmp.Or(cmp.Compare(len(b.nodes), len(a.nodes)), slices.Compare(a.nodes, b.nodes))
	})
	return all
}

// maxAlike is how many nodes of a group a problem names, and how many groups.
const maxAlike = 5

// releaseProblems reports releases that have run side by side for upgradeTime.
func releaseProblems(setups map[ident.NodeID]setup, ns catalog.Names, now time.Time) []view.Problem {
	var uptimes []time.Duration
	var parts []string
	release := setup.release
	for _, s := range setups {
		if !s.versioned() { // it may run the same code as any other
			release = setup.clusterVersion
		}
	}
	for _, a := range partition(setups, ns, release) {
		uptimes, parts = append(uptimes, a.uptime), append(parts, a.common+" on "+first(a.nodes, maxAlike))
	}
	slices.Sort(uptimes)
	if len(uptimes) < 2 || uptimes[len(uptimes)-2] < upgradeTime {
		return nil
	}
	return []view.Problem{{
		Kind: "releases_differ", Thing: "fleet", Since: now.Add(-uptimes[len(uptimes)-2]).UTC().Truncate(time.Second),
		Reason: "its nodes have run different releases for over an hour: " + strings.Join(parts[:min(len(parts), maxAlike)], "; "),
		Remedy: "finish the upgrade on all nodes, or roll it back: the new release's features and fixes may not apply until then",
	}}
}

// tokenProblems reports nodes whose admin APIs accept different tokens. It only says which nodes agree with each other.
func tokenProblems(setups map[ident.NodeID]setup, ns catalog.Names) []view.Problem {
	var parts []string
	for _, a := range partition(setups, ns, func(s setup) string { return string(s.Tokens) }) {
		parts = append(parts, first(a.nodes, maxAlike))
	}
	if len(parts) < 2 {
		return nil
	}
	return []view.Problem{{
		Kind: "tokens_differ", Thing: "fleet",
		Reason: "a caller may be accepted by one node and refused by another: one set of tokens is on " + strings.Join(parts[:min(len(parts), maxAlike)], "; another on "),
		Remedy: "give all nodes the same tokens with the same names and rights, and reload them: fleetd does that on SIGHUP",
	}}
}

// heldVersionProblems reports drained nodes that keep the cluster version from rising, because they still run the old program or
// were stopped before the upgrade. It reports nothing while any other node may be the cause.
func (in *Inspector) heldVersionProblems(setups map[ident.NodeID]setup, nodes []catalog.Node, ns catalog.Names) (out []view.Problem) {
	version := feature.Version(in.Versions.RulesOf(in.Catalog.Group()))
	stopped := func(node catalog.Node) bool { return node.State == placement.Inactive && !in.Peers.Runs(node.ID) }
	// A drained node is not asked for its setup, but it sends heartbeats.
	known := func(node catalog.Node) uint8 { return cmp.Or(setups[node.ID].Rules, in.Versions.KnownRulesOf(node.ID)) }
	upgraded := func(node catalog.Node) bool { return feature.CanRise(version, known(node)) }
	runsOld := func(node catalog.Node) bool {
		return node.State == placement.Inactive && in.Peers.Hears(node.ID) && known(node) != 0 && !upgraded(node)
	}
	mayBeOld := func(node catalog.Node) bool { return !stopped(node) && !runsOld(node) && !upgraded(node) }
	if version == 0 || !feature.CanRise(version, in.Versions.KnownRules()) || slices.ContainsFunc(nodes, mayBeOld) {
		return nil
	}
	for _, node := range nodes {
		if runsOld(node) {
			out = append(out, view.Problem{
				Kind: "releases_differ", Thing: ns.Of(node.ID), Remedy: "restart it with the new program",
				Reason: fmt.Sprintf("it is drained but still runs the old program, so the cluster version stays at %d", version),
			})
		}
		if !stopped(node) {
			continue
		}
		forget := "fleetctl node forget " + quote.Operand(ns.Of(node.ID))
		out = append(out, view.Problem{
			Kind: "releases_differ", Thing: ns.Of(node.ID), Command: forget,
			Reason: fmt.Sprintf("it was drained and stopped before the upgrade was complete, and the cluster version stays at %d in case it returns with the old program", version),
			Remedy: "start it with the new program; if it will not return: " + forget,
		})
	}
	return out
}
