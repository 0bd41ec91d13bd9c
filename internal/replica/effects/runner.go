// Package effects runs the pending effects of groups.
//
// Pending effects are part of the replicated state (package rsm). Each member has a [Table], which follows the outputs of that state. While
// the member leads, the table tries each effect until it succeeds, and then has the [Group] remove it by an entry. The [Runner] of a node
// shares the attempts among actions and groups, and knows what waits and what fails.
//
// The package starts goroutines and waits only through a scheduler.Exec, so it is deterministic in the simulator.
package effects

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/loglimit"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// A Group is what a Table needs of its member. All methods are called concurrently.
type Group interface {
	Runner() *Runner
	Names() Names
	// Leading returns the term that the member leads, or 0. When it changes, the member calls Table.Stop and later Table.Lead.
	Leading() uint64
	// Paused reports whether effects must wait.
	Paused() bool
	// Check returns an error if this node's build lacks the action of an effect, or cannot read its argument whole.
	Check(*timers.Effect) error
	// Timeout returns the limit of an attempt of an action, 0 if it has none.
	Timeout(action string) time.Duration
	// Act calls the action of an effect once.
	Act(context.Context, *timers.Effect) error
	// Remove proposes the entry that removes an effect, and calls done once it is applied or has failed. done does not block.
	Remove(number uint64, done func(error))
}

// Names identify a group.
type Names struct {
	ID          ident.GroupID
	Group, Type string
}

// Config is what a Runner needs of its node.
type Config struct {
	Exec scheduler.Exec
	Go   func(func())     // starts a goroutine that the node waits for when it closes
	Now  func() time.Time // the fleet's time
	Rand func(n int) int
	Log  *loglimit.Log
	// Load begins to load a member whose runs are suspended. It must not block.
	Load func(ident.GroupID)
	// Change calls Table.Change for a group, whose member it loads if necessary.
	Change func(context.Context, ident.GroupID, Change) (int, error)
}

// A Runner has what the tables of a node share. It is safe for concurrent use.
type Runner struct {
	config Config
	ctx    context.Context
	stop   context.CancelFunc

	mu        sync.Mutex // taken after that of a table
	actions   map[Action]*action
	active    map[*Table]Group // the tables that run effects
	suspended map[ident.GroupID]*suspension

	suspendedBytes atomic.Int64
}

// An Action names an action of a type.
type Action struct{ Type, Name string }

func (a Action) compare(b Action) int {
	return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.Name, b.Name))
}

// NewRunner returns a runner that stops when ctx ends.
func NewRunner(ctx context.Context, c Config) *Runner {
	r := &Runner{config: c, actions: make(map[Action]*action), active: make(map[*Table]Group)}
	r.suspended = make(map[ident.GroupID]*suspension)
	r.ctx, r.stop = context.WithCancel(ctx)
	return r
}

// Stop ends the contexts of all effects, and runs no more of them.
func (r *Runner) Stop() { r.stop() }

func (r *Runner) action(name Action) *action {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.actions[name] == nil {
		r.actions[name] = &action{shares: make(map[ident.GroupID]*share)}
	}
	return r.actions[name]
}

// setActive notes whether a table runs effects.
func (r *Runner) setActive(t *Table, g Group, active bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if active {
		r.active[t] = g
	} else {
		delete(r.active, t)
	}
}

// tables calls f for the tables that run effects, in the order of their groups. It returns the suspensions of the same
// moment, in that order too. A group that is being loaded or unloaded is among both.
func (r *Runner) tables(f func(*Table, Group)) []*suspension {
	r.mu.Lock()
	active, suspended := maps.Clone(r.active), slices.Collect(maps.Values(r.suspended))
	r.mu.Unlock()
	byGroup := func(a, b *Table) int { return cmp.Compare(active[a].Names().ID, active[b].Names().ID) }
	for _, t := range slices.SortedFunc(maps.Keys(active), byGroup) {
		f(t, active[t])
	}
	slices.SortFunc(suspended, func(a, b *suspension) int { return cmp.Compare(a.names.ID, b.names.ID) })
	return suspended
}

// EachPending calls f for the pending effects of an action, in the groups that are led here and are loaded.
func (r *Runner) EachPending(action string, f func(Names, *timers.Effect)) {
	r.tables(func(t *Table, g Group) {
		t.mu.Lock()
		var found []*timers.Effect
		for _, run := range t.runs {
			if e := run.effect; e.Action == action && t.pending.Get(e.Number) != nil {
				found = append(found, e)
			}
		}
		t.mu.Unlock()
		for _, e := range found {
			f(g.Names(), e)
		}
	})
}
