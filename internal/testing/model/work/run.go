package work

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
	"github.com/raftfleet/raftfleet/internal/testing/model/rig"
)

// faultTime is how long a fault may hold up calls and work.
const faultTime = 40 * time.Second

var (
	repeatedCall = driver.Allowance{
		Reason: "a call is repeated",
		Burst:  20, PerMille: 20,
	}
	repeatedPayment = driver.Allowance{
		Reason: "a payment runs again after a fault or a change of leader",
		Of:     driver.Cases, Burst: 10, PerMille: 200, Focused: 500,
	}
	refusedRestore = driver.Allowance{
		Reason: "a restore is refused, because the backup and the ended account have both just exchanged messages",
		Of:     driver.Cases, Burst: 10, PerMille: 200, Focused: 600,
	}
	refusedRewind = driver.Allowance{
		Reason: "a rewind is refused during a rename",
		Of:     driver.Cases, Burst: 6, PerMille: 100, Focused: 200,
	}
)

// New returns the model that runs its cases in a target. Unless only is empty, that is their one theme.
func New(t rig.Target, only Theme) driver.Model[*Case] {
	return driver.Model[*Case]{
		Name: "work", Focus: driver.Theme(only),
		Generate: func(seed uint64) *Case { return generate(seed, only) },
		Run:      func(c *Case, seed uint64) driver.Result { return run(t, c, seed) },
		Reduce:   func(s *driver.Shrinker, c *Case) { driver.Cut(s, &c.steps, nil) },
	}
}

// A runner takes a fleet through the steps of a case.
type runner struct {
	rig.Run
	*rand.Rand // of the step
	outside

	programs [zones]*program
	accounts []*account
	backup   *backup
	answered map[int]bool // the questions that the desk has ever answered
	jobs     int

	began     time.Time
	calmFrom  time.Time // when the last fault is over
	neglected bool
}

func run(t rig.Target, c *Case, seed uint64) driver.Result {
	r := &runner{outside: outside{down: c.down, receipts: make(map[int]int)}, answered: make(map[int]bool)}
	r.forgetStep()
	for zone := range r.programs {
		r.programs[zone] = r.newProgram(c.first)
	}
	for _, name := range accountNames {
		r.accounts = append(r.accounts, &account{name: name, exports: c.first.Exports})
	}
	config := rig.Config{
		Zones: zones, Names: append(slices.Clone(accountNames), deskName, trialName), TrueClocks: true,
		Types: func(zone int) []group.Type { return r.programs[zone].types },
	}
	return rig.Play(&r.Run, t, seed, config, r, c.steps)
}

func (r *runner) Begin() {
	r.began = r.Now()
	r.insist("adding the desk", func(ctx context.Context, n rig.Node) error {
		return n.AddConsensusGroup(ctx, deskName, zones, r.programs[n.Zone].types[1])
	})
	r.noteMoment()
}

func (r *runner) Step(s step) {
	r.Rand = rand.New(rand.NewPCG(s.seed, 0))
	r.note("%v", s)
	since := r.Elections()
	if s.faulty {
		r.disturb()
	}
	var failsAgain service
	switch a := r.accounts[s.account]; s.do {
	case repair:
		failsAgain = r.repair(a)
	case outage:
		r.down |= pick(r.Rand, services...)
	case neglect:
		r.neglect()
	case giveUp:
		r.giveUp(a)
	case deploy:
		r.deploy()
	case restart:
		r.Wait(10 * time.Second) // until the objects are unloaded
		r.Restart(r.Perm(zones)[:pick(r.Rand, 1, zones, zones)]...)
	case rewind:
		r.rewind(a)
	case backUp:
		r.backUp()
	case restore:
		r.restore(a)
	case loseFleet:
		r.loseFleet()
	default:
		r.submit(a, s.do)
	}
	r.settle(since, s.faulty)
	r.down |= failsAgain
}

// Finish repairs all services, so all work must get done. A deploy may stay unfinished.
func (r *runner) Finish() {
	r.note("all services work")
	r.down = 0
	r.settle(r.Elections(), false)
}

func (r *runner) chance(percent int) bool { return r.IntN(100) < percent }

func (r *runner) note(format string, args ...any) {
	since := r.Now().Sub(r.began).Seconds()
	r.Trace = append(r.Trace, fmt.Sprintf("%7.1f %.400s", since, fmt.Sprintf(format, args...)))
}

