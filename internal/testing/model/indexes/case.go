// Package indexes is a model of global indexes on whole nodes. Callers compete for a few keys while the fleet meets faults, deploys and operators.
//
//	case.go     what a seed generates
//	app.go      the builds of the application
//	version.go  what objects have had, and which keys that gives them
//	write.go    commands and transactions; move.go has moves of keys, read.go lookups and pages,
//	            and edit.go the edits of operators
//	run.go      the steps of a case; deploy.go, migrate.go, operate.go, lose.go and erase.go have the larger ones
//	check.go    turning all calls into events; order.go searches for an order that explains them
package indexes

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

const (
	typeName    = "club"
	objectCount = 4
	slots       = 4 // of an object: its state, and then its rows
)

var objectNames = [objectCount]string{"a", "b", "c", "d"}

// A Theme is a kind of steps.
type Theme string

// A deed is what happens in a step, mostly while callers run.
type deed string

const (
	justCalls    deed = "calls"
	fault        deed = "a fault"
	fullDisks    deed = "full disks"
	newLeader    deed = "a new leader"
	staleCatalog deed = "a catalog that is behind"
	shardDown    deed = "a shard that is down"
	deploy       deed = "a deploy"
	agree        deed = "a deploy on all nodes"
	drop         deed = "a rollback and a drop"
	rebuild      deed = "a rebuild"
	removeShard  deed = "the removal of a shard"
	removal      deed = "the removal of an object"
	expiry       deed = "an expiry"
	rewind       deed = "a rewind"
	restore      deed = "the restore of an object"
	newFleet     deed = "the restore of the fleet"
	recovery     deed = "a forced recovery"
	edits        deed = "edits and imports"
	migration    deed = "a migration"
	lateLeader   deed = "a leader that has not heard of an index"
	copying      deed = "the restore of a copy"
	erase        deed = "an erase"
)

type theme struct {
	name  Theme
	deeds []deed
}

var themes = []theme{
	{"calls", []deed{justCalls, newLeader}},
	{"faults", []deed{fault, fault, fault, fault, fullDisks, newLeader, staleCatalog}},
	{"outages", []deed{shardDown, justCalls, justCalls}},
	{"deploys", []deed{deploy, deploy, deploy, agree, drop, newLeader, staleCatalog}},
	{"layouts", []deed{rebuild, rebuild, removeShard, staleCatalog}},
	{"ends", []deed{removal, removal, expiry, justCalls}},
	{"rewinds", []deed{rewind, justCalls}},
	{"backups", []deed{restore, newFleet, justCalls}},
	{"recoveries", []deed{recovery, justCalls, justCalls}},
}

// laterThemes are chosen with a random source of their own, so that pinned seeds keep their cases.
var laterThemes = []theme{
	{"edits", []deed{edits, edits, edits}},
	{interruptions, []deed{rewind, rewind, restore, restore, newFleet}},
	{"migrations", []deed{migration, justCalls}},
	{"policies", []deed{lateLeader}},
	{"copies", []deed{copying, justCalls}},
	{"erases", []deed{erase, justCalls}},
}

const interruptions Theme = "interruptions"

// A Case is the settings of an application, and what happens to it.
type Case struct {
	settings
	steps []step
}

type settings struct {
	Nodes   int
	First   build
	Keys    int // of each index
	Shards  int
	Keyed   bool // calls have idempotency keys, so objects linger after their ends
	Expires bool
	History bool
	Edits   bool
	Moves   bool // callers move and swap keys
	// Interrupts lets faults begin during rewinds and restores.
	Interrupts bool
}

// A step makes all its choices with its own seed, so it stays much the same when the shrinker removes others.
type step struct {
	Do   deed
	Seed uint64
}

func (c *Case) String() string {
	lines := []string{fmt.Sprintf("%+v", c.settings)}
	for _, s := range c.steps {
		lines = append(lines, string(s.Do))
	}
	return strings.Join(lines, "\n")
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func generate(seed uint64, only Theme) *Case {
	r := rand.New(rand.NewPCG(seed, 0x696e6465786573))
	c := &Case{settings: settings{First: build{Code: 1, Rank: 1}, Keys: pick(r, 2, 4, 8), Shards: pick(r, 1, 2), Keyed: r.IntN(2) == 0}}
	deeds := []deed{justCalls}
	has := func(name Theme, chosen bool) bool {
		return only == "" && chosen || slices.Contains(strings.Split(string(only), ","), string(name))
	}
	offer := func(t theme, chosen bool) {
		if has(t.name, chosen) {
			deeds = append(deeds, t.deeds...)
			c.Interrupts = c.Interrupts || t.name == interruptions
		}
	}
	for _, t := range themes {
		offer(t, r.IntN(4) == 0 || t.name == "faults" && r.IntN(2) == 0)
	}
	later := rand.New(rand.NewPCG(seed, 0x6c61746572))
	for _, t := range laterThemes {
		offer(t, later.IntN(5) == 0)
	}
	for range 6 + r.IntN(10) {
		c.steps = append(c.steps, step{pick(r, deeds...), r.Uint64()})
	}
	if slices.Contains(deeds, deploy) && r.IntN(2) == 0 {
		c.First = build{}
	}
	c.Expires, c.History = slices.Contains(deeds, expiry) && r.IntN(2) == 0, slices.Contains(deeds, rewind)
	c.Edits = slices.Contains(deeds, edits)
	plain := slices.Contains([]uint64{0, 7, 10}, seed%11) // these include the pinned seeds
	c.Nodes, c.Moves = 3, has("moves", !plain && later.IntN(4) > 0)
	if has("nodes", !plain) && !slices.Contains(deeds, recovery) { // a recovery needs a survivor that has all groups
		c.Nodes = pick(later, 4, 5, 5, 6, 7)
	}
	return c
}
