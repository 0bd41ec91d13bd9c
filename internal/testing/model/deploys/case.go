// Package deploys is the part of the model that changes the program. A case has a sequence of builds that add, drop, rename and migrate a table, its
// fields, its index, two streams and a consumer. Its steps deploy these builds on some or all nodes, roll them back, and use two objects in between.
//
//	case.go     the case of a seed
//	app.go      a build as a program
//	spec.go     what an object must still have, and what builds may have removed
//	run.go      takes a fleet through a case
//	faults.go   faults, and the calls that meet them
//	finish.go   the end of each case: a good build must find and deliver everything
//
// Calls are made one at a time, and each answer names the build that has given it. So the specification needs no search. A refusal is always allowed while
// builds differ; an answer must always be right.
package deploys

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// Nodes is how many nodes a case addresses. Each stands for a zone; see package rig.
const Nodes = 3

// A stage is a form of the rows and items. Each keeps the declarations of those before it.
type stage int

const (
	first       stage = iota
	addsNote          // a new field
	renames           // Price becomes Cents
	dropsCoupon       // a field is declared as dropped
	migrates          // Cents becomes text
)

// reads reports whether a stage can read what another one has written.
func (s stage) reads(written stage) bool { return written/2 <= s/2 }

// presence says what a build does about a table, stream, index or consumer.
type presence int

const (
	absent presence = iota
	declared
	dropped
)

func (p presence) String() string { return [...]string{"absent", "declared", "dropped"}[p] }

// A keying is a key function of the table. All have the same shape.
type keying int

const (
	plain keying = iota
	swapped
	lowered
)

func (k keying) of(r row) key {
	switch k {
	case swapped:
		return key{r.B, r.A}
	case lowered:
		return key{strings.ToLower(r.A), strings.ToLower(r.B)}
	}
	return key{r.A, r.B}
}

// A build is one version of the program.
type build struct {
	Stage    stage
	Table    presence
	Key      keying
	Index    presence
	Version  int // of the index
	Modulus  int // the index has the price modulo this
	Streams  [2]stream
	MaxBytes int64

	indexInDoubt bool // another build has the same Version with another Modulus
}

type stream struct {
	Is, Consumer presence
	KeepLast     int
	KeepFor      time.Duration
}

var streamNames = [2]string{"s0", "s1"}

type verb string

const (
	deploy  verb = "deploy" // Build on Nodes
	lead    verb = "lead"   // Nodes[0] leads the object
	wait    verb = "wait"
	fault   verb = "fault"
	outage  verb = "outage"  // the consumer fails from now on, or works again
	unblock verb = "unblock" // an operator skips the items that the consumer cannot take
	copyOf  verb = "copy"    // the object is restored under another name

	// Calls.
	put     verb = "put"
	remove  verb = "delete"
	get     verb = "get"
	byIndex verb = "index"
	fill    verb = "fill" // more rows than are checked at once
	rekey   verb = "rekey"
	add     verb = "append"
	read    verb = "read"
	send    verb = "send" // a message, whose text may be too long for an index
	end     verb = "end"
	flood   verb = "flood" // more items than consumers may lack at the end, and the end
)

type step struct {
	Do     verb
	Object int // counts the objects that exist by then
	Build  int
	Nodes  []int
	For    time.Duration
	Row    row
	Stream int
	Count  int
	Query  bool
	Seed   uint64 // of a fault
}

func (s step) String() string {
	switch s.Do {
	case deploy:
		return fmt.Sprintf("deploy build %d on %v", s.Build, s.Nodes)
	case wait:
		return fmt.Sprint("wait ", s.For)
	case outage, unblock, fault:
		return string(s.Do)
	case lead:
		return fmt.Sprintf("node %d leads object %d", s.Nodes[0], s.Object)
	case add, read, flood:
		return fmt.Sprintf("%s in object %d: %s, %d of %v", s.Do, s.Object, streamNames[s.Stream], s.Count, s.Row)
	}
	return fmt.Sprintf("%s in object %d: %v", s.Do, s.Object, s.Row)
}

// A Case is what a seed gives.
type Case struct {
	builds []build
	steps  []step
}

func (c *Case) String() string {
	var lines []string
	for i, b := range c.builds {
		lines = append(lines, fmt.Sprintf("build %d: %+v", i, b))
	}
	for _, s := range c.steps {
		lines = append(lines, s.String())
	}
	return strings.Join(lines, "\n")
}

// A Theme is what the builds of a case mostly change.
type Theme string

// The themes.
const (
	Fields    Theme = "fields"
	Keys      Theme = "keys"
	Retention Theme = "retention"
	Consumers Theme = "consumers"
	Drops     Theme = "drops"
	Limits    Theme = "limits"
)

var themes = []Theme{Fields, Keys, Retention, Consumers, Drops, Limits}

