package sim

import (
	"io"
	"math/rand/v2"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/model/rig"
)

// Plan is everything that defines a run. A seed gives a plan, and a plan always gives the
// same run.
type Plan struct {
	// Drawn has kinds of faults that have shaped the plan, and that it may have left out then. To draw it again, allow these too.
	Drawn Faults

	Level  Level
	Seed   uint64
	Faults Faults
	hot    Faults // those of them that happen much more often
	// Duration is how long the faults last, in simulated time. Then they end, and
	// everything must recover.
	Duration time.Duration
	// Steps ends the faults earlier, after so many events; 0 means no limit.
	Steps int64
	// Broken breaks an assumption of the code, which the checks must detect.
	Broken Broken
	// Log, if not nil, gets a line for every event.
	Log io.Writer
	// Size is how much there is of everything.
	Size Size
	// Space marks a run of disk space, see SpacePlan.
	Space bool
	// Platform marks a run on a platform, see PlatformPlan.
	Platform bool
	// Runbooks marks a run of the runbooks, see RunbookPlan.
	Runbooks bool

	members, loops int
	config         group.Config
	queued         int64         // bytes that may wait for a log
	lag, applyLag  time.Duration // about how long an event loop, and an apply worker, wait for their turn
	memory         int64         // engine.HostConfig.MemberMemory
	think          time.Duration // between two calls of a client
	body           int           // most bytes of a command, except for a few
	latency, sync  time.Duration // of a message and of a disk, about
	pace           time.Duration // between two faults of one kind, about
	tune           func(*consensus.Config)
	upgrade        bool          // nodes get a program with newer rules when they restart
	olderRulesFor  time.Duration // nodes that start before this time know only the rules of release 5
	formerRules    uint8         // if not 0, the rules of the nodes that olderRulesFor and release5 choose

	switchesLeases bool // an operator changes the leases and timeouts of groups

	// Of fleets alone.
	copyRate                int64 // rowstore.Options.CopyRate
	zones, founders         int
	holders                 int           // of the catalog; 0 leaves it to the seed, see fewHolders
	bursts                  bool          // a model makes many transactions at once
	release4, release5      int           // how many of the nodes know only the rules of that release; NewPlan draws neither
	rollsOut                bool          // they are upgraded during a run with a bank, see upgradeNext; no seed draws it
	round                   time.Duration // between two rounds of gossip
	purgeAfter, settle      time.Duration
	callTimeout, lateJoiner time.Duration
	rarely                  time.Duration // added to the pauses of callRarely; NewPlan does not draw it
	leisure                 time.Duration // likewise for the visitors of rooms and the tellers of the bank
	rooms                   bool          // there are groups that are created on first use
	bank                    bool          // there are transactions and messages
	functions               bool          // some of these transactions are functions
	rowsOnDisk              bool          // tables go to the disk after a few rows
	countsTrips             bool          // calls have limits in round trips, which assume the normal cache of routes
	indexStep, indexQueue   int           // the fields of program.IndexLimits
	trueClocks              bool          // nodes start with the true time
	caseErases              bool          // the case of a model asks for erases, and checks them itself
	slowDisks               bool          // see fleetRun.slowDisks; no seed draws it
	tcp                     bool          // connections hang and close as real ones do, see breakLink; no seed draws it
	follows                 bool          // leaders follow their callers, and each group is called from one zone
	oneMove                 bool          // an operator allows one move at a time from the beginning
	operates                bool          // it ends with fleetRun.operate, whatever its seed
	rivals                  bool          // two operators recover each lost catalog, not only some
	recovers                bool          // the catalog loses the majority of its voters, and is recovered: every eighth seed
}

// Size says how many nodes, groups and clients a run has.
type Size struct{ Nodes, Groups, Clients int }

// Limit makes the run no larger than most. A zero field there is no limit.
func (p *Plan) Limit(most Size) {
	lower := func(v *int, most int) {
		if most > 0 {
			*v = min(*v, most)
		}
	}
	lower(&p.Size.Nodes, most.Nodes)
	lower(&p.Size.Groups, most.Groups)
	lower(&p.Size.Clients, most.Clients)
	p.founders = min(p.founders, p.Size.Nodes)
	p.zones = min(p.zones, p.Size.Nodes)
	p.release5 = min(p.release5, p.Size.Nodes)
}

// Broken is an assumption of the code that does not hold: the checks must detect it.
type Broken uint8

