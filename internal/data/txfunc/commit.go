package txfunc

import (
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// commit sends the calls as a transaction, whose steps must give the same answers again.
func (a *Attempt) commit(value []byte) error {
	key := a.function.Key
	staysAbsent := func(name string) bool {
		o := a.objects[name]
		return o.absent && !o.writes && (key == nil || key.Name != name)
	}
	steps := slices.DeleteFunc(slices.Clone(a.steps), func(s typedef.Step) bool { return staysAbsent(s.Group) })
	if key != nil {
		steps = append(steps, key.Step(value))
	}
	if err := a.holdCreated(steps); err != nil {
		return err
	}
	locked := make(map[string]bool, len(a.objects))
	for i := range steps {
		if s := &steps[i]; !locked[s.Group] {
			locked[s.Group], s.Hold, s.Moves = true, a.holds[s.Group].id, a.keys.movesTo(s.Group)
			if o := a.objects[s.Group]; o != nil {
				s.Ticket = o.ticket
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(a.objects)) {
		if staysAbsent(name) {
			steps = append(steps, typedef.Step{Group: name, Type: a.objects[name].Type, Query: true, Role: typedef.Absent})
		}
	}
	reads := a.misses
	if facts := a.keyFacts(a.keys.needsFact); facts.Count() > 0 {
		reads = []globalindex.Read{*new(facts).Read(globalindex.Confirm)}
	}
	if len(reads) > 0 {
		steps = append(steps, typedef.Step{
			Group: globalindex.Reserved, Query: true, Role: typedef.Absent, Value: globalindex.MissesFormat.Append(nil, reads),
		})
	}
	a.release(func(name string) bool { return !locked[name] })
	_, err := a.function.Fleet.Transact(a.ctx, steps)
	if err == nil {
		a.holds = nil // the transaction has taken their places
	}
	if gone, is := err.(*Gone); is {
		if o := a.objects[gone.Object]; o != nil && !o.absent { // it has ended since the function called it
			return &Conflict{gone.Object}
		}
		return gone.Err
	}
	return err
}

// keyFacts returns the facts about some keys.
func (a *Attempt) keyFacts(wanted func(*uniqueKey) bool) globalindex.Facts {
	facts := a.keys.facts(wanted)
	if facts.Count() > 0 {
		facts.Called = slices.Sorted(maps.Keys(a.objects))
	}
	return facts
}

// maxPasses is how often check goes over all objects before it counts as a conflict that they keep changing.
const maxPasses = 3

// check returns nil if there was a moment at which all calls would have given their answers. It takes no locks.
//
// An object's record covers the time from its last answer until now. So if all records are still valid, that moment is the beginning of the pass.
// The first object of a pass needs no record, because to give the same answers at that moment is enough. Keys and
// absent objects have none, so if there are any, their confirmation comes first and fixes the moment.
func (a *Attempt) check() error {
	var absent []*object
	for _, name := range slices.Sorted(maps.Keys(a.objects)) {
		if o := a.objects[name]; o.absent {
			absent = append(absent, o)
		}
	}
	present := a.presentByLastCall()
	for pass := 1; ; pass++ {
		fixed, err := a.checkFacts(absent)
		if err != nil {
			return err
		}
		changed, err := a.checkInOrder(present, fixed)
		switch {
		case err != nil:
			return err
		case changed == nil:
			return a.checkKey()
		case pass == maxPasses:
			return &Conflict{changed.Name}
		}
		if i := slices.Index(present, changed); i > 0 {
			present = slices.Insert(slices.Delete(present, i, i+1), 0, changed)
		}
	}
}

// presentByLastCall returns the objects that exist, in the order of their last calls. A leader keeps a checked record
// in proportion to its age. In this order, every record is about one pass old when it is checked, so it lasts until the
// next pass.
func (a *Attempt) presentByLastCall() (present []*object) {
	for i := len(a.steps) - 1; i >= 0; i-- {
		if o := a.objects[a.steps[i].Group]; !o.absent && !slices.Contains(present, o) {
			present = append(present, o)
		}
	}
	slices.Reverse(present)
	return present
}

// checkFacts confirms the keys and the absent objects, and reports whether there are any.
func (a *Attempt) checkFacts(absent []*object) (some bool, err error) {
	facts := a.keyFacts(func(k *uniqueKey) bool { return k.observed })
	for _, o := range absent {
		facts.Absent = append(facts.Absent, o.Name)
	}
	if facts.Count()+len(a.misses) == 0 {
		return false, nil
	}
	if a.tracking != untracked {
		found, err := a.survey(a.ctx, globalindex.Confirm, facts)
		if err == nil && found.Changed != "" {
			err = &Conflict{found.Changed}
		}
		if !a.isRefusedByRelease6(err) {
			return true, err
		}
	}
	if err = a.checkMisses(); err == nil {
		_, err = a.checkInOrder(absent, true)
	}
	return true, err
}

// checkInOrder returns an object that has changed, but still gives the same answers. The first one may do so unless the
// moment is fixed.
func (a *Attempt) checkInOrder(objects []*object, fixed bool) (changed *object, err error) {
	for i, o := range objects {
		answer, err := a.function.Fleet.Try(a.ctx, o.Object, typedef.Trial{Mode: typedef.Check, Steps: o.steps, Ticket: o.ticket})
		missing, wasMissing := answer.Status == typedef.Missing, len(o.steps) == 0
		switch {
		case err != nil && !missing:
			return nil, err
		case missing != wasMissing, answer.Status == typedef.Conflicted, !missing && answer.Absent != o.absent:
			return nil, &Conflict{o.Name}
		case answer.Status == typedef.Renewed:
			if o.ticket = answer.Ticket; i > 0 || fixed {
				changed = o
			}
		}
		if i < len(objects)-1 {
			a.progress(answer.Time)
		}
	}
	return changed, nil
}

// checkKey makes sure that the function has not seen the changes of another call with its key.
func (a *Attempt) checkKey() error {
	a.releaseAll() // the lookup may wait for a transaction
	_, stored, err := a.function.lookUp(a.ctx)
	if stored {
		return &Conflict{a.function.Key.Name}
	}
	return err
}
