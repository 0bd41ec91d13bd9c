package deploys

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
	"github.com/raftfleet/raftfleet/internal/testing/model/rig"
)

// clockSlack is by how much the clocks of the nodes may be ahead.
const clockSlack = 3 * time.Second

var (
	refused = driver.Allowance{
		Reason: "a call is refused",
		Burst:  100, PerMille: 30, Focused: 200,
	}
	notCopied = driver.Allowance{
		Reason: "a backup or a restore fails",
		Of:     driver.Cases, Burst: 3, PerMille: 100,
	}
	afterFault = driver.Allowance{
		Reason: "a call fails soon after a fault",
		Burst:  10, PerMille: 2,
	}
)

var objectNames = []string{"a", "b", "copy1", "copy2"}

// New returns the model that runs its cases in a target. Unless only is empty, their builds change nothing else.
func New(t rig.Target, only Theme) driver.Model[*Case] {
	return driver.Model[*Case]{
		Name: "deploys", Focus: driver.Theme(only), GivesUp: 5,
		Generate: func(seed uint64) *Case { return generate(seed, only) },
		Run:      func(c *Case, seed uint64) driver.Result { return run(t, c, seed) },
		Reduce:   func(s *driver.Shrinker, c *Case) { driver.Cut(s, &c.steps, nil) },
	}
}

// A runner takes a fleet through the steps of a case.
type runner struct {
	rig.Run
	app      app
	builds   []build
	programs []*program
	running  [Nodes]int // builds
	objects  []*object
	copies   int       // that were tried
	letters  int       // that must arrive
	calmFrom time.Time // when the last fault has stopped making calls fail
}

func run(t rig.Target, c *Case, seed uint64) driver.Result {
	r := &runner{objects: []*object{{name: objectNames[0]}, {name: objectNames[1]}}}
	for _, b := range c.builds {
		r.addBuild(b)
	}
	config := rig.Config{
		Zones: Nodes, Names: append(slices.Clone(objectNames), inboxName),
		Types: func(zone int) []group.Type { return []group.Type{r.programs[r.running[zone]].Type} },
	}
	return rig.Play(&r.Run, t, seed, config, r, c.steps)
}

func (r *runner) Begin() { r.calmFrom = r.Now() }

func (r *runner) addBuild(b build) (number int) {
	r.builds, r.programs = append(r.builds, b), append(r.programs, r.app.newProgram(len(r.builds), b))
	return len(r.builds) - 1
}

func (r *runner) note(format string, args ...any) {
	r.Trace = append(r.Trace, fmt.Sprintf("%.400s", fmt.Sprintf(format, args...)))
}

func (r *runner) nodes() []build {
	return []build{r.builds[r.running[0]], r.builds[r.running[1]], r.builds[r.running[2]]}
}

func (r *runner) allow(nodes []build) {
	for _, o := range r.objects {
		o.allow(nodes, r.Now().Add(clockSlack))
	}
}

func (r *runner) Step(s step) {
	r.note("%v", s)
	o := r.objects[s.Object%len(r.objects)]
	switch s.Do {
	case deploy:
		r.deploy(s.Build, s.Nodes...)
	case fault:
		r.Disturb(s.Seed)
		r.calmFrom = r.Now().Add(faultTime)
	case lead:
		r.Lead(o.name, s.Nodes[0])
	case wait:
		r.Wait(s.For)
	case outage:
		r.app.mu.Lock()
		r.app.outage = !r.app.outage
		r.app.mu.Unlock()
	case unblock:
		r.unblock()
	case copyOf:
		r.copy(o)
	default:
		r.insist(o, call{Do: s.Do, Row: s.Row, Stream: s.Stream, Count: s.Count}, s.Query && (s.Do == get || s.Do == byIndex || s.Do == read))
	}
}

// deploy restarts nodes together. A node that is down counts with its last build, so each mixture may have existed meanwhile.
func (r *runner) deploy(number int, nodes ...int) {
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(node int) bool { return r.running[node] == number })
	before := r.nodes()
	for _, node := range nodes {
		r.running[node] = number
	}
	if len(nodes) > 0 {
		r.Restart(nodes...)
	}
	r.allow(before)
	r.allow(r.nodes())
}

