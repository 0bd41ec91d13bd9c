package sim

import (
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

// fleetRun is a world with whole nodes.
type fleetRun struct {
	beside    circumstances
	freeSlots []*keySlot
	onRequest func(body []byte) // nil unless a test watches the requests between nodes
	// accountGoneBy is when the replicas of the last account that has ended must be deleted.
	accountGoneBy int64

	*world
	machines []*machine // by place
	all      []*machine // including those whose disks are gone

	fleetID ident.FleetID                   // of the first node that joined one
	catalog *catalogModel                   // that the fleet follows
	former  map[ident.GroupID]*catalogModel // all catalogs
	names   []*name
	open    int   // calls under way
	adding  int   // groups that are being added
	added   int64 // when that ended last
	lost    int64 // when a disk was lost or damaged last

	backups   []byte     // the newest one, and those that it is based on
	restoring *restoring // nil unless the fleet begins with a restore
	balancing balancing
	rivals    rivals
	watchers  []*watcher
	rooms     *rooms       // nil in most runs
	tellers   *tellers     // likewise
	platform  *platformRun // likewise
	runbooks  *runbookRun  // likewise

	program   func(*node) []group.Type // in place of the run's own types, see Model
	couriers  couriers
	backupsOf func(zone int, x scheduler.Exec) fleet.Backups // nil unless a model sets it
	readDelay time.Duration                                  // see delayRead
	twoBuilds bool                                           // of that program have run
}

// name is a name of groups.
type name struct {
	text    string
	group   ident.GroupID // that has the name, according to the catalog; 0: none
	history *history      // of the newest group of that name
	cut     removalCut    // of the current removal
	// removing is when the catalog recorded a removal of the group that is not finished or canceled, 0 if there is none.
	removing int64
}

func (f *fleetRun) nameOf(text string) *name {
	for _, n := range f.allNames() {
		if n.text == text {
			return n
		}
	}
	return nil
}

func (f *fleetRun) allNames() []*name {
	all := f.names
	if f.tellers != nil {
		all = slices.Concat(all, f.tellers.names)
	}
	if f.rooms != nil {
		all = slices.Concat(all, f.rooms.names)
	}
	return all
}

// newFleet makes the world one of whole nodes.
func (w *world) newFleet() *fleetRun {
	p := &w.plan
	f := &fleetRun{world: w, machines: make([]*machine, p.Size.Nodes)}
	w.fleet = f
	f.former = make(map[ident.GroupID]*catalogModel)
	f.catalog = f.catalogOf(ident.Catalog)
	for i := range p.Size.Groups {
		f.names = append(f.names, &name{text: groupName(i)})
	}
	if p.rooms {
		f.rooms = f.newRooms()
	}
	if p.bank {
		f.tellers = f.newTellers()
	}
	return f
}

// start starts the nodes, and clients and operators that call them.
func (f *fleetRun) start() {
	p := &f.plan
	for i := range f.nodes {
		f.newMachine(f.newNode(i))
	}
	for i, m := range f.machines {
		late := time.Duration(0)
		if i > 0 && i >= p.founders && p.lateJoiner > 0 {
			late = time.Duration(f.about(p.lateJoiner))
		}
		f.after(late, m.node.start)
	}
	if f.restoring != nil {
		f.restore()
	} else {
		f.startClients()
	}
	f.disturbFounding()
	if p.Faults&Erase != 0 {
		f.watchErases()
	}
	if p.follows {
		f.followCallers()
	}
	if p.oneMove {
		f.allowOneMove()
	}
	if p.slowDisks {
		f.slowDisks()
	}
	if p.recovers {
		f.after(time.Duration(5*time.Second)+time.Duration(f.about(5*time.Second)), f.loseCatalog)
	}
	f.watchPace(f.result.Steps)
}

func (f *fleetRun) startClients() {
	for _, n := range f.names {
		f.tend(n)
	}
	for range f.plan.Size.Clients {
		f.later()
	}
	for _, n := range f.names[len(f.busyNames()):] {
		f.callRarely(n)
	}
	for range watchers {
		f.after(f.pause(), f.watch)
	}
	if f.rooms != nil {
		f.rooms.open()
	}
	if f.tellers != nil {
		f.tellers.open()
	}
}

// mostSteps is how many events a second may have. This is far above what a run needs: with
// more, something loops.
const mostSteps = 2_000_000

func (f *fleetRun) watchPace(before int64) {
	steps := f.result.Steps
	if steps-before > mostSteps {
		f.violate(Bounded, "%d events in a second", steps-before)
	}
	f.after(time.Second, func() { f.watchPace(steps) })
}

// draw returns random bits for an identifier, never zero.
func (f *fleetRun) draw() uint64 {
	for {
		if v := f.random.Uint64(); v != 0 {
			return v
		}
	}
}

// serving returns the machines whose nodes can be called.
func (f *fleetRun) serving() []*machine {
	var some []*machine
	for _, m := range f.machines {
		if m.serves() {
			some = append(some, m)
		}
	}
	return some
}

// anyServing returns one of them; nil if there is none.
func (f *fleetRun) anyServing() *machine {
	some := f.serving()
	if len(some) == 0 {
		return nil
	}
	return some[f.random.IntN(len(some))]
}

func (f *fleetRun) machineOf(n *node) *machine {
	if i := slices.IndexFunc(f.all, func(m *machine) bool { return m.node == n }); i >= 0 {
		return f.all[i]
	}
	return f.newMachine(n) // it replaces one that lost its disk
}
