// Package past is the part of the model that checks history: reads of the past, and rewinds. It remembers every version that each object has had.
//
//	case.go       the case of a seed
//	build.go      how the builds of the program differ
//	app.go        the program
//	table.go      its main table
//	side.go       its side table, which builds add, change and drop
//	spec.go       what a change does, and the versions of an object
//	check.go      whether the versions explain all answers
//	run.go        takes a fleet through a case
//	write.go      commands, transactions and imports
//	bursts.go     many transactions of the same objects at once, and the upgrade from release 5
//	functions.go  calls that are transaction functions
//	read.go       queries and scans, and the errors that they may have
//	restrict.go   builds with RefuseAsOf, whose past only operators may read
//	rewind.go     rewinds, and what runs beside them
//	birth.go      objects that are just being created, and builds that ask for less history
//	allowance.go  what the model accepts without checking it
//	plan.go       the dry run of a rewind
//	recurring.go  recurring timers
//	segments.go   wide rows, and reads that cross the segments of a history
//	canary.go     canaries and upgrades, and the errors that they excuse
//	rollback.go   the rollback of a migration, and the rewind that repairs it
//	loss.go       removals, restores and recoveries
//	interrupt.go  rewinds that are cut through, and backups of them
//	recover.go    the loss of two nodes, with the catalog and acknowledged changes
//
// Each command appends its number to a stream, which a rewind does not put back. So the present shows the order of an object's changes, and the
// specification needs no search. It takes nothing from the history that it checks, except suggestions for times to read.
package past

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/model/rig"
)

// Nodes is how many nodes a case addresses. Each stands for a zone; see package rig.
const Nodes = 3

// A rewind selects one of these, the prefix of the first three, or all.
var objectNames = []string{"in/a", "in/b", "in/c", "out"}

const typeName, prefix = "account", "in/"

type verb string

// The steps of a case.
const (
	write   verb = "write" // several calls at once, with reads beside them
	read    verb = "read"
	fill    verb = "fill" // more rows than one step of a rewind or burial takes
	end     verb = "end"
	edit    verb = "import"
	rewind  verb = "rewind"
	wait    verb = "wait"
	deploy  verb = "deploy"
	move    verb = "move"
	clock   verb = "clock"
	fault   verb = "fault"
	noSpace verb = "fill disks"
	restore verb = "restore"
	drop    verb = "drop history"

	restrict verb = "add or remove RefuseAsOf"

	age       verb = "age"   // until the next change begins a segment
	churn     verb = "churn" // many updates of one row
	constrain verb = "add a unique index"
	recovery  verb = "recover"
	loseFleet verb = "lose the fleet"

	addEmpty   verb = "add an empty object"
	payNewborn verb = "create an object beside a rewind"
	shorten    verb = "ask for less history on one node"

	canary   verb = "start a canary"
	conclude verb = "end the canaries"
	upgrade  verb = "upgrade all nodes"
	rollBack verb = "roll back a migration"

	leaveRelease5 verb = "upgrade from release 5"

	restoreRewind verb = "restore a backup of a rewind"
	loseCatalog   verb = "lose the catalog in a rewind"
	loseChanges   verb = "lose changes"
)

// A step draws its details from its own seed, so it stays much the same when others are left out.
type step struct {
	do   verb
	seed uint64
}

// settings are what all builds of a case share.
type settings struct {
	Keep, RemoveAfter time.Duration
	MaxBytes          int64
	Faults            bool // also during rewinds
	Recurs            bool // commands set recurring timers
	Shares            bool // rows violate the unique index that a deploy adds
	Functions         bool // two calls of three are transaction functions
	Cancels           int  // percent of the rewinds

	rig.Traffic

	First     build
	Canaries  bool // builds may be unable to do what others can
	RollsBack bool // all nodes may go back to a build that cannot read what was written
}

// A Case is what a seed gives.
type Case struct {
	settings settings
	steps    []step
}

func (c *Case) String() string {
	return fmt.Sprintf("%d steps with the settings %+v", len(c.steps), c.settings)
}

// A Theme is what a case has much of.
type Theme string

// The themes.
const (
	Clocks  Theme = "clocks"
	Rewinds Theme = "rewinds"
	Lives   Theme = "lives"
	Deploys Theme = "deploys"
	Limits  Theme = "limits"
	Faults  Theme = "faults"
	Large   Theme = "large"

	Segments Theme = "segments"
	Timers   Theme = "timers"
	Cancels  Theme = "cancels"
	Uniques  Theme = "uniques"
	Losses   Theme = "losses"
	Births   Theme = "births"
	Windows  Theme = "windows"
	Bursts   Theme = "bursts"

	Functions Theme = "functions"
	Canaries  Theme = "canaries"
	Rollbacks Theme = "rollbacks"

	Restrictions Theme = "restrictions"

	Backups  Theme = "backups"
	Catalogs Theme = "catalogs"
	Outages  Theme = "outages"
)

// These themes have one step each, which takes long. So a case gets only a few of them, on top of its other steps.
var disasters = map[Theme]verb{Backups: restoreRewind, Catalogs: loseCatalog, Outages: loseChanges}

// Likewise, a case gets only a few steps of these themes.
var extras = map[Theme][]verb{Births: {addEmpty, payNewborn, payNewborn}, Windows: {shorten}}

// Large is last, because only a case's first theme can be that.
var themes = []Theme{Clocks, Rewinds, Lives, Deploys, Limits, Faults, Segments, Timers, Cancels, Uniques, Losses, Large}

