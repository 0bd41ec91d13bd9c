// Package points checks the promise of continuous backups: a point has everything that was acknowledged before its
// start, nothing that was sent after its end, and no half of a transaction or message.
//
// The nodes of a simulated fleet run the real writer, while callers change objects and an operator disturbs both. Then
// the model destroys the fleet, and restores some of its points in new ones.
//
//	case.go     generated cases
//	app.go      the application and its builds
//	bucket.go   the store, and how it fails
//	spec.go     the versions that each object has had
//	run.go      the callers
//	operate.go  what operators do
//	restore.go  restores, and their checks
package points

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

const zones = 3

// A Theme makes some steps frequent. A case has one or two.
type Theme string

// The themes.
const (
	Calls      Theme = "calls"
	Uploads    Theme = "uploads"
	Restarts   Theme = "restarts"
	Moves      Theme = "moves"
	Rewinds    Theme = "rewinds"
	Recoveries Theme = "recoveries"
	Manual     Theme = "manual"
	Tables     Theme = "tables"
)

type verb string

const (
	call           verb = "call"
	rest           verb = "rest" // nobody calls, so the objects are unloaded
	outage         verb = "let the bucket fail"
	emptyBucket    verb = "empty the bucket"
	restart        verb = "restart"
	deploy         verb = "deploy" // or roll back
	move           verb = "move"
	drain          verb = "drain"
	rewind         verb = "rewind"
	recoverObject  verb = "recover an object"
	recoverCatalog verb = "recover the catalog"
	backUp         verb = "back up"
)

var (
	anyTheme = []verb{call, rest, outage, emptyBucket, restart, deploy, move, drain, rewind, recoverObject, backUp}
	ofTheme  = map[Theme][]verb{
		Calls:      {call, call, rest},
		Uploads:    {outage, outage, emptyBucket},
		Restarts:   {restart, restart, deploy},
		Moves:      {move, drain},
		Rewinds:    {rewind},
		Recoveries: {recoverObject, recoverObject, recoverCatalog},
		Manual:     {backUp},
		Tables:     {call, deploy, restart},
	}
)

// A step draws its details from its seed when it runs, so it still makes sense if the shrinker removes others.
type step struct {
	do     verb
	faulty bool // a fault begins just before it
	seed   uint64
}

func (s step) String() string {
	if s.faulty {
		return string(s.do) + ", after a fault"
	}
	return string(s.do)
}

type settings struct {
	Interval  time.Duration // of the increments
	Pace      time.Duration // the longest pause of a caller
	RoundTrip time.Duration // if it is long, many calls cross a cut. 0 leaves it to the seed
	Failures  int           // how many of 100 uploads fail
	Large     bool          // one account has enough rows for patches
}

// A Case is the history of one fleet, and the restores that follow it.
type Case struct {
	settings
	steps    []step
	restores []uint64 // their seeds
}

func (c *Case) String() string {
	lines := []string{fmt.Sprintf("%+v", c.settings)}
	for _, s := range c.steps {
		lines = append(lines, s.String())
	}
	return strings.Join(append(lines, fmt.Sprintf("restore %d points", len(c.restores))), "\n")
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func generate(seed uint64, only Theme) *Case {
	r := rand.New(rand.NewPCG(seed, 0x706f696e7473))
	themes := []Theme{only, only}
	if only == "" {
		all := slices.Sorted(maps.Keys(ofTheme))
		themes = []Theme{pick(r, all...), pick(r, all...)}
	}
	if ofTheme[themes[0]] == nil {
		panic(fmt.Sprintf("points: no theme is named %q", only))
	}
	c := &Case{settings: settings{
		Interval: pick[time.Duration](r, 200, 1000, 1000, 3000) * time.Millisecond,
		Pace:     pick(r, 200*time.Millisecond, time.Second, 3*time.Second),
		Failures: pick(r, 0, 5, 30), Large: slices.Contains(themes, Tables),
	}}
	c.RoundTrip = pick[time.Duration](r, 0, 30, 70) * time.Millisecond
	if c.Large { // the simulator checks all rows of each snapshot
		c.Pace = max(c.Pace, time.Second)
	}
	faults := pick(r, 0, 30, 60)
	for range 3 + r.IntN(5) {
		verbs := pick(r, anyTheme, ofTheme[themes[0]], ofTheme[themes[1]])
		c.steps = append(c.steps, step{pick(r, verbs...), r.IntN(100) < faults, r.Uint64()})
	}
	for range 6 {
		c.restores = append(c.restores, r.Uint64())
	}
	return c
}
