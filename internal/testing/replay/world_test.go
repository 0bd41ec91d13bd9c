package replay

import (
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
)

// The driver has its own numbers for cluster versions, so that a new version changes no history.
const objectsVersion, lingerVersion, lastVersion = 3, 4, 6

// A world is the fleet of one history.
type world struct {
	trace
	t      *testing.T
	seed   int
	random *rand.PCG

	now          int64
	version      uint8
	cut          uint64
	inFleet      bool
	large        bool // commands may write thousands of rows, or megabytes
	rewinding    bool // the history is mostly about ends and rewinds
	carriedBytes int
	diskFull     bool
	members      members
	policy       *history.Policy // the operator's

	global      bool // the history has global indexes and transaction functions
	indexes     indexCatalog
	indexLimits program.IndexLimits

	groups  []*replicaSet
	lastID  ident.GroupID
	verbs   []int      // scripts draw from these
	sent    []proposal // for late copies
	slots   [2]typedef.KeySlot
	backups []backup
	disks   uint64

	folds *foldCounts // nil unless the history also checks rsm.Fold
}

// An event is something that happens to a group. Each history gives the events other weights, and leaves some out.
type event struct {
	name   string
	weight int
	happen func(*replicaSet)
}

var events = []event{
	{"call", 24, (*replicaSet).call},
	{"edit", 2, (*replicaSet).edit},
	{"late copy", 4, (*replicaSet).repeat},
	{"control", 3, (*replicaSet).control},
	{"end", 3, (*replicaSet).end},
	{"wake", 2, (*replicaSet).wake},
	{"transact", 5, (*replicaSet).transact},
	{"direct", 4, (*replicaSet).transactDirectly},
	{"effects", 4, (*replicaSet).runEffect},
	{"cancel", 2, (*replicaSet).cancel},
	{"hold", 1, (*replicaSet).holdTimers},
	{"history", 3, (*replicaSet).tendHistory},
	{"rewind", 6, (*replicaSet).rewind},
	{"malformed", 1, (*replicaSet).sendMalformed},
	{"query", 6, (*replicaSet).query},
	{"inspect", 2, (*replicaSet).inspect},
	{"changes", 2, (*replicaSet).listChanges},
	{"restart", 3, (*replicaSet).restart},
	{"spill", 1, (*replicaSet).spill},
	{"deploy", 2, (*replicaSet).deploy},
	{"backup", 2, (*replicaSet).backUp},
	{"restore", 1, (*replicaSet).restore},
	{"fleet", 3, func(g *replicaSet) { g.changeFleet() }},
	{"tick", 4, (*replicaSet).tick},
}

// globalEvents happen only from firstGlobalSeed on, so that the histories of the earlier seeds stay as they were
// recorded.
var globalEvents = []event{
	{"function", 16, (*replicaSet).runFunction},
	{"hold object", 4, (*replicaSet).holdObject},
	{"record indexes", 2, (*replicaSet).recordIndexes},
	{"send to indexes", 14, (*replicaSet).sendToIndexes},
	{"probe", 8, (*replicaSet).probeIndex},
	{"lease", 1, (*replicaSet).changeLease},
}

// play runs the history of a seed, writes its trace, and returns its digest.
func play(t *testing.T, seed int, out io.Writer) string { return newWorld(t, seed, out).play() }

func newWorld(t *testing.T, seed int, out io.Writer) *world {
	w := &world{trace: newTrace(out), t: t, seed: seed, random: rand.NewPCG(uint64(seed), 1), now: 1_800_000_000e9}
	w.version, w.inFleet, w.large = pick[uint8](w, 1, 2, 3, 3, 4, 4, 5, 5, 5, 6, 6, 6, 6, 6), !w.oneIn(6), w.oneIn(8)
	w.slots[1].ID[0] = 1
	w.carriedBytes = pick(w, 0, 0, 1, 60, 300)
	if w.rewinding = seed%3 == 0; w.rewinding {
		w.version, w.verbs = pick[uint8](w, 5, 6), []int{setsTimer, setsTimer, setsTimer, recur, cancelTimer, putRow}
	}
	if seed >= firstGlobalSeed {
		w.global, w.version = true, lastVersion
		w.indexLimits = program.IndexLimits{StepEntries: pick(w, 0, 2, 5), QueueBytes: pick[int64](w, 0, 0, 300)}
	}
	for verb := range verbs {
		for range pick(w, 0, 1, 1, 2, 4) {
			w.verbs = append(w.verbs, verb, pick(w, add, putRow))
		}
	}
	return w
}

