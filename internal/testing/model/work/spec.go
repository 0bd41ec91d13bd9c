package work

import (
	"cmp"
	"slices"
	"time"
)

// An account is what the specification knows of a name.
type account struct {
	object
	name string
	past []moment // to which a rewind can return

	// These are pending, also for the objects that had the name before.
	payments, questions []task
	unexported          []int

	log      []int // the items that were appended since the present object has last got the name
	exports  bool  // the consumer has begun
	fired    []int // the timers that no rewind may bring back
	optional []int // the questions whose replies may or may not arrive, because of a restore
}

// An object is the part of an account that a rewind puts back. The zero value means that no object has the name.
type object struct {
	owner  int
	done   []int
	timers []task
}

type moment struct {
	object
	at time.Time
}

// A task is a job that is not done yet.
type task struct {
	job
	failing bool // it is a timer whose command has kept failing, so it may need an operator
}

// nobody is the owner of a payment whose result no object can get anymore.
const nobody = -1

func (o object) clone() object { return object{o.owner, slices.Clone(o.done), slices.Clone(o.timers)} }

func (a *account) clone() *account {
	return &account{
		object: a.object.clone(), name: a.name, exports: a.exports,
		payments: slices.Clone(a.payments), questions: slices.Clone(a.questions),
		unexported: slices.Clone(a.unexported), log: slices.Clone(a.log), optional: slices.Clone(a.optional),
	}
}

func has(tasks []task, id int) bool {
	return slices.ContainsFunc(tasks, func(t task) bool { return t.ID == id })
}

// accept applies the command of a job.
func (a *account) accept(j job) {
	a.owner = cmp.Or(a.owner, j.ID)
	j.Owner, a.log = a.owner, append(a.log, j.ID)
	if a.exports {
		a.unexported = append(a.unexported, j.ID)
	}
	a.payments = slices.DeleteFunc(a.payments, func(t task) bool { return t.Key == j.Key && t.Owner == a.owner })
	switch j.Do {
	case pay:
		a.payments = append(a.payments, task{job: j})
	case renew:
		a.timers = append(a.timers, task{job: j})
	case ask:
		a.questions = append(a.questions, task{job: j})
	case cancel:
		a.timers = slices.DeleteFunc(a.timers, func(t task) bool { return t.ID == j.Cancel })
	case end:
		a.object, a.log = object{}, nil
	}
}

// beginExport gives a new consumer the items that the stream already has.
func (a *account) beginExport() {
	if !a.exports {
		a.exports, a.unexported = true, append(a.unexported, a.log...)
	}
}

// rewind leaves payments, questions and the consumer alone.
func (a *account) rewind(to object) {
	if to.owner != a.owner {
		a.log = nil
	}
	a.object = to.clone()
	a.timers = slices.DeleteFunc(a.timers, func(t task) bool { return slices.Contains(a.fired, t.ID) })
}

// restore brings back an account that has ended. The work of both goes on. answered has the questions that the desk
// has ever answered.
func (a *account) restore(backup *account, answered map[int]bool) {
	ended := *a
	*a = *backup.clone()
	for i := range a.payments {
		if p := &a.payments[i]; p.Owner != a.owner {
			p.Owner = nobody
		}
	}
	for _, p := range ended.payments {
		if p.Owner = nobody; !has(a.payments, p.ID) { // the restored object has not started it
			a.payments = append(a.payments, p)
		}
	}
	for _, q := range a.questions {
		if answered[q.ID] { // the desk may take it for a repetition
			a.optional = append(a.optional, q.ID)
		}
	}
	for _, q := range ended.questions { // the restored object may have asked them after the backup
		a.questions, a.optional = append(a.questions, q), append(a.optional, q.ID)
	}
	a.unexported = append(a.unexported, ended.unexported...)
}

// due is the work that gets done in a step.
type due struct {
	payments, questions, timers []task
	items                       []int
}

// complete does all work whose services are up, and returns it. A result reaches only the object that has started
// the work.
func (a *account) complete(o *outside) (d due) {
	if o.works(provider) {
		d.payments, a.payments = a.payments, nil
	}
	if o.works(desk) {
		d.questions, a.questions = a.questions, nil
	}
	if o.works(renewals) {
		d.timers, a.timers = a.timers, nil
	}
	if o.works(warehouse) {
		d.items, a.unexported = a.unexported, nil
	}
	for _, t := range slices.Concat(d.payments, d.questions, d.timers) {
		if t.Owner == a.owner {
			a.done = append(a.done, t.ID)
		}
	}
	for _, t := range d.timers {
		a.fired = append(a.fired, t.ID)
	}
	for i := range a.timers {
		a.timers[i].failing = true
	}
	return d
}

// certain returns some results in order, without the optional ones.
func (a *account) certain(results []int) []int {
	sorted := slices.Sorted(slices.Values(results))
	return slices.DeleteFunc(sorted, func(id int) bool { return slices.Contains(a.optional, id) })
}
