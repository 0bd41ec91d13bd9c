// Package work checks one rule: work that an object has accepted is done, or is visibly waiting, or was given up by
// someone who chose to. The rule must hold across deploys, rewinds, ends and restores.
//
// The accounts of a case start payments, timers and questions, and append items for a consumer. The services that this
// work needs are down most of the time, so it is still pending when something happens to its object. After each step,
// the model waits until all work is done that can be done, and looks for the rest where an operator would.
//
//	case.go     generated cases
//	app.go      the application and its builds
//	spec.go     what each account must have done, and what must still wait
//	run.go      calls, deploys and faults
//	operate.go  what operators do
//	check.go    the rule
package work

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
)

const zones = 3

var accountNames = []string{"a", "b"}

// A Theme makes some steps frequent. A case has one or two.
type Theme string

// The themes.
const (
	Timers   Theme = "timers"
	Results  Theme = "results"
	Rewinds  Theme = "rewinds"
	Restores Theme = "restores"
	Deploys  Theme = "deploys"
)

type verb string

// The first verbs are commands of an account. Each of them also appends an item to its stream.
const (
	pay    verb = "pay"    // starts an effect that ends with Finish
	renew  verb = "renew"  // sets a timer
	ask    verb = "ask"    // asks the desk
	cancel verb = "cancel" // cancels a timer and a payment
	end    verb = "end"

	repair    verb = "repair" // a service works during this step, and perhaps from now on
	outage    verb = "outage"
	neglect   verb = "neglect" // nobody looks at the fleet until its timers have failed
	giveUp    verb = "give up" // an operator cancels the payments or the questions of an account
	deploy    verb = "deploy"  // to one more zone, unless it rolls back a canary
	restart   verb = "restart"
	rewind    verb = "rewind"
	backUp    verb = "back up"
	restore   verb = "restore" // one account, after ending it
	loseFleet verb = "lose the fleet"
)

var (
	anyTheme = []verb{pay, renew, ask, cancel, end, repair, outage, giveUp, deploy, restart, rewind, backUp, restore}
	ofTheme  = map[Theme][]verb{
		Timers:   {renew, renew, renew, neglect, restart, rewind, repair},
		Results:  {pay, pay, pay, repair},
		Rewinds:  {pay, pay, ask, end, rewind, rewind, rewind, repair},
		Restores: {pay, pay, ask, ask, ask, backUp, restore, restore, restore, loseFleet, end, end, repair},
		Deploys:  {pay, renew, renew, ask, deploy, deploy, repair},
	}
)

// A step draws its details from its seed when it runs, so it still makes sense if the shrinker removes others.
type step struct {
	do      verb
	account int
	faulty  bool // a fault begins just before it
	seed    uint64
}

func (s step) String() string {
	if s.faulty {
		return fmt.Sprintf("%s %s, after a fault", s.do, accountNames[s.account])
	}
	return fmt.Sprintf("%s %s", s.do, accountNames[s.account])
}

// A Case is a history of two accounts.
type Case struct {
	first build
	down  service // at the beginning
	steps []step
}

func (c *Case) String() string {
	lines := []string{fmt.Sprintf("the build is %+v, and these are down: %v", c.first, c.down)}
	for _, s := range c.steps {
		lines = append(lines, s.String())
	}
	return strings.Join(lines, "\n")
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func generate(seed uint64, only Theme) *Case {
	r := rand.New(rand.NewPCG(seed, 0x776f726b))
	themes := []Theme{only, only}
	if only == "" {
		all := slices.Sorted(maps.Keys(ofTheme))
		themes = []Theme{pick(r, all...), pick(r, all...)}
	}
	if ofTheme[themes[0]] == nil {
		panic(fmt.Sprintf("work: no theme is named %q", only))
	}
	c, chanceOfOutage := new(Case), 80
	if slices.Contains(themes, Deploys) {
		chanceOfOutage = 40
	} else {
		c.first.Exports = r.IntN(2) == 0
	}
	for _, s := range services {
		if r.IntN(100) < chanceOfOutage {
			c.down |= s
		}
	}
	faults := pick(r, 0, 0, 25)
	for range 12 + r.IntN(14) {
		verbs := pick(r, anyTheme, ofTheme[themes[0]], ofTheme[themes[1]], ofTheme[pick(r, themes...)])
		c.steps = append(c.steps, step{pick(r, verbs...), pick(r, 0, 0, 0, 1), r.IntN(100) < faults, r.Uint64()})
	}
	return c
}
