package model

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// A Function makes a Call one of group.Atomically. It goes through the call's parts, and decides from the answers so far which of them it makes.
type Function struct {
	KeyIn  Name      // stores the call's key, if it has one
	For    *[]string // the request to which the key belongs, or nil for a key without StoredKey.For
	Fails  Failure   // ownError or panics, after the last part
	If     Branch    // it fails
	Breaks []Break
}

// A Branch is a condition on the answers that a function has got. The empty one always holds.
type Branch string

const (
	ifEven Branch = "if even"
	ifOdd  Branch = "if odd"
)

func (b Branch) holds(answers []string) bool {
	even := crc32.ChecksumIEEE([]byte(strings.Join(answers, " ")))%2 == 0
	return b == "" || even == (b == ifEven)
}

// A Break interrupts one run of a function. So conflicts come at a chosen moment, also in a target that makes one call at a time.
type Break struct {
	Run    int   // from 1
	Before int   // the position of a part; the function returns after the last one
	Call   *Call // that someone else makes meanwhile
	Pause  time.Duration
	Dies   bool // the caller sends nothing more, so it releases no hold
}

func (b Break) String() string {
	what := words(" ", when(b.Call != nil, "%v", b.Call), when(b.Pause > 0, "pause %v", b.Pause), when(b.Dies, "die"))
	return fmt.Sprintf("(in run %d before part %d: %s)", b.Run, b.Before, what)
}

func (f *Function) String() string {
	all := []string{f.request(), when(f.Fails != "", "then %s", words(" ", string(f.Fails), string(f.If)))}
	for _, b := range f.Breaks {
		all = append(all, b.String())
	}
	return words(" ", all...)
}

// request describes For. Different requests have different texts.
func (f *Function) request() string {
	if f.For == nil {
		return ""
	}
	return fmt.Sprintf("for %q", *f.For)
}

// withIntruders returns the call, and those of its breaks.
func (c *Call) withIntruders() []*Call {
	all := []*Call{c}
	if c.Function == nil {
		return all
	}
	for _, b := range c.Function.Breaks {
		if b.Call != nil {
			all = append(all, b.Call)
		}
	}
	return all
}

// A composer makes the functions of a case.
type composer struct {
	*generator
	earlier []*Call // with a key
	edited  map[Name][]Row
}

// addFunctions adds them to a third of the finished cases. The rule leaves out the seeds that tests had pinned before there were functions.
func (g *generator) addFunctions(seed uint64, allowed Features) {
	chosen := seed%17 >= 2 && seed%17 <= 8
	if g.Rand = rand.New(rand.NewPCG(seed, 0x66756e63)); chosen && !g.focused && !g.Compared {
		g.on |= allowed & Functions
	}
	if g.on&Functions == 0 {
		return
	}
	c, steps := &composer{generator: g, edited: make(map[Name][]Row)}, g.Steps
	g.Steps = nil
	for _, s := range steps {
		if g.Steps = append(g.Steps, s); len(s.Calls) == 0 {
			continue
		}
		if g.chance(45) {
			c.join(s)
		}
		if g.chance(30) {
			g.add(&Step{Do: call, Calls: []*Call{c.next()}})
		}
	}
	if seed%11 >= 3 { // this also leaves out the pinned seeds
		g.addRequests(rand.New(rand.NewPCG(seed, 0x666f72)))
	}
}

// addRequests binds the keys of functions to requests that are easy to confuse. About half of the functions that repeat
// a key also repeat its request.
func (g *generator) addRequests(r *rand.Rand) {
	requests := []*[]string{nil, nil, {}, {""}, {"ab", "c"}, {"a", "bc"}, {"c", "ab"}, {"ab", "d"}}
	last := make(map[string]*[]string)
	for _, s := range g.Steps {
		for _, outer := range s.Calls {
			for _, c := range outer.withIntruders() {
				if c.Function == nil || c.Key == "" {
					continue
				}
				if _, used := last[c.Key]; !used || r.IntN(5) < 3 {
					last[c.Key] = pick(r, requests...)
				}
				c.Function.For = last[c.Key]
			}
		}
	}
}

// join lets a function run beside the calls of a step. Where these are many, as in a burst, functions take the places of some.
func (c *composer) join(s *Step) {
	if len(s.Calls) < 3 {
		s.Calls = append(slices.Clip(s.Calls), c.next())
		return
	}
	for i, other := range s.Calls {
		var objects []Name
		for _, p := range other.Parts {
			objects = append(objects, p.Name)
		}
		if c.chance(60) {
			s.Calls[i] = c.function(objects, 2)
		}
	}
}

