package effects

import (
	"slices"
	"time"
)

const (
	// stuckAfter is how long an effect may wait for its turn while an attempt of its action hangs and no other effect of its group and
	// action succeeds. It is also how long an attempt may outlast its timeout.
	stuckAfter = 30 * time.Second
	// hangsAfter is how long an attempt without a timeout may take.
	hangsAfter = time.Minute
)

// Stuck stands for the effects of one action that neither succeed nor fail.
type Stuck struct {
	Example          Status        // one that hangs, if there is one
	For              time.Duration // in its state
	Hanging, Waiting int           // attempts that do not return, and effects that get no turn
}

// Stuck returns the actions with such effects, among those that match in the groups that are led here.
func (r *Runner) Stuck(f Filter) (all []Stuck) {
	now := r.config.Exec.Monotonic()
	longest := r.longestAttempts(now)
	suspended := r.eachLoaded(f, func(g Group, t *Table, run *run) {
		took, action := time.Duration(now-run.since), run.effect.Action
		if took < stuckAfter || run.keepsFailing(now) {
			return
		}
		hangs := run.state == Running && took >= allowed(g.Timeout(action))
		if !hangs && (run.state != Waiting || now-max(t.succeeded[action], run.since) < int64(stuckAfter)) {
			return
		}
		if !hangs && longest[Action{g.Names().Type, action}] < allowed(g.Timeout(action)) {
			return // the attempts ahead of it are only slow
		}
		i := slices.IndexFunc(all, func(s Stuck) bool { return s.Example.Action == action && s.Example.Of.Type == g.Names().Type })
		if i < 0 {
			i, all = len(all), append(all, Stuck{})
		}
		s := &all[i]
		if s.Hanging == 0 && (hangs || s.Waiting == 0) {
			s.Example, s.For = status(g.Names(), run.effect, run, now), took
		}
		if hangs {
			s.Hanging++
		} else {
			s.Waiting++
		}
	})
	for i := range all {
		all[i].Waiting += countWaiting(suspended, &f, Action{all[i].Example.Of.Type, all[i].Example.Action})
	}
	return all
}

// countWaiting returns how many suspended runs of an action wait for a slot.
func countWaiting(suspended []*suspension, f *Filter, action Action) (count int) {
	for _, s := range suspended {
		for i := 0; s.names.Type == action.Type && f.matchesGroup(s.names) && i < len(s.runs); i++ {
			if run := &s.runs[i]; run.state == Waiting && run.effect.Action == action.Name && f.matches(run.effect) {
				count++
			}
		}
	}
	return count
}

func (r *Runner) longestAttempts(now int64) map[Action]time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	longest := make(map[Action]time.Duration, len(r.actions))
	for name, a := range r.actions {
		longest[name] = a.longest(now)
	}
	return longest
}

// allowed returns how long an attempt may take before it counts as hanging.
func allowed(timeout time.Duration) time.Duration {
	if timeout == 0 {
		return hangsAfter
	}
	return max(timeout, timeout+stuckAfter) // the sum may overflow
}
