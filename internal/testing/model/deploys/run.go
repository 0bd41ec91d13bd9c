package deploys

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
)

// A Fleet is the product under test. One goroutine calls its methods.
type Fleet interface {
	Now() time.Time
	Wait(time.Duration)
	// Err returns an error if a check of the fleet itself has failed.
	Err() error
	// Operate does something through any node, and waits for it.
	Operate(func(context.Context, *fleet.Node))
	// Restart stops or kills nodes, and waits until they serve again.
	Restart(nodes ...int)
	// Lead tries to make a node the leader of a group.
	Lead(name string, node int)
}

// A Target starts a fleet, calls use, and ends the fleet. Each node asks for its types whenever it starts. names are those of the groups.
type Target func(seed uint64, types func(node int) []group.Type, names []string, use func(Fleet)) error

// clockSlack is by how much the clocks of the nodes may be ahead.
const clockSlack = 3 * time.Second

var objectNames = []string{"a", "b", "copy1", "copy2"}

// New returns the model that runs its cases in a target. Unless only is empty, their builds change nothing else.
func New(t Target, only Theme) driver.Model[*Case] {
	m := driver.Model[*Case]{
		Name:     "deploys",
		Generate: func(seed uint64) *Case { return generate(seed, only) },
		Run:      t.run,
		Reduce:   func(s *driver.Shrinker, c *Case) { driver.Cut(s, &c.steps, nil) },
	}
	if only != "" {
		m.Repeat = "RAFTFLEET_SEED=%d go test ./internal/testing/model -run Deploys -theme " + string(only) + " -seeds 1"
	}
	return m
}

// A runner takes a fleet through the steps of a case.
type runner struct {
	Fleet
	driver.Result
	app      app
	builds   []build
	programs []*program
	running  [Nodes]int // builds
	objects  []*object
	copies   int // that were tried
	letters  int // that must arrive
}

func (t Target) run(c *Case, seed uint64) driver.Result {
	r := &runner{Result: driver.NewResult(), objects: []*object{{name: objectNames[0]}, {name: objectNames[1]}}}
	for _, b := range c.builds {
		r.addBuild(b)
	}
	types := func(node int) []group.Type { return []group.Type{r.programs[r.running[node]].Type} }
	err := t(seed, types, append(slices.Clone(objectNames), inboxName), func(fleet Fleet) {
		r.Fleet = fleet
		for _, s := range c.steps {
			if r.goesOn() {
				r.note("%v", s)
				r.do(s)
			}
		}
		r.finish()
		r.goesOn()
	})
	if err != nil {
		r.Violate(driver.Violationf("the fleet does not start", "%v", err))
	}
	return r.Result
}

func (r *runner) addBuild(b build) (number int) {
	r.builds, r.programs = append(r.builds, b), append(r.programs, r.app.newProgram(len(r.builds), b))
	return len(r.builds) - 1
}

func (r *runner) note(format string, args ...any) {
	r.Trace = append(r.Trace, fmt.Sprintf("%.400s", fmt.Sprintf(format, args...)))
}

func (r *runner) goesOn() bool {
	if err := r.Err(); err != nil {
		r.Violate(driver.Violationf("a check of the fleet has failed", "%v", err))
	}
	return r.Passing()
}

func (r *runner) nodes() []build {
	return []build{r.builds[r.running[0]], r.builds[r.running[1]], r.builds[r.running[2]]}
}

func (r *runner) allow(nodes []build) {
	for _, o := range r.objects {
		o.allow(nodes, r.Now().Add(clockSlack))
	}
}

func (r *runner) do(s step) {
	o := r.objects[s.Object%len(r.objects)]
	switch s.Do {
	case deploy:
		r.deploy(s.Build, s.Nodes...)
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
	operation := r.programs[0].command
	if query {
		operation = r.programs[0].query
	}
	r.Operate(func(ctx context.Context, n *fleet.Node) { a, err = operation.Call(ctx, n, o.name, c) })
	r.Calls++
	r.allow(r.nodes())
	switch {
	case err != nil && !query && group.OutcomeOf(err) == group.Unknown:
		r.GiveUp("a call has an unknown outcome")
		fallthrough
	case err != nil:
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
	for tries := 0; err != nil && r.mustServe(o, err) && r.goesOn(); tries++ {
		if tries == 5 {
			r.Violate(driver.Violationf("a call is refused for good", "%s in %s: %v", c.Do, o.name, err))
		}
		r.Wait(3 * time.Second)
		a, err = r.call(o, c, query)
	}
	for tries := 0; c.Do == get && err == nil && !a.Lacks && r.uniform() && o.misfits(r.builds[a.Build]) && r.goesOn(); tries++ {
		if tries == 5 {
			r.Violate(driver.Violationf("a changed key of a large table is not noticed", "in %s", o.name))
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
			r.Operate(func(ctx context.Context, n *fleet.Node) {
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
	var file bytes.Buffer
	var err error
	r.Operate(func(ctx context.Context, n *fleet.Node) {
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
		r.Operate(func(ctx context.Context, n *fleet.Node) {
			_, err = n.Restore(ctx, &file, view.RestoreOptions{Selection: selection, As: name})
		})
	}
	if r.note("  %s: %v", name, err); err == nil {
		r.objects = append(r.objects, copied)
	}
}

func (r *runner) receipts() []receipt {
	r.app.mu.Lock()
	defer r.app.mu.Unlock()
	return slices.Clip(r.app.receipts)
}
