package operator

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// A call is a command, or a transaction if it changes two objects.
type call struct {
	key     string
	changes map[string]change // by object
}

// calls are those of one step. An object belongs to one caller, so its calls are applied in this order.
type calls []call

const (
	callers        = 3
	callsPerCaller = 6
	// firstCallerID is the first ID of the rows that callers write. They have no Amount, so that they mean the same during a deploy.
	firstCallerID = 1_000_000
)

// send repeats a call until it succeeds. The idempotency key makes sure that it is applied once.
func (r *run) send(b build, c call) (repeats int, err error) {
	ctx, cancel := context.WithTimeout(r.ctx, patience)
	defer cancel()
	names := keysOf(c.changes)
	op := func(i int) *group.Operation[state, change, group.None] { return b[typeOf(names[i])].change }
	for ; ctx.Err() == nil; repeats++ {
		attempt, cancel := context.WithTimeout(ctx, 10*time.Second)
		if len(names) == 1 {
			_, err = op(0).Call(attempt, r.anyNode(), names[0], c.changes[names[0]], group.WithKey(c.key))
		} else {
			err = group.TransactWithKey(attempt, r.anyNode(), c.key, op(0).On(names[0], c.changes[names[0]]), op(1).On(names[1], c.changes[names[1]]))
		}
		cancel()
		if err == nil {
			return repeats, nil
		}
		time.Sleep(500 * time.Millisecond)
	}
	return repeats, fmt.Errorf("the call of %s never succeeded: %w", names, err)
}

// call runs one command while nothing else happens.
func (r *run) call(name string, c change) {
	r.tell("a caller changes %s: %d cents, %d rows stored, %d deleted", name, c.Cents, len(c.Put), len(c.Delete))
	_, err := r.build[typeOf(name)].change.Call(r.ctx, r.anyNode(), name, c)
	r.must(err)
	r.now[name] = r.now[name].after(c)
}

// newCalls returns the calls of a caller that has some objects to itself.
func (r *run) newCalls(own []string) (all calls) {
	for range callsPerCaller {
		if len(own) == 0 {
			own = append(own, r.newName(oneOf(r, tenants...), oneOf(r, typeNames...)))
		}
		name, cents := oneOf(r, own...), int64(r.next())
		changes := map[string]change{name: {Cents: cents}}
		switch n := r.rand.IntN(10); {
		case n < 3:
			e := r.newEntry(firstCallerID+r.rand.Uint64N(3), 0)
			e.Amount = 0
			changes[name] = change{Cents: cents, Put: []entry{e}, Delete: []uint64{firstCallerID + r.rand.Uint64N(6)}}
		case n < 4:
			changes[name] = change{End: true}
		case n < 6:
			own = append(own, r.newName(tenantOf(name), oneOf(r, typeOf(name), typeOf(name), oneOf(r, typeNames...))))
			changes[own[len(own)-1]] = change{Cents: -cents}
		default:
			changes[oneOf(r, own...)] = change{Cents: -cents}
		}
		all = append(all, call{fmt.Sprint("call-", cents), changes})
	}
	return all
}

// racing runs a command while callers change all objects except the spared ones. The callers start at the command's nth request, or at once for 0.
// It returns their calls, which have all succeeded, and leaves it to the caller to apply them to the specification.
func (r *run) racing(nth int, spared []string, command func()) (all calls) {
	names := slices.DeleteFunc(keysOf(r.now), func(name string) bool { return slices.Contains(spared, name) })
	r.rand.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	var running sync.WaitGroup
	var repeated [callers]int
	var errs [callers]error
	started, b := make(chan struct{}), r.build
	for i := range callers {
		own := r.newCalls(slices.Clone(names[min(3*i, len(names)):min(3*i+3, len(names))]))
		all = append(all, own...)
		r.tell("meanwhile, a caller: %v", own)
		running.Go(func() {
			<-started
			for _, c := range own {
				repeats, err := r.send(b, c)
				repeated[i], errs[i] = repeated[i]+min(repeats, 1), errors.Join(errs[i], err)
			}
		})
	}
	// A slow link lets the command reach some objects much later than others.
	from, to, delay := r.rand.IntN(3), r.rand.IntN(3), oneOf(r, 0, 5*time.Millisecond, 30*time.Millisecond)
	lead := time.Duration(r.rand.IntN(4000)) * time.Microsecond
	start := sync.OnceFunc(func() {
		close(started)
		time.Sleep(lead)
		r.network.Hold(from, to, delay)
	})
	func() {
		defer running.Wait()
		defer start()
		if nth == 0 {
			start()
		}
		r.atRequest(nth, false, start)
		command()
	}()
	r.must(errors.Join(errs[:]...))
	r.tally["calls"] += len(all)
	for _, n := range repeated {
		r.tally[callRepeated.Reason] += n
	}
	return all
}

// perhapsRacing is racing for half of the steps.
func (r *run) perhapsRacing(nth int, spared []string, command func()) calls {
	if r.chance(50) {
		return r.racing(nth, spared, command)
	}
	command()
	return nil
}

func (c call) String() string {
	var parts []string
	for _, name := range keysOf(c.changes) {
		if c.changes[name].End {
			return name + " ends;"
		}
		parts = append(parts, fmt.Sprintf("%s %+d", name, c.changes[name].Cents))
	}
	return strings.Join(parts, " and ") + ";"
}

// of returns the changes of one object.
func (all calls) of(name string) (changes []change) {
	for _, c := range all {
		if ch, has := c.changes[name]; has {
			changes = append(changes, ch)
		}
	}
	return changes
}

// after returns the world after some calls.
func (w world) after(all calls) world {
	w = maps.Clone(w)
	for _, c := range all {
		for name, ch := range c.changes {
			w[name] = w[name].after(ch)
		}
	}
	return w
}

func (r *run) traffic() bool {
	r.edited(r.now.after(r.racing(0, nil, func() {})))
	return true
}

// addUnused adds an object, and leaves it alone until it is unloaded.
func (r *run) addUnused() bool {
	name := r.newName(oneOf(r, tenants...), oneOf(r, typeNames...))
	r.expect(r.ctl("group", "add", name, "--type", typeOf(name)), 0, "")
	time.Sleep(unloadTime)
	return true
}
