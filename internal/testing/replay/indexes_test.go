package replay

import (
	"bytes"
	"io"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

// indexCatalog stands in for the catalog and the shards of the global indexes.
type indexCatalog struct {
	policy  *globalindex.Policy
	layout  uint64
	unknown bool                // the leaders' copies of the catalog are behind
	taken   byte                // selects the unique keys that belong to other objects
	places  []globalindex.Place // that objects have claimed or sent
}

func (p *application[S]) defineGlobalIndexes(d *group.Definition[S]) {
	group.GlobalStateIndex(d, "lengths", func(s S) int { return len(*p.add(&s, 0)) })
	if !p.tables {
		return
	}
	group.GlobalIndex(p.rows, "codes", func(r row) int { return r.ID + r.Color }).Unique()
	if p.edition == secondEdition {
		group.GlobalIndex(p.extras, "serials", func(r row) int { return r.ID }).Unique()
		group.GlobalMultiIndex(p.rows, "tags", func(r row) []int { return []int{r.Color, len(r.Text)} })
	}
}

func (g *replicaSet) declaredIndexes() []*globalindex.Declared {
	return globalindex.Of(g.leader.Build.Definition())
}

// recordIndexes makes the catalog record most indexes of this group's build, sometimes with a new layout.
func (g *replicaSet) recordIndexes() {
	c, version := &g.indexes, globalindex.Version{Catalog: 1, Epoch: 1}
	if c.policy != nil {
		version.Epoch += c.policy.Epoch
	}
	if c.layout == 0 || g.oneIn(3) {
		c.layout++
	}
	var kept []globalindex.Kept
	for _, d := range g.declaredIndexes() {
		if !g.oneIn(8) {
			kept = append(kept, globalindex.Kept{Shape: d.Shape, Layout: c.layout})
		}
	}
	c.policy, c.unknown, c.taken = globalindex.NewPolicy(version, kept), g.oneIn(10), byte(g.below(8))
	g.logf("  policy %s, unknown %t", show(c.policy.Encoded), c.unknown)
}

// withIndexes adds what a leader knows about global indexes.
func (w *world) withIndexes(l trial.Leader) trial.Leader {
	if !w.global {
		return l
	}
	l.Verdicts = new(globalindex.Verdicts)
	l.IndexesUnknown = w.inFleet && w.indexes.unknown
	if w.inFleet && !l.IndexesUnknown {
		l.Indexes = w.indexes.policy
	}
	return l
}

// refuses adds verdicts for the claims that fail, and reports whether there are any.
func (w *world) refuses(claims *globalindex.Claims, v *globalindex.Verdicts) (refused bool) {
	if claims == nil {
		return false
	}
	for _, c := range claims.Keys {
		key := []byte(c.Key.Key)
		w.indexes.places = append(w.indexes.places, globalindex.Place{Key: key})
		switch {
		case v.Refused[c.Key] != nil:
		case key[len(key)-1]%8 == w.indexes.taken:
			v.Refuse(c.Key, globalindex.Taken(c.Index))
			refused = true
		case w.members.shortOfSpace:
			v.Refuse(c.Key, globalindex.Unavailable(c.Index, "its shard is full"))
			refused = true
		}
	}
	return refused
}

func (g *replicaSet) queryIndex(q globalindex.Inquiry) []byte {
	answer, err := g.leader.Query(q.Query(), int(g.version))
	g.logf("  inquiry %s: %s %s", show(q.Query()), show(answer), showError(err))
	return answer
}

func (g *replicaSet) requestIndex(q globalindex.Inquiry) {
	g.request(protocol.AskIndex{IsProbe: q.Probe != nil, Inquiry: globalindex.InquiryFormat.Append(nil, q)}.Request(), nil)
}

// sendToIndexes fetches a batch and acknowledges it, as the object's effect or the keeper does.
func (g *replicaSet) sendToIndexes() {
	only := pick(g.world, "", "", "", "codes", "tags")
	batch, _ := globalindex.BatchFormat.Decode(g.queryIndex(globalindex.Inquiry{Fetch: true, For: only}))
	for _, changes := range batch.Changes {
		for _, e := range changes.Add {
			g.indexes.places = append(g.indexes.places, e.Place)
		}
	}
	step := batch.Done
	if g.inFleet && g.oneIn(3) {
		step.Policy, step.Visit, step.Repair = g.indexes.policy.Encoded, true, pick(g.world, "", "", "codes")
	}
	g.requestIndex(globalindex.Inquiry{Step: &step})
}

// newProbe asks about a recent entry. It returns nil if there is none, or if the build has no index.
func (g *replicaSet) newProbe() *globalindex.Probe {
	d, places := pick(g.world, g.declaredIndexes()...), g.indexes.places
	if d == nil || len(places) == 0 {
		return nil
	}
	place := pick(g.world, places[max(0, len(places)-10):]...)
	return &globalindex.Probe{Shape: d.Shape, Places: []globalindex.Place{place}, Rows: g.oneIn(2)}
}

// probeIndex asks what a reader, a competing claim, an operator or a restore asks.
func (g *replicaSet) probeIndex() {
	probe := g.newProbe()
	if probe == nil {
		return
	}
	switch g.below(5) {
	case 0:
		g.requestIndex(globalindex.Inquiry{Probe: probe})
	case 1:
		g.queryIndex(globalindex.Inquiry{Audit: &globalindex.Audit{
			Shape: probe.Shape, Own: probe.Shape.Unique && g.oneIn(2),
		}})
	case 2:
		all, err := rsm.ReadUniqueKeys(bytes.NewReader(g.snapshot(g.leader)), g.name, g.declaredIndexes())
		g.must(err)
		for _, x := range all {
			g.logf("  keys of %s: %x, readable %t", x.Name, x.Rows, x.Unreadable == nil)
		}
	default:
		g.queryIndex(globalindex.Inquiry{Probe: probe})
	}
}

// markCopy keeps a copy of another group out of the global indexes.
func (g *replicaSet) markCopy(state io.Reader, original *replicaSet) io.Reader {
	if !g.global || original == g {
		return state
	}
	marked, err := rsm.MarkCopy(state, original.name)
	g.must(err)
	return marked
}