const (
	// Sound is the world that the code is made for.
	Sound Broken = iota
	// NoSync: disks report a sync that they did not do.
	NoSync
	// WildClocks: clocks drift by more than leases allow. Only for groups.
	WildClocks
)

// NewPlan draws the plan of a seed, with no other kinds of faults than those allowed,
// and those that it takes to show what is broken.
func NewPlan(level Level, seed uint64, allowed Faults, broken Broken) Plan {
	r := rand.New(rand.NewPCG(seed, 0x9e3779b97f4a7c15+uint64(level)))
	p := Plan{Level: level, Seed: seed, Broken: broken}
	// Most runs combine a few kinds, so that each has room to do its work. The draws are
	// always the same, so that leaving out a kind changes nothing else of the plan.
	density, of := 1+r.IntN(7), 8
	if level == Fleets {
		density, of = 1+r.IntN(6), 9
		if p.recovers = seed%8 == 7 && broken == Sound; p.recovers {
			allowed &= Drop | Delay | Reorder | Duplicate | Crash | Transfer | Compact | Sleep | Stop | Deploy | Erase
		}
	}
	later := rand.New(rand.NewPCG(seed, 0x589965cc75374cc3)) // for the kinds after Copy, so that a new one changes nothing else
	for i := range faultNames {
		from := r
		if 1<<i > Copy {
			from = later
		}
		if from.IntN(of) < density {
			p.Faults |= 1 << i
		}
	}
	if level == Fleets && seed%4 != 3 {
		p.Faults |= Sleep // so that most fleets unload groups
	}
	if level == Fleets && mostlyDamage(seed) {
		p.Faults = p.Faults&^(Wipe|Flip|Full|Recreate|Archive|Drain|Forget|Balance) | SetBack | Rot | Compact | Backup
	}
	if p.Faults &^= Deploy; seed%5 == 1 { // no more, since it replaces the machines that many checks need
		p.Faults |= Deploy
	}
	if seed < 1000 { // erases keep logs short, and planted bugs are found by the first seeds
		p.Faults &^= Erase
	}
	p.Faults &= allowed & level.Faults()
	// On full disks, backups would apply entries that are not committed, and a history has no room for those.
	if p.Faults&Full != 0 {
		p.Faults &^= Backup
	}
	switch {
	case broken == WildClocks:
		p.Faults |= Lease | Drift
	case broken == NoSync && level == Fleets:
		p.Faults |= Power
	}
	p.loops = 1 + r.IntN(2)
	p.latency = pick(r, 100*time.Microsecond, 500*time.Microsecond, 5*time.Millisecond)
	p.sync = pick(r, 50*time.Microsecond, time.Millisecond, 10*time.Millisecond)
	p.body = drawBody(seed, p.Faults)
	c := &p.config
	c.SleepAfter = -1
	sleep := pick(r, 500*time.Millisecond, time.Second, 2*time.Second)
	if p.Faults&Sleep != 0 {
		c.SleepAfter = sleep
	}
	c.UnloadAfter, p.memory = drawUnload(seed)
	factor, least := 1+r.IntN(3), pick[int64](r, 300, 1000, 4000)
	if p.Faults&Compact != 0 {
		c.SnapshotFactor, c.SnapshotLeast = factor, least
	}
	if level == Fleets {
		p.drawFleet(r)
	} else {
		p.drawGroups(r, allowed)
	}
	if (seed%7 == 2 || seed%7 == 5) && allowed&Sleep != 0 && broken == Sound {
		p.mostlyQuiet()
	}
	if hasRecords(seed) && allowed&Sleep != 0 && broken == Sound {
		p.mostlyRecords(allowed)
	}
	p.switchesLeases = seed > 1000 && seed%29 == 10 && p.Faults&Lease != 0 && broken == Sound // the first seeds stay as they are
	return p
}

// mostlyDamage reports whether the fleet of a seed is one whose files are often damaged or set back. While groups come, go and move, few
// disks can be spared, so such a run has less of that.
func mostlyDamage(seed uint64) bool { return seed%8 == 4 }

// From firstLargeSeed on, fleets have 11 to 15 nodes, so that not all of them exchange heartbeats.
const firstLargeSeed = 1_000_000_000_000

func (p *Plan) fewHolders() bool { return p.Seed >= rig.FirstSubscribing }