// call makes a call and checks its answer. It returns the error of a call that has changed nothing.
func (r *runner) call(o *object, c call, query bool) (a answer, err error) {
	a, err = r.send(o, c, query)
	r.Calls++
	r.allow(r.nodes())
	switch {
	case err != nil && !query && group.OutcomeOf(err) == group.Unknown:
		r.GiveUp("a call has an unknown outcome")
		fallthrough
	case err != nil:
		r.Allow(refused)
		r.note("  %s: %v", o.name, err)
		return a, err
	}
	r.note("  %s: %+v", o.name, a)
	o.exists = o.exists || !query
	r.Violate(o.answered(c, a, r.builds[a.Build], r.nodes()))
	if c.Do == send && c.Count < 1000 {
		r.letters++
	}
	r.allow(r.nodes())
	return a, nil
}

// insist makes a call. If nothing explains a refusal, it must not last. If the key has changed, the refusal must come.
func (r *runner) insist(o *object, c call, query bool) (a answer) {
	a, err := r.call(o, c, query)
	for tries := 0; err != nil && r.mustServe(o, err) && r.GoesOn(); tries++ {
		if tries == 5 {
			r.Fail("a call is refused for good", "%s in %s: %v", c.Do, o.name, err)
		}
		r.Wait(3 * time.Second)
		a, err = r.call(o, c, query)
	}
	for tries := 0; c.Do == get && err == nil && !a.Lacks && r.uniform() && o.misfits(r.builds[a.Build]) && r.GoesOn(); tries++ {
		if tries == 5 {
			r.Fail("a changed key of a large table is not noticed", "in %s", o.name)
		}
		r.Wait(time.Second)
		a, err = r.call(o, c, query)
	}
	return a
}

func (r *runner) uniform() bool { return r.running[0] == r.running[1] && r.running[0] == r.running[2] }

// mustServe reports whether the one build of all nodes has no reason for a refusal.
func (r *runner) mustServe(o *object, refusal error) bool {
	b := r.nodes()[0]
	switch {
	case !r.uniform(), !b.Stage.reads(o.newest):
		return false
	case errors.Is(refusal, group.ErrStateMismatch) && (o.misfits(b) || b.indexInDoubt):
		return false
	case errors.Is(refusal, group.ErrTableLimit), errors.Is(refusal, group.ErrIndexNotReady) && !errors.Is(refusal, group.ErrStateMismatch):
		return b.MaxBytes == 0
	case errors.Is(refusal, group.ErrTooManyPending):
		return len(o.items) < 5000
	}
	return true
}

// unblock skips each item that the consumer rejects, as far as it is in a batch now.
func (r *runner) unblock() {
	for _, o := range r.objects {
		for i := range o.items {
			it := &o.items[i]
			if it.A != skippedByOperator {
				continue
			}
			r.Operate(func(ctx context.Context, n rig.Node) {
				if n.SkipItem(ctx, view.ConsumerItem{Group: o.name, Consumer: "export", Item: it.position.String()}) == nil {
					r.note("  %s: item %s is skipped", o.name, it.position)
				}
			})
		}
	}
}

// copy restores a backup of an object under another name.
func (r *runner) copy(o *object) {
	if r.copies == 2 || !o.exists {
		return
	}
	name, selection := objectNames[2+r.copies], view.Selection{Names: []string{o.name}}
	r.copies++
	r.awaitCalm() // the model would not know whether an interrupted restore has made the copy
	var file bytes.Buffer
	var err error
	r.Operate(func(ctx context.Context, n rig.Node) {
		_, err = n.Backup(ctx, &file, view.BackupOptions{Selection: selection})
	})
	r.allow(r.nodes())
	copied, taken := o.clone(name), make(map[int]bool)
	for _, receipt := range r.receipts() {
		taken[receipt.value.Price] = taken[receipt.value.Price] || receipt.group == o.name
	}
	for i := range copied.items {
		copied.items[i].owed = copied.items[i].owed && !taken[copied.items[i].Price]
	}
	if err == nil {
		r.Operate(func(ctx context.Context, n rig.Node) {
			_, err = n.Restore(ctx, &file, view.RestoreOptions{Selection: selection, As: name})
		})
	}
	if r.note("  %s: %v", name, err); err == nil {
		r.objects = append(r.objects, copied)
	} else {
		r.Allow(notCopied)
	}
}

func (r *runner) receipts() []receipt {
	r.app.mu.Lock()
	defer r.app.mu.Unlock()
	return slices.Clip(r.app.receipts)
}