// next returns a new function with breaks, or one that repeats a key: with the same parts, or with other objects.
func (c *composer) next() *Call {
	objects := []Name{c.object(), c.object(), c.object()}[:pick(c.Rand, 1, 2, 2, 2, 3)]
	f := c.function(objects, pick(c.Rand, 1, 2, 2))
	switch {
	case len(c.earlier) > 0 && c.chance(25):
		first := pick(c.Rand, c.earlier...)
		if f.Key, f.Function.KeyIn = first.Key, first.first(); c.chance(40) {
			f.Parts = first.Parts
		}
		return f
	case len(c.keyed) > 0 && c.chance(5):
		if other := pick(c.Rand, c.keyed...); c.keepsKeys(other.first()) {
			f.Key, f.Function.KeyIn = other.Key, other.first()
		}
	case f.Key != "":
		c.earlier = append(c.earlier, f)
	}
	c.interrupt(f, objects)
	return f
}

// object returns a name that is seldom that of a state machine.
func (c *composer) object() Name {
	n := c.name()
	if c.Types[n.kind()].Machine && c.chance(95) {
		return n % namesOfType
	}
	return n
}

func (c *composer) keepsKeys(n Name) bool {
	return !c.Types[n.kind()].Machine && !c.Types[n.kind()].Added
}

// function returns one that calls each object, and some again. Only its first part has scripts of less than the full depth.
func (c *composer) function(objects []Name, depth int) *Call {
	f := &Call{Transaction: true, Function: new(Function)}
	commands := pick(c.Rand, 0, 50, 50, 80) // percent of the parts
	for i := range len(objects) + c.IntN(3) {
		p := Part{Name: objects[i%len(objects)], Handles: c.chance(70)}
		if i > 0 {
			p.If, depth = pick(c.Rand, "", "", ifEven, ifOdd), 2
		}
		switch t := c.Types[p.Name.kind()]; {
		case c.chance(commands):
			p.Script = c.command(p.Name, depth)
			p.Script.Stamps = c.chance(30)
		case t.Table && c.chance(70):
			p.Peek = &Peek{Span: c.write(t.Schema, c.IntN(10)).Span, Noisy: c.chance(30)}
		default:
			p.Scrawls = c.has(Aliasing, 50)
		}
		f.Parts = append(f.Parts, p)
	}
	if c.chance(25) {
		f.Function.Fails, f.Function.If = pick(c.Rand, ownError, panics), pick(c.Rand, "", ifEven, ifOdd)
	}
	if n := pick(c.Rand, objects[0], c.name()); c.keepsKeys(n) && c.has(Keys, 40) {
		c.scripts++
		f.Key, f.Function.KeyIn = fmt.Sprint("f", c.scripts), n
	}
	return f
}

func (c *composer) command(n Name, depth int) *Script {
	s := c.script(n, depth)
	if s.Result == large { // only the sum of several would matter
		s.Result = ""
	}
	c.addWrites(n, s, make(map[*Script]bool))
	return s
}

// interrupt gives the first runs of a function an intruder each. After two of them it holds its objects, and may pause or die with its holds.
func (c *composer) interrupt(f *Call, objects []Name) {
	runs := pick(c.Rand, 0, 1, 1, 2, 2, 2, 3)
	add := func(b Break) {
		b.Before = 1 + c.IntN(len(f.Parts))
		f.Function.Breaks = append(f.Function.Breaks, b)
	}
	for run := 1; run <= runs; run++ {
		add(Break{Run: run, Call: c.intruder(f, objects)})
	}
	switch {
	case c.chance(20):
		add(Break{Run: runs + 1, Dies: true})
	case c.chance(25):
		add(Break{Run: max(1, runs+c.IntN(2)), Pause: pick(c.Rand, 50*time.Millisecond, 1500*time.Millisecond, 11*time.Second)})
	}
}

// intruder returns a call that changes what a function may have read, or that takes its key.
func (c *composer) intruder(f *Call, objects []Name) *Call {
	n := pick(c.Rand, objects[0], pick(c.Rand, objects...))
	switch {
	case f.Key != "" && c.chance(25):
		rival := c.function([]Name{pick(c.Rand, n, c.object())}, 2)
		rival.Key, rival.Function.KeyIn = f.Key, f.first()
		return rival
	case c.Types[n.kind()].Table && c.has(Edits, 15):
		return c.newEdit(n, c.edited)
	case c.chance(15):
		return c.function(objects, 2)
	case c.chance(30):
		return &Call{Parts: []Part{{Name: n, Script: c.command(n, 2)}}}
	}
	listed := &Call{Transaction: true}
	for _, n := range objects {
		listed.Parts = append(listed.Parts, Part{Name: n, Script: c.command(n, 2)})
	}
	return listed
}