func (p *Plan) drawFleet(r *rand.Rand) {
	p.Size = Size{Nodes: 3 + r.IntN(5), Groups: pick(r, 2, 4, 8, 12), Clients: 2 + r.IntN(6)}
	p.zones = 1 + r.IntN(min(3, p.Size.Nodes))
	p.founders = pick(r, 0, 0, p.Size.Nodes/2+1, p.Size.Nodes)
	p.Duration = time.Duration(20+r.IntN(60)) * time.Second
	p.think = pick(r, 5*time.Millisecond, 20*time.Millisecond, 100*time.Millisecond)
	p.pace = pick(r, 2*time.Second, 6*time.Second, 15*time.Second)
	p.round = pick(r, 200*time.Millisecond, 500*time.Millisecond, time.Second)
	p.purgeAfter = pick(r, 5*time.Second, 15*time.Second, 40*time.Second)
	p.settle = pick(r, 200*time.Millisecond, time.Second, 2*time.Second)
	p.callTimeout = pick(r, 3*time.Second, 10*time.Second)
	p.lateJoiner = pick(r, 0, 0, 3*time.Second, 10*time.Second)
	p.rooms, p.bank = p.Seed%3 == 2, p.Seed%6 == 3 && p.Seed > 24 && !p.recovers
	if mostlyDamage(p.Seed) {
		p.pace, p.rooms = min(p.pace, 3*time.Second), false
		p.bank = p.Seed%48 == 28
	}
	p.follows = followsCallers(p.Seed)
	p.functions = p.bank && p.Seed%12 == 9
	p.rowsOnDisk, p.copyRate = p.bank && p.Seed%5 != 0, 5000 // so that faults meet copies
	if p.recovers {
		p.Size.Nodes, p.zones, p.rooms, p.Duration = 4+int(p.Seed%3), 1, false, 90*time.Second
		p.founders = min(p.founders, p.Size.Nodes)
	}
	if p.fewHolders() {
		p.Size.Nodes += 2
	} else if p.Seed >= firstLargeSeed {
		p.Size.Nodes += 8
	}
	c := &p.config
	c.HeartbeatInterval = pick(r, 100*time.Millisecond, 200*time.Millisecond)
	c.ElectionTimeout = c.HeartbeatInterval * pick[time.Duration](r, 5, 5, 8)
	if p.Faults&Sleep != 0 {
		c.SleepAfter = max(c.SleepAfter, time.Second)
	}
	if p.Faults&Expire != 0 {
		c.SessionTTL = time.Minute
	}
	if p.Faults&Lease != 0 {
		c.LeaseDrift = c.ElectionTimeout / 5
	}
}

func (p *Plan) drawGroups(r *rand.Rand, allowed Faults) {
	p.Steps = 40_000 // leaves time for many seeds
	p.Size = Size{Nodes: pick(r, 1, 2, 3, 3, 3, 3, 4, 5, 5, 6, 7), Groups: pick(r, 1, 1, 1, 2, 3), Clients: 1 + r.IntN(6)}
	p.members = pick(r, 1, 3, 3, 3, 3, 3, 5, 5, 7)
	p.Duration = time.Duration(5+r.IntN(25)) * time.Second
	p.think = pick(r, time.Millisecond, 10*time.Millisecond, 30*time.Millisecond, 100*time.Millisecond)
	p.pace = pick(r, 200*time.Millisecond, 500*time.Millisecond, time.Second, 2*time.Second)
	p.queued = pick[int64](r, 64<<20, 64<<20, 16<<10, 2<<10)
	p.lag = pick(r, 10*time.Microsecond, 10*time.Microsecond, time.Millisecond, 10*time.Millisecond)
	p.applyLag = pick(r, 10*time.Microsecond, 10*time.Microsecond, 5*time.Millisecond, 40*time.Millisecond)
	c := &p.config
	c.HeartbeatInterval = pick(r, 50*time.Millisecond, 50*time.Millisecond, 100*time.Millisecond)
	c.ElectionTimeout = c.HeartbeatInterval * pick[time.Duration](r, 3, 3, 5, 8)
	c.SessionTTL = time.Minute
	if p.Faults&Lease != 0 {
		// What the ticks take from a lease leaves little of a short timeout.
		c.ElectionTimeout = 600*time.Millisecond + 2*c.ElectionTimeout
		c.LeaseDrift = c.ElectionTimeout / 5
	}
	p.tune = drawBounds(r)
	for range r.IntN(3) {
		p.hot |= pick(r, Partition, Partition, OneWay, Delay, Pause, Crash, Power, Change, Transfer, Lease, Stall)
	}
	if p.Faults&(Lease|Drift) == Lease && r.IntN(2) == 0 {
		c.LeaseDrift = time.Millisecond // nothing to spare
	}
	if p.Broken == WildClocks {
		p.Size.Nodes, p.Size.Groups, p.members = max(p.Size.Nodes, 3), 1, 3
	} else if r.IntN(5) == 0 && allowed&Lease != 0 {
		p.onlyLeases(r)
	} else if p.Faults&Sleep != 0 && p.Seed%3 == 0 {
		p.mostlySleep()
	}
}