var favored = map[Theme][]verb{
	Clocks: {clock, clock, write, write}, Rewinds: {rewind, rewind, write, wait}, Lives: {end, end, restore, wait}, Deploys: {deploy, deploy, edit},
	Limits: {wait, wait, drop, noSpace, write}, Faults: {fault, fault, noSpace, move, rewind}, Large: {fill, fill, rewind, rewind, end},
	Segments: {age, age, age, age, churn, rewind, deploy, restore}, Timers: {rewind, rewind, rewind, write, wait}, Cancels: {rewind, rewind, rewind, end},
	Bursts: {clock, clock, fault, rewind}, Uniques: {constrain, rewind, rewind}, Losses: {recovery, loseFleet, rewind},
	Functions: {write, rewind, rewind, clock, fault, end},
	Canaries:  {canary, canary, canary, conclude, upgrade, rewind, rewind, rewind, rewind}, Rollbacks: {rollBack, rollBack, canary, canary, conclude, rewind, rewind, rewind},

	Restrictions: {end, end, rewind, rewind, deploy, restore, loseFleet},
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// generate returns the case of a seed. Unless only is empty, that is its one theme.
func generate(seed uint64, only Theme) *Case {
	r := rand.New(rand.NewPCG(seed, 0x70617374))
	chosen := []Theme{only}
	if only == "" {
		chosen = []Theme{pick(r, themes...), pick(r, themes[:len(themes)-1]...), pick(r, themes[:len(themes)-1]...)}
		if r.IntN(3) == 0 {
			chosen = append(chosen, Segments)
		}
	}
	if across := acrossBuilds(seed, only); across != nil {
		chosen = across
	}
	verbs, count := []verb{write, write, write, read, read, rewind, end, edit}, 30
	for _, t := range chosen {
		verbs = append(verbs, favored[t]...)
	}
	s := settings{Keep: time.Hour, Faults: slices.Contains(chosen, Faults), Recurs: slices.Contains(chosen, Timers), Shares: slices.Contains(chosen, Uniques)}
	s.RollsBack = slices.Contains(chosen, Rollbacks)
	if s.Canaries = s.RollsBack || slices.Contains(chosen, Canaries); s.Canaries {
		s.First.Side.Table = pick(r, declared, declared, declared, absent)
	}
	switch {
	case slices.Contains(chosen, Cancels):
		s.Cancels = 70
	case chosen[0] == Large: // its objects need several steps
		s.Cancels = 50
	case s.Faults:
		s.Cancels = 20
	}
	if slices.Contains(chosen, Segments) {
		s.Keep, s.MaxBytes = pick(r, 40*time.Second, time.Minute, 2*time.Minute), pick[int64](r, 0, 0, 0, 40_000)
	}
	if slices.Contains(chosen, Limits) {
		s.Keep, s.MaxBytes = pick(r, 20*time.Second, time.Minute, time.Hour), pick[int64](r, 0, 0, 6000)
	}
	if slices.Contains(chosen, Lives) {
		s.RemoveAfter = pick(r, 0, time.Minute)
	}
	steps := []step{{write, r.Uint64()}}
	if slices.Contains(chosen, Lives) && r.IntN(2) == 0 { // the first command of an object ends it
		steps = slices.Insert(steps, 0, step{end, r.Uint64()})
	}
	if chosen[0] == Large {
		steps, count = append(steps, step{fill, r.Uint64()}), 12
	}
	if s.Canaries { // their steps are long
		count = min(count, 20)
	}
	if disasters[only] != "" || extras[only] != nil {
		count = 4
	}
	for range count {
		steps = append(steps, step{pick(r, verbs...), r.Uint64()})
	}
	steps = append(steps, step{read, r.Uint64()})
	if s.RemoveAfter == 0 && !s.Canaries { // the model would not know which objects have expired, or which builds a backup needs
		steps = withExtras(r, withDisasters(r, steps, only), only)
	}
	return (&Case{s, steps}).withBursts(seed, only).withFunctions(seed, only).withRestrictions(seed, only)
}

// acrossBuilds returns the themes of a case with canaries, or nil. A fifth of the cases have them, and only with themes that deploy and restore nothing.
func acrossBuilds(seed uint64, only Theme) []Theme {
	r := rand.New(rand.NewPCG(seed, 0x6275696c))
	if only != "" || r.IntN(5) != 0 {
		return nil
	}
	return []Theme{pick(r, Clocks, Faults, Faults, Timers, Cancels, Large), pick(r, Canaries, Rollbacks)}
}

// withDisasters inserts some into a third of the cases, and into all that have such a theme.
func withDisasters(r *rand.Rand, steps []step, only Theme) []step {
	if only == "" && r.IntN(3) == 0 {
		only = pick(r, Backups, Catalogs, Outages)
	}
	if v := disasters[only]; v != "" {
		for range 2 {
			steps = slices.Insert(steps, r.IntN(len(steps)), step{v, r.Uint64()})
		}
	}
	return steps
}

// withExtras inserts some into half of the cases, and into all that have such a theme.
func withExtras(r *rand.Rand, steps []step, only Theme) []step {
	if only == "" && r.IntN(2) == 0 {
		only = pick(r, Births, Births, Windows)
	}
	for _, v := range extras[only] {
		steps = slices.Insert(steps, 1+r.IntN(len(steps)), step{v, r.Uint64()})
	}
	return steps
}