func (w *world) play() string {
	for _, name := range []string{"a", "b", "c", "d"}[:pick(w, 1, 2, 3, 3, 4)] {
		g := &replicaSet{world: w, name: name, build: w.newBuild()}
		g.create()
		w.groups = append(w.groups, g)
	}
	possible := events
	if w.global {
		possible = slices.Concat(events, globalEvents)
		w.anyGroup().recordIndexes()
	}
	var deck []event
	for _, e := range possible {
		times := pick(w, 0, 1, 1, 1, 2, 4)
		if w.rewinding && slices.Contains([]string{"rewind", "end", "restore"}, e.name) {
			times = 4
		}
		for range e.weight * times {
			deck = append(deck, e)
		}
	}
	for step := range 250 {
		w.now += int64(pick(w, 0, time.Millisecond, 30*time.Millisecond, 300*time.Millisecond, time.Second))
		e, g := pick(w, deck...), w.anyGroup()
		w.logf("step %d at %d: %s %s", step, w.now, e.name, g.name)
		e.happen(g)
		w.proceed()
	}
	for _, g := range w.groups {
		g.inspect()
		g.restart()
	}
	return w.digest()
}

// proceed lets some couriers and leaders work.
func (w *world) proceed() {
	for _, g := range w.groups {
		if w.oneIn(3) {
			g.runCourier()
		}
		if len(g.queue) > 0 && !w.oneIn(3) {
			g.lead()
		}
		if g.hasEndedForGood() && w.oneIn(6) {
			g.create()
		}
	}
}

func (w *world) newBuild() build {
	b := build{object: !w.oneIn(4), tables: !w.oneIn(6), onDemand: w.oneIn(2), edition: pick(w, firstEdition, firstEdition, secondEdition)}
	if w.oneIn(7) {
		b.wrapping = pick(w, embedded, unwrappable, hidden)
	}
	b.object = b.object && b.wrapping != hidden
	b.history, b.historyBytes = pick(w, 0, 20*time.Second, time.Hour, time.Hour), pick[int64](w, 0, 0, 1<<20, 2000)
	if b.removeAfter = pick(w, 0, time.Minute); w.rewinding {
		b.object, b.wrapping, b.history, b.historyBytes = true, bare, time.Hour, 0
	}
	if w.global && !w.oneIn(8) {
		b.object, b.wrapping = true, bare
	}
	return b
}

// changeFleet changes what all leaders know.
func (w *world) changeFleet() {
	w.diskFull, w.members = w.oneIn(6), members{differ: w.oneIn(6), shortOfSpace: w.oneIn(12)}
	if w.version < lastVersion && w.oneIn(3) {
		w.version++
	}
	if w.oneIn(8) {
		w.policy = pick(w, nil, &history.Policy{Keep: pick(w, 0, 10*time.Second, time.Hour), Epoch: int64(w.below(4))})
	}
	w.now += int64(pick(w, 0, 0, 0, -2*time.Second, 10*time.Second, 10*time.Second, 70*time.Second, 11*time.Minute))
	if w.oneIn(25) {
		w.now += int64(pick(w, 2*time.Hour, 25*time.Hour))
	}
	w.logf("  version %d, disk full %t, members %v, policy %v", w.version, w.diskFull, w.members, w.policy)
}

// members is what a leader knows about the builds and disks of the other replicas.
type members struct {
	tables.Alone
	differ, shortOfSpace bool
}

func (m members) AllHavePrefix(string, string) bool { return !m.differ }

func (m members) AllHave(string, string) bool    { return !m.differ }
func (m members) AllConfirm(string, string) bool { return !m.differ }
func (m members) ShortOfSpace() bool             { return m.shortOfSpace }

func (w *world) below(n int) int       { return int(w.random.Uint64() % uint64(n)) }
func (w *world) oneIn(n int) bool      { return w.below(n) == 0 }
func (w *world) anyGroup() *replicaSet { return pick(w, w.groups...) }

func (w *world) named(name string) *replicaSet { return w.groups[name[0]-'a'] }

// pick returns one of the choices, or the zero value if there are none.
func pick[T any](w *world, choices ...T) (chosen T) {
	if len(choices) > 0 {
		chosen = choices[w.below(len(choices))]
	}
	return chosen
}