type generator struct {
	*rand.Rand
	Case
	themes []Theme
	serial int
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func (g *generator) chance(percent int) bool { return g.IntN(100) < percent }

// generate returns the case of a seed. Unless only is empty, its builds change nothing else.
func generate(seed uint64, only Theme) *Case {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0x6465706c6f7973)), themes: []Theme{only}}
	if only == "" {
		main := themes[seed%uint64(len(themes))]
		g.themes = []Theme{main, main, pick(g.Rand, themes...)}
	}
	b := build{Table: declared, Index: pick(g.Rand, absent, declared, declared), Version: 1, Modulus: 2}
	b.Stage = pick(g.Rand, first, first, first, addsNote, renames)
	b.Streams[0] = stream{Is: declared, Consumer: pick(g.Rand, absent, declared, declared), KeepLast: pick(g.Rand, 0, 0, 12)}
	b.Streams[1].Is = pick(g.Rand, absent, declared)
	g.builds = []build{b}
	g.use(6)
	for current := 0; len(g.builds) < 5; {
		next := g.builds[current]
		for range 1 + g.IntN(2) {
			g.change(&next)
		}
		g.builds = append(g.builds, next)
		current = g.rollOut(current, len(g.builds)-1)
	}
	for i, b := range g.builds {
		g.builds[i].indexInDoubt = slices.ContainsFunc(g.builds, func(other build) bool { return other.Version == b.Version && other.Modulus != b.Modulus })
	}
	g.addFaults(seed)
	return &g.Case
}

func (g *generator) change(b *build) {
	s := &b.Streams[g.IntN(2)]
	if s.Is != declared && g.chance(70) {
		s = &b.Streams[0]
	}
	switch pick(g.Rand, g.themes...) {
	case Fields:
		b.Stage = min(b.Stage+pick[stage](g.Rand, 1, 1, 1, 2), migrates)
	case Keys:
		switch g.IntN(5) {
		case 0, 1:
			b.Key = pick(g.Rand, plain, swapped, lowered, lowered)
		case 2:
			b.Modulus++
		case 3:
			b.Modulus, b.Version = b.Modulus+1, len(g.builds)+1
		default:
			b.Index = pick(g.Rand, absent, declared, dropped)
		}
	case Retention:
		s.KeepLast, s.KeepFor = pick(g.Rand, 0, 1, 2, 5, 12), pick(g.Rand, 0, 0, 5*time.Second, 40*time.Second)
	case Consumers:
		from, to := &b.Streams[0], &b.Streams[1]
		if to.Consumer == declared {
			from, to = to, from
		}
		to.Is, to.Consumer, from.Consumer = declared, declared, pick(g.Rand, absent, dropped)
		if g.chance(40) {
			from.Is = dropped
		}
	case Drops:
		target := pick(g.Rand, &b.Table, &s.Is)
		*target = [...]presence{absent: pick(g.Rand, declared, dropped, dropped), declared: pick(g.Rand, absent, absent, dropped), dropped: declared}[*target]
	case Limits:
		b.MaxBytes = pick[int64](g.Rand, 0, 500, 1500)
	}
}

// rollOut tries a build on one node after another, and may go back at any point. It returns the build that all nodes have afterwards.
func (g *generator) rollOut(current, next int) int {
	order, reach := g.Perm(Nodes), pick(g.Rand, 1, 1, 2, 3, 3, 3)
	for i, node := range order[:reach] {
		g.steps = append(g.steps, step{Do: deploy, Build: next, Nodes: []int{node}})
		if g.chance(75) {
			g.steps = append(g.steps, step{Do: lead, Nodes: []int{pick(g.Rand, node, order[g.IntN(i+1)])}})
		}
		g.use(5)
	}
	if reach == Nodes && g.chance(65) {
		return next
	}
	back := pick(g.Rand, current, current, current, g.IntN(next))
	g.steps = append(g.steps, step{Do: deploy, Build: back, Nodes: order})
	g.use(5)
	return back
}

// use adds about so many steps that are no deploys.
func (g *generator) use(n int) {
	for range n/2 + g.IntN(n+1) {
		g.serial += 200_000 // so that the items of a step have prices of their own, also those of a flood
		s := step{Object: pick(g.Rand, 0, 0, 0, 0, 1, 2), Stream: g.IntN(2), Count: pick(g.Rand, 1, 2, 6), Query: g.chance(50)}
		s.Row = row{A: pick(g.Rand, "a", "b"), B: pick(g.Rand, "a", "b", "B"), Price: g.serial + g.IntN(6), Coupon: g.serial + 7, Note: g.serial + 8}
		s.Do = pick(g.Rand, put, put, put, put, get, get, remove, byIndex, byIndex, add, add, add, add, add, read, wait, outage, outage, send)
		switch n := g.IntN(200); {
		case n < 5:
			s.Do = end
		case n < 11:
			s.Do = copyOf
		case n < 14:
			s.Do = unblock
		case n < 17 && g.themes[0] == Keys:
			s.Do, s.Count = fill, 1200
		case n < 18 && g.themes[0] == Limits:
			s.Do, s.Count = flood, 10_001
		case n < 50 && g.themes[0] == Limits:
			s.Do = send
		}
		switch s.Do {
		case wait:
			s.For = pick(g.Rand, 2*time.Second, 10*time.Second)
		case add:
			s.Row.A = pick(g.Rand, "", "", "", "", "", "", "", "", skippedByCode, skippedByOperator)
		case flood:
			s.Row.A = ""
		case send:
			s.Count = pick(g.Rand, 10, 400, 1050) // a few of 400 bytes fill a small inbox
		}
		g.steps = append(g.steps, s)
	}
}
