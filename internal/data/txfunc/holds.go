package txfunc

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// A hold keeps other calls from changing an object until the attempt commits, see typedef.HoldTime. It only helps the
// function to finish: the commit validates the calls in any case. Like any transaction, an attempt waits for an object
// only while it holds none of a later name.
type hold struct {
	id         []byte // nil if the object could not be held
	since      int64  // the fleet's time when it was taken or renewed
	renewal    typedef.Renewal
	typeName   string
	absent     bool // there was no object to hold
	afterCalls bool // it was taken only for the commit
	released   bool
	refusal    error // of a hold that should have created the object
}

func (h *hold) isActive() bool { return h.id != nil && !h.released }

// holdsAfter reports whether the attempt holds an object whose name comes after a name.
func (a *Attempt) holdsAfter(name string) bool {
	for other, h := range a.holds {
		if other > name && h.isActive() {
			return true
		}
	}
	return false
}

// holdRounds is how often an attempt tries to have all planned holds at once, before it runs without them.
const holdRounds = 3

// holdPlanned holds the objects that the function will probably call.
func (a *Attempt) holdPlanned() {
	plan := a.function.plan
	for range holdRounds {
		for _, name := range slices.Sorted(maps.Keys(plan)) {
			role := typedef.Hold
			if plan[name].writes || a.function.absences[name] == comesAndGoes {
				role = typedef.HoldNew
			}
			a.hold(a.ctx, plan[name].Object, role)
		}
		if a.retake() {
			return
		}
		a.releaseAll() // the commit would wait for an earlier name while it holds later ones
		clear(a.holds)
	}
	a.holding = false
}

// renewAfter is how much of a hold's time passes before the attempt renews it.
const renewAfter = typedef.HoldTime / 4

// progress is called with the time of each answer, or 0. It renews the holds if one of them is due. So a caller that
// has stopped loses its holds, and one that keeps calling does not.
func (a *Attempt) progress(now int64) {
	if len(a.holds) == 0 || now == 0 {
		return
	}
	var steps typedef.Steps
	due := false
	for _, name := range slices.Sorted(maps.Keys(a.holds)) {
		h := a.holds[name]
		age := time.Duration(now - h.since).Abs() // the clock may have jumped
		if h.isActive() && h.renewal == typedef.HoldExtended && age > 0 {
			steps = append(steps, typedef.Step{Group: name, Type: h.typeName, Query: true, Role: typedef.Renew, Hold: h.id})
			due = due || age >= renewAfter
		}
	}
	if !due {
		return
	}
	for some := range slices.Chunk(steps, typedef.MaxGroups) {
		results, err := a.function.Fleet.Transact(a.ctx, some)
		for i, step := range some {
			h := a.holds[step.Group]
			if h.since, h.renewal = now, typedef.HoldLost; err == nil && len(results[i]) == 1 {
				h.renewal = typedef.Renewal(results[i][0])
			}
			a.holds[step.Group] = h
		}
	}
}

// retake takes the holds again that have ended while the attempt was waiting for later ones. It must not wait, so it
// returns false if another transaction has one of the objects.
func (a *Attempt) retake() bool {
	for _, name := range slices.Sorted(maps.Keys(a.holds)) {
		h := a.holds[name]
		if h.id != nil && h.renewal == typedef.HoldLost &&
			!a.hold(a.ctx, Object{Name: name, Type: h.typeName}, typedef.HoldIfFree) {
			return false
		}
	}
	return true
}

// holdCreated holds the objects that a commit will create, if it would otherwise wait for them against the order of
// names.
func (a *Attempt) holdCreated(steps typedef.Steps) error {
	for i := 0; a.holding && a.tracking == tracked && i < len(steps); i++ {
		o := Object{Name: steps[i].Group, Type: steps[i].Type}
		if a.holds[o.Name].absent && a.holdsAfter(o.Name) {
			if !a.hold(a.ctx, o, typedef.HoldNewIfFree) {
				return &Conflict{o.Name}
			}
			h := a.holds[o.Name]
			h.absent, h.afterCalls = false, true
			a.holds[o.Name] = h
		}
	}
	return nil
}

// holdLate holds an object at its first call. It returns false if the object is busy, and the attempt must not wait for it.
func (a *Attempt) holdLate(ctx context.Context, o Object) bool {
	if _, asked := a.holds[o.Name]; asked {
		return true
	}
	if a.holdsAfter(o.Name) {
		return a.hold(ctx, o, typedef.HoldIfFree)
	}
	return a.hold(ctx, o, typedef.Hold)
}

// hold returns false if the object is busy. It ignores other errors, since the function may not need the object, and otherwise meets them itself.
func (a *Attempt) hold(ctx context.Context, o Object, role typedef.Role) bool {
	if a.holds == nil {
		a.holds = make(map[string]hold)
	}
	if a.function.absences[o.Name] == quiet && !role.CreatesObject() {
		a.holds[o.Name] = hold{absent: true}
		return true
	}
	for ctx.Err() == nil {
		id, old := a.function.nextHoldID(), a.holds[o.Name].id
		if old != nil {
			id[0] |= typedef.RenewedHold
		}
		step := typedef.Step{Group: o.Name, Type: o.Type, Query: true, Role: role, Hold: old, Value: id}
		results, err := a.function.Fleet.Transact(ctx, typedef.Steps{step})
		_, busy := errors.AsType[*Conflict](err)
		if busy && role.Waits() {
			continue // the leader wants to know who is still waiting
		}
		h := hold{typeName: o.Type, renewal: typedef.HoldExtended}
		if err == nil {
			h.id, h.since = typedef.ReadHoldResult(results[0])
			h.absent = h.id == nil
		} else if !busy { // the request may still be in the queue
			step.Role, step.Hold, step.Value = typedef.Release, id, nil
			_, _ = a.function.Fleet.Transact(context.WithoutCancel(ctx), typedef.Steps{step})
		}
		if role == typedef.HoldNew {
			h.refusal = err
		}
		if err == nil || old == nil { // the old hold may still be there
			a.holds[o.Name] = h
		}
		a.progress(h.since)
		return !busy
	}
	return true
}

// nextHoldID returns a new ID. It builds on a ticket if the function has one, so that a simulated run repeats exactly.
func (f *Function) nextHoldID() []byte {
	if f.unique == 0 {
		f.unique = rand.Uint64()
	}
	f.unique++
	return typedef.HoldID(f.unique)
}

// cannotCreate returns why an object that the attempt has changed could not be created. Without replicas it keeps no record, so a command whose answer
// differs each time would conflict forever, and never reach the commit that reports this error.
func (a *Attempt) cannotCreate(name string) error {
	if o := a.objects[name]; o != nil && o.absent && o.writes {
		return a.holds[name].refusal
	}
	return nil
}

func (a *Attempt) releaseAll() { a.release(func(string) bool { return true }) }

// release ends some holds, also if the function's context has ended. A hold that is not released ends by itself.
func (a *Attempt) release(which func(name string) bool) {
	var steps typedef.Steps
	for _, name := range slices.Sorted(maps.Keys(a.holds)) {
		if h := a.holds[name]; h.isActive() && which(name) {
			steps = append(steps, typedef.Step{Group: name, Type: h.typeName, Query: true, Role: typedef.Release, Hold: h.id})
			h.released = true
			a.holds[name] = h
		}
	}
	for some := range slices.Chunk(steps, typedef.MaxGroups) {
		_, _ = a.function.Fleet.Transact(context.WithoutCancel(a.ctx), some)
	}
}