// mostlySleep makes a run whose groups sleep every few seconds and are unloaded at once. With many other faults they would hardly sleep.
func (p *Plan) mostlySleep() {
	p.Drawn = p.Faults
	p.Faults &= Sleep | Delay | Reorder | Duplicate | Partition | OneWay | Crash | Power | Transfer | Compact | Deploy
	p.hot, p.pace = Sleep, 2*time.Second
	p.config.SleepAfter, p.config.UnloadAfter = 300*time.Millisecond, time.Millisecond
}

// onlyLeases makes a run with one group of three, whose leader's lease is attacked every
// few seconds, and with few other faults.
func (p *Plan) onlyLeases(r *rand.Rand) {
	p.Faults = p.Faults&(Duplicate|Reorder|Drift|Burst|Compact) | Lease
	p.hot = 0
	p.Size, p.members = Size{Nodes: 3 + r.IntN(2), Groups: 1, Clients: 3}, 3
	p.think, p.pace, p.Duration = 30*time.Millisecond, 4*time.Second, 30*time.Second
	p.latency, p.sync = min(p.latency, 500*time.Microsecond), min(p.sync, time.Millisecond)
	c := &p.config
	c.HeartbeatInterval, c.ElectionTimeout, c.SleepAfter = 50*time.Millisecond, 600*time.Millisecond, -1
	c.LeaseDrift = time.Millisecond
	if p.Faults&Drift != 0 {
		c.LeaseDrift = c.ElectionTimeout / 5
	}
}

// drawBounds makes some of the windows and queues of cores small, so that they are full
// in no time and logs are sent piece by piece.
func drawBounds(r *rand.Rand) func(*consensus.Config) {
	const many = 1 << 30
	messages, inflight := pick(r, many, many, 8, 2, 1), pick[uint64](r, many, many, 2000, 1)
	message, apply := pick[uint64](r, 1<<20, 1<<20, 2000, 1), pick[uint64](r, many, 2000, 1)
	uncommitted, cache := pick[uint64](r, many, many, many, 8000, 1000), pick[uint64](r, many, 1000, 1)
	return func(c *consensus.Config) {
		c.MaxInflightMessages, c.MaxInflightBytes = messages, inflight
		c.MaxAppendBytes, c.MaxApplyBytes = message, apply
		c.MaxUncommittedBytes, c.CacheBytes = uncommitted, min(c.CacheBytes, cache)
	}
}

// drawUnload says after which time members that sleep are unloaded: in most runs soon, so that it happens often. In some runs memory is
// so short that it happens earlier. memory is how many bytes they may use, 0 for any.
func drawUnload(seed uint64) (after time.Duration, memory int64) {
	r := rand.New(rand.NewPCG(seed, 0x8ebc6af09c88c6e3))
	if after = pick(r, -1, 20*time.Second, time.Millisecond, 200*time.Millisecond, time.Second); after == 20*time.Second {
		memory = pick[int64](r, 1, 1, 12<<10) // none, or about two
	}
	return after, memory
}

// drawBody says how large commands are. Where disks are full or lose what they did not
// sync, commands are large in some runs. Otherwise a log hardly grows, and has little to
// lose.
func drawBody(seed uint64, f Faults) int {
	r := rand.New(rand.NewPCG(seed, 0xa0761d6478bd642f))
	if f&(Full|Power) == 0 {
		return 48
	}
	return pick(r, 48, 48, 48, 48, 700, 2500)
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// indexEvery is wal.Options.IndexEvery. No run has as many members as a log needs to save its index by default.
func (p *Plan) indexEvery() int {
	if p.Seed%4 == 3 || (p.Seed > 1000 && p.Seed%11 < 3) { // the second case includes fleets that unload their groups
		return 50
	}
	return 0
}
