package functions

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// themes has the kinds of rounds. The large ones are rare, because they take long.
var themes = []struct {
	name   string
	weight int
	fill   func(*generator)
}{
	{"mixed", 10, (*generator).mixed},
	{"duplicates", 3, (*generator).duplicates},
	{"bans", 2, (*generator).bans},
	{"relays", 2, (*generator).relays},
	{"posts", 2, (*generator).feed},
	{"ends", 1, (*generator).ends},
	{"moves", 4, (*generator).moves},
	{"signups", 2, (*generator).signUps},
	{"seats", 1, (*generator).seats},
	{"invitations", 1, (*generator).invitations},
	{"lookups", 1, (*generator).lookups},
	{"sums", 1, (*generator).sums},
}

// A generator fills one round.
type generator struct {
	*rand.Rand
	Layout
	*round
	objects, keys int // how many the callers compete for
	posts         int
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func generate(seed uint64, steady bool, only string) *Case {
	const rounds = 8
	r := rand.New(rand.NewPCG(seed, 0x66756e6373))
	c := &Case{Layout: Layout{Nodes: pick(r, 3, 4, 5, 5, 6, 7)}, shards: pick(r, 1, 2, 4)}
	c.Steady = steady
	c.RoundTrip = pick[time.Duration](r, 1, 4, 10) * time.Millisecond
	if steady {
		c.RoundTrip = pick[time.Duration](r, 1, 1, 1, 2, 4, 10, 30, 70) * time.Millisecond
	}
	var choices []int
	for i, t := range themes {
		if only == "" || slices.Contains(strings.Split(only, ","), t.name) {
			choices = append(choices, slices.Repeat([]int{i}, t.weight)...)
		}
	}
	faulty := !steady && r.IntN(2) == 0
	for number := 1; number <= rounds && choices != nil; number++ {
		t := themes[pick(r, choices...)]
		g := &generator{
			Rand: rand.New(rand.NewPCG(r.Uint64(), 0)), Layout: c.Layout, round: &round{number: number, theme: t.name},
		}
		g.objects, g.keys = 2+g.IntN(4), 2+g.IntN(3)
		if faulty && g.chance(50) {
			g.fault = g.Uint64()
		}
		t.fill(g)
		c.rounds = append(c.rounds, g.round)
	}
	return c
}

func get(o object) op                 { return op{verb: read, object: o} }
func find(k key) op                   { return op{verb: lookUp, key: k} }
func command(o object, c change) op   { return op{verb: write, object: o, change: c} }
func add(o object, n int) op          { return command(o, change{Add: n}) }
func end(o object) op                 { return command(o, change{End: true}) }
func insert(o object, keys ...key) op { return command(o, change{Insert: keys}) }
func remove(o object, k key) op       { return command(o, change{Delete: []key{k}, Strict: true}) }

func (o op) then(b branch) op      { o.ifYes = b; return o }
func (o op) otherwise(b branch) op { o.ifNo = b; return o }
func (o op) atOwnerOf(k key) op    { o.object, o.key = 0, k; return o }

func single(o op) call          { return call{kind: plain, ops: []op{o}} }
func listed(ops ...op) call     { return call{kind: transaction, ops: ops} }
func atomically(ops ...op) call { return call{kind: function, ops: ops} }

func (g *generator) chance(percent int) bool { return g.IntN(100) < percent }
func (g *generator) anyObject() object       { return object(1 + g.IntN(g.objects)) }
func (g *generator) anyKey() key             { return key(1 + g.IntN(g.keys)) }

// trips returns a time of up to so many round trips.
func (g *generator) trips(most int) time.Duration {
	return time.Duration(g.Int64N(int64(most) * int64(g.RoundTrip))).Round(time.Microsecond)
}

// threeObjects returns the first three objects in any order, since transactions lock objects by name.
func (g *generator) threeObjects() (a, b, c object) {
	p := g.Perm(3)
	return object(1 + p[0]), object(1 + p[1]), object(1 + p[2])
}

func (g *generator) prepare(o op) { g.setup = append(g.setup, single(o)) }

// createMost leaves some of the first objects for the callers to create.
func (g *generator) createMost(count int) {
	percent := pick(g.Rand, 50, 100)
	for o := range object(count) {
		if g.chance(percent) {
			g.prepare(add(o+1, 0))
		}
	}
}

// addCaller adds a caller that hesitates before some of its calls. Unless time is measured, its functions pause too.
func (g *generator) addCaller(calls ...call) {
	for i := range calls {
		c := &calls[i]
		if g.chance(60) {
			c.delay += g.trips(4)
		}
		if c.kind == function && !g.Steady && g.chance(50) {
			c.ops = slices.Clone(c.ops)
			c.ops[g.IntN(len(c.ops))].pause = g.trips(40)
		}
	}
	g.callers = append(g.callers, calls)
}

func (g *generator) addCallers(count, callsEach int, next func() call) {
	for range count {
		calls := make([]call, callsEach)
		for i := range calls {
			calls[i] = next()
		}
		g.addCaller(calls...)
	}
}

// duplicates has a function take a key or join its waiting list, while another frees the key unless somebody waits.
func (g *generator) duplicates() {
	owner, taker, list := g.threeObjects()
	g.createMost(3)
	g.prepare(insert(owner, 1))
	take := command(taker, change{Insert: []key{1}, Swallow: g.chance(50)}).then(commit)
	g.addCaller(atomically(take, pick(g.Rand, add(list, 1), add(list, 1), find(1), find(1).otherwise(giveUp))))
	g.addCaller(atomically(get(list).then(commit), pick(g.Rand, remove(owner, 1), end(owner))), single(get(list)))
}

// A flag is an object or a key that is absent until somebody raises it.
type flag struct{ test, raise, lower op }

// flags returns some flags of one kind, which use the objects from 2 on.
func (g *generator) flags() []flag {
	flags := make([]flag, pick(g.Rand, 2, 4, 12, 24))
	keys := g.chance(50)
	for i := range flags {
		o, k := object(2+i), key(1+i)
		flags[i] = flag{get(o), add(o, 1), end(o)}
		if keys {
			flags[i] = flag{find(k), insert(o, k), remove(o, k)}
		}
	}
	return flags
}

func unlessAny(flags []flag, last op) call {
	var ops []op
	for _, f := range flags {
		ops = append(ops, f.test.then(commit))
	}
	return atomically(append(ops, last)...)
}

// bans has a function post unless it finds a ban. During its commit, a moderator adds a ban and counts the posts.
func (g *generator) bans() {
	flags, room := g.flags(), pick[object](g.Rand, 1, 50)
	if g.chance(80) {
		g.prepare(add(room, 0))
	}
	g.addCaller(unlessAny(flags, add(room, 1)))
	ban := single(pick(g.Rand, flags[0], pick(g.Rand, flags...)).raise)
	ban.cued = true
	g.addCaller(ban, single(get(room)), single(get(room)))
}

// relays keeps at least one of two flags raised at all times, so no function may find that all flags are absent.
func (g *generator) relays() {
	flags := g.flags()
	if g.RoundTrip > 30*time.Millisecond {
		flags = flags[:min(len(flags), 8)] // so that a function fits into the time for which it may hold objects
	}
	first, last := flags[0], flags[len(flags)-1]
	g.prepare(last.raise)
	var relay []call
	for range 5 {
		relay = append(relay, single(first.raise), single(last.lower), single(last.raise), single(first.lower))
		relay[len(relay)-2].delay = g.trips(len(flags))
		relay[len(relay)-4].delay = g.trips(len(flags))
	}
	g.addCaller(relay...)
	g.addCallers(3, 3, func() call { return unlessAny(flags, pick(g.Rand, add(1, 1), get(1), get(1).otherwise(giveUp))) })
}

func (g *generator) post(o object) op {
	if g.posts == maxPosts {
		return add(o, 1)
	}
	g.posts++
	return command(o, change{Post: g.posts, Echo: g.chance(60)})
}

// feed has functions and commands store the time in busy objects, while a reader sees in which order they commit.
func (g *generator) feed() {
	a, b, _ := g.threeObjects()
	g.createMost(3)
	g.addCallers(2, 2, func() call {
		ops := []op{g.post(a), pick(g.Rand, g.post(a), g.post(b), get(b))}
		return pick(g.Rand, atomically(ops[0]), atomically(ops...), atomically(ops...), listed(ops...))
	})
	g.addCallers(2, 8, func() call { return single(g.post(pick(g.Rand, a, a, b))) })
	g.addCallers(1, 12, func() call { return single(op{verb: survey, object: pick(g.Rand, a, a, b)}) })
}

// ends has a function look up keys after it has ended an object.
func (g *generator) ends() {
	a, b, c := g.threeObjects()
	g.prepare(insert(a, 1))
	g.prepare(insert(b, 2))
	g.addCaller(atomically(end(a), find(g.anyKey()), find(g.anyKey()), insert(c, g.anyKey())))
	g.addCallers(2, 3, func() call { return single(pick(g.Rand, find(g.anyKey()), add(a, 1), insert(b, g.anyKey()))) })
}

// moves has keys that only move, so every lookup must find them and every other insert must fail.
func (g *generator) moves() {
	g.createMost(g.objects)
	a, b, c := g.threeObjects()
	g.prepare(insert(a, 1))
	g.prepare(insert(b, 2))
	g.keys = 2
	move, withThird := listed(remove(a, 1), insert(c, 1)), listed(remove(a, 1), insert(c, 1), add(b, 1))
	g.addCaller(pick(g.Rand, listedSwap(a, 1, b, 2), move, withThird), g.anyMove())
	g.addCallers(g.IntN(3), 3, g.anyMove)
	g.addCallers(2, 10, func() call {
		k := g.anyKey()
		return pick(g.Rand, single(find(k)), single(find(k)), single(find(k)), single(insert(g.anyObject(), k)),
			atomically(find(1), find(2)))
	})
}

// signUps has commands ask for a key that one object has, while transactions use both objects.
func (g *generator) signUps() {
	a, b, _ := g.threeObjects()
	g.prepare(insert(a, 1))
	g.prepare(insert(b, 2))
	g.addCallers(1+g.IntN(2), 4, func() call { return pick(g.Rand, listed, listed, atomically)(add(a, 1), add(b, 1)) })
	g.addCallers(1+g.IntN(2), 4, func() call { return single(pick(g.Rand, insert(a, 2), insert(b, 1))) })
}

// seats has up to 20 objects ask for the same four keys at once.
func (g *generator) seats() {
	count, shuffled, mixed := pick(g.Rand, 3, 20, 20), g.chance(50), g.chance(30)
	g.createMost(count)
	for o := range object(count) {
		keys := []key{1, 2, 3, 4}
		if shuffled {
			g.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
		}
		order := single(insert(o+1, keys...))
		if mixed {
			order.kind = pick(g.Rand, plain, transaction, function)
		}
		g.callers = append(g.callers, []call{order})
	}
}

// invitations gets or creates 50 keys in an idle fleet.
func (g *generator) invitations() {
	objects := pick(g.Rand, 1, 1, 5, 40)
	g.createMost(objects)
	var ops []op
	for i := range 50 {
		ops = append(ops, find(key(1+i)).then(skipNext), insert(object(1+i%objects), key(1+i)))
	}
	g.addCaller(atomically(ops...))
}

// lookups finds keys in 50 objects.
func (g *generator) lookups() {
	var ops []op
	for _, i := range g.Perm(50) {
		g.prepare(insert(object(1+i), key(1+i)))
		ops = append(ops, find(key(1+i)))
	}
	g.addCaller(atomically(append(ops, pick(g.Rand, get(1), add(1, 1)))...))
}

// sums reads 16 objects, each of which is written every 16 round trips. That is twice a second at 30 ms.
func (g *generator) sums() {
	count := object(16)
	if g.RoundTrip > 30*time.Millisecond {
		count = 8 // so that the function fits into the time for which it may hold objects
	}
	var ops []op
	for o := range count {
		g.prepare(add(o+1, 1))
		ops = append(ops, get(o+1))
		g.addCallers(1, 40, func() call {
			c := single(add(o+1, 1))
			c.delay, c.background = g.trips(28), true
			return c
		})
	}
	g.addCaller(atomically(append(ops, pick(g.Rand, get(1), add(count+1, 1)))...))
}
