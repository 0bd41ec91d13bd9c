package planner

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// fleet has everything that the planner needs: a catalog, a clock and gossip.
type fleet struct {
	lagging map[ident.GroupID][]ident.NodeID
	t       *testing.T
	c       *catalog.Machine
	index   uint64
	now     time.Time
	limits  Limits
	hearing map[ident.NodeID]Hearing
	missed  map[ident.NodeID]bool
	damaged map[ident.GroupID][]catalog.Member
	lag     map[ident.GroupID]uint64
	copying map[ident.GroupID]bool
	size    func(ident.GroupID) int64 // nil: the nodes do not answer
	calls   []Calls
	measure []ident.GroupID
	planner Planner
	took    time.Duration // how long each decision takes

	logAhead time.Time // log time does not go back when a clock does
}

// newFleet returns a fleet of active nodes in the given number of zones. Its groups have three
// members on the nodes that the planner would choose.
func newFleet(t *testing.T, nodes, zones, groups int) *fleet {
	t.Helper()
	f := &fleet{t: t, c: catalog.New(), now: time.Unix(1_800_000_000, 0), limits: Defaults(), hearing: make(map[ident.NodeID]Hearing)}
	for i := range nodes {
		f.join(ident.NodeID(i+1), fmt.Sprint("z", i%zones))
	}
	for i := range groups {
		f.add(fmt.Sprintf("g%03d", i))
	}
	f.after(time.Hour)
	return f
}

func (f *fleet) apply(command catalog.Command) {
	f.t.Helper()
	b, err := catalog.Encode(command)
	if err == nil {
		f.index++
		_, err = f.c.Apply(f.index, max(f.now.UnixNano(), f.logAhead.UnixNano()), b)
		f.c.AppliedUpTo(f.index)
	}
	if err != nil {
		f.t.Fatalf("%T: %v", command, err)
	}
}

func (f *fleet) join(id ident.NodeID, zone string) {
	f.t.Helper()
	f.apply(&catalog.RegisterNode{ID: id, Name: fmt.Sprint("n", id), Zone: zone, Weight: 1})
	f.apply(&catalog.SetNodeState{ID: id, To: placement.Active})
	f.hearing[id] = Hearing{Alive: true, Since: f.now}
	f.decide() // the planner runs after every change
}

func (f *fleet) add(name string) {
	f.t.Helper()
	in := PlacementInput(f.c, f.limits, f.now)
	in.Groups = append(in.Groups, placement.Group{ID: 1 << 40, Name: name, Replicas: 3})
	for _, t := range in.Plan().Targets {
		if t.Group == 1<<40 {
			f.apply(&catalog.AddGroup{Name: name, Type: "t", Replicas: 3, Members: t.Members, Preferred: t.Leader})
		}
	}
}

func (f *fleet) after(d time.Duration) { f.now = f.now.Add(d) }

// silence makes gossip miss a node; hear makes gossip hear it again.
func (f *fleet) silence(id ident.NodeID)    { f.hearing[id] = Hearing{Since: f.now} }
func (f *fleet) hear(id ident.NodeID)       { f.hearing[id] = Hearing{Alive: true, Since: f.now} }
func (f *fleet) hears(id ident.NodeID) bool { return f.hearing[id].Alive }

// decide returns the planner's decision without carrying it out.
func (f *fleet) decide() Decision {
	sizes := make(map[ident.GroupID]int64)
	for _, g := range f.measure {
		if f.size != nil {
			sizes[g] = f.size(g)
		}
	}
	d := f.planner.Decide(View{
		Sizes: sizes, Calls: f.calls, Now: f.now, Real: f.now, Catalog: f.c, Limits: f.limits, Hearing: f.hearing,
		Missed: f.missed, Damaged: f.damaged, Lag: f.lag, Lagging: f.lagging, Copying: f.copying, Took: f.took,
	})
	f.measure = d.Measure
	return d
}

// do decides, and commits the decision.
func (f *fleet) do() Decision {
	f.t.Helper()
	d := f.decide()
	for i := range d.States {
		f.apply(&d.States[i])
	}
	if len(d.Targets) > 0 {
		f.apply(&catalog.SetTargets{Targets: d.Targets, Now: d.Time})
	}
	return d
}

// settle makes the named groups reach their targets, or all groups if none is named.
func (f *fleet) settle(names ...string) {
	f.t.Helper()
	for _, g := range f.c.Groups("", 0) {
		if g.Settled != g.Epoch && (len(names) == 0 || slices.Contains(names, g.Name)) {
			f.apply(&catalog.Report{Group: g.ID, Index: g.ConfiguredIndex + 1, Epoch: g.Epoch, Members: g.Target})
		}
	}
}

// finish runs the planner until it has had nothing to do for a while.
func (f *fleet) finish() {
	f.t.Helper()
	for quiet, rounds := 0, 0; quiet < 200; rounds++ {
		if d := f.do(); len(d.Targets) > 0 || len(d.States) > 0 {
			quiet = 0
		} else {
			quiet++
		}
		f.settle()
		f.after(10 * time.Second)
		if rounds > 100_000 {
			f.t.Fatal("the planner makes no end")
		}
	}
}

func (f *fleet) state(id ident.NodeID) placement.State {
	f.t.Helper()
	node, ok := f.c.Node(id)
	if !ok {
		f.t.Fatalf("no node %s", id)
	}
	return node.State
}

func (f *fleet) group(name string) *catalog.Group {
	f.t.Helper()
	g, ok := f.c.Group(name)
	if !ok {
		f.t.Fatalf("no group %s", name)
	}
	return g
}

// moving counts the groups whose members move.
func (f *fleet) moving() int {
	n := 0
	for _, g := range f.c.Groups("", 0) {
		if g.Settled != g.Epoch && g.Cause.Kind != placement.Lead {
			n++
		}
	}
	return n
}

// loads counts the members that each node should have.
func (f *fleet) loads() map[ident.NodeID]int {
	loads := make(map[ident.NodeID]int)
	for _, g := range f.c.Groups("", 0) {
		for _, node := range g.TargetNodes() {
			loads[node]++
		}
	}
	return loads
}

func (f *fleet) set(name, value string) {
	f.t.Helper()
	key, text, err := Setting(name, value)
	if err != nil {
		f.t.Fatal(err)
	}
	f.apply(&catalog.SetSettings{Settings: map[string]string{key: text}})
}