// insist repeats a job until it succeeds, as it must once the faults have passed.
func (r *runner) insist(what string, job func(context.Context, rig.Node) error) {
	for tries := 0; r.GoesOn(); tries++ {
		err := r.Try(job)
		if r.Calls++; err == nil {
			return
		}
		if r.note("  %s: %v", what, err); tries == 12 {
			r.Fail("a call fails for good", "%s: %v", what, err)
		}
		r.Allow(repeatedCall)
		r.Wait(time.Duration(tries) * time.Second)
	}
}

func (r *runner) disturb() {
	r.calmFrom = r.Now().Add(faultTime)
	if fillsDisks := r.Disturb(r.Uint64()); fillsDisks { // a full disk may cost history
		for _, a := range r.accounts {
			a.past = nil
		}
	}
}

func (r *runner) awaitCalm() {
	if left := r.calmFrom.Sub(r.Now()); left > 0 {
		r.Wait(left)
	}
}

// submit makes a command. During a rename, callers with both builds then ask for its result again.
func (r *runner) submit(a *account, do verb) {
	r.jobs++
	j, asFunction := job{Do: do, ID: r.jobs}, r.chance(30)
	if do == pay || do == cancel {
		j.Key = pick(r.Rand, "first", "first", "second")
	}
	if do == pay && r.chance(20) {
		r.receipts[j.ID] = pick(r.Rand, overStateLimit, overCommandLimit)
	}
	if do == cancel && len(a.timers) > 0 {
		j.Cancel = pick(r.Rand, a.timers...).ID
	}
	r.note("  %+v, with a receipt of %d bytes", j, r.receipts[j.ID])
	call := func(p *program) {
		r.insist(fmt.Sprint("job ", j.ID), func(ctx context.Context, n rig.Node) error {
			return r.checkAmount(p.submit(ctx, n.Node, a.name, j, asFunction))
		})
	}
	call(pick(r.Rand, r.programs[:]...))
	a.accept(j)
	if !r.renaming() {
		return
	}
	for _, p := range r.programs {
		call(p)
	}
	r.Lead(a.name, r.IntN(zones))
	for _, p := range r.programs {
		const tooLargeToRepeatFields = 1 << 20
		padding := pick(r.Rand, 0, 0, 0, tooLargeToRepeatFields)
		_ = r.Try(func(ctx context.Context, n rig.Node) error { // it may fail, but never be incomplete
			return r.checkAmount(p.bill(ctx, n.Node, a.name, padding))
		})
	}
	r.leadByOddZone(a)
}

func (r *runner) checkAmount(cents int, err error) error {
	if err == nil && cents != amount {
		r.Fail("a result has lost a field", "the amount is %d", cents)
	}
	return err
}

// repair returns the services that fail again after the step.
func (r *runner) repair(a *account) (failsAgain service) {
	if r.renaming() {
		r.leadByOddZone(a)
	}
	repaired := r.down & pick(r.Rand, allServices, pick(r.Rand, services...))
	r.note("  %v", repaired)
	if r.down &^= repaired; r.chance(80) {
		return repaired
	}
	return 0
}

// renaming reports whether some zones have renamed the field, but not all.
func (r *runner) renaming() bool {
	return slices.ContainsFunc(r.programs[:], func(p *program) bool { return p.Renames != r.programs[0].Renames })
}

// leadByOddZone mostly gives an account to the zone whose build differs from that of the two others.
func (r *runner) leadByOddZone(a *account) {
	if !r.chance(70) {
		return
	}
	if r.programs[0].build == r.programs[1].build {
		r.Lead(a.name, 2)
	} else {
		r.Lead(a.name, 0)
	}
}

// deploy goes through the zones in their order.
func (r *runner) deploy() {
	next := r.programs[0].build
	zone := slices.IndexFunc(r.programs[:], func(p *program) bool { return p.build != next })
	switch {
	case zone == 1 && r.chance(15):
		zone, next = 0, r.programs[1].build
	case zone < 0:
		adds := pick(r.Rand, build{Renames: true}, build{Exports: true}, build{true, true}, build{true, true})
		zone, next = 0, build{next.Renames || adds.Renames, next.Exports || adds.Exports}
	}
	changed := []int{zone}
	if r.chance(25) {
		changed = []int{0, 1, 2}[zone:]
	}
	r.install(next, changed...)
}

func (r *runner) install(b build, on ...int) {
	r.note("  %+v on %v", b, on)
	for _, zone := range on {
		r.programs[zone] = r.newProgram(b)
		r.Restart(zone)
	}
}
