package sim

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/model/rig"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

var errTaken = errors.New("the address is taken")

// A signUpRun is a fleet whose type of users has room for few lingering objects.
type signUpRun struct {
	receiptRun // for its copies of forwarded commands
	taken      bool
	signUp     *group.Operation0[int, int]
	leave      *group.Operation0[int, int]
	exists     *group.Operation0[int, int]
	rejected   []string // the names whose callers got errTaken
}

const lingeringUsers = 6

func withSignUps(t *testing.T, seed uint64, script func(r *signUpRun)) {
	r := new(signUpRun)
	d := group.DefineObject("user", func() *int { return new(int) }).Errors(errTaken).
		OnDemand(group.OnDemand{MaxLingering: lingeringUsers})
	r.signUp = group.Command0(d, "signUp", func(*int) (int, error) {
		if r.taken {
			return 0, errTaken
		}
		return 0, nil
	}).CreatesNew()
	r.leave = group.Command0WithMeta(d, "leave", func(m group.Meta, _ *int) (int, error) { group.End(m); return 0, nil })
	r.exists = group.Query0(d, "exists", func(*int) (int, error) { return 0, nil })
	c := rig.Config{Zones: 3, TrueClocks: true, ManyGroups: true, Types: func(int) []group.Type { return []group.Type{d} }}
	r.t, r.rigged = t, &rigged{config: c}
	defer r.end()
	r.begin(newWorld(rigPlan(seed, c)))
	script(r)
	if err := r.Err(); err != nil {
		t.Fatalf("seed %d: %v", seed, err)
	}
}

// expect calls an operation with a key.
func (r *signUpRun) expect(o *group.Operation0[int, int], name, key string, want error) {
	r.operate(func(ctx context.Context, api *fleet.Node) {
		if _, err := o.Call(ctx, api, name, group.WithKey(key)); !errors.Is(err, want) {
			r.t.Errorf("seed %d, %s with the key %q: %v, want %v", r.plan.Seed, name, key, err, want)
		}
	})
}

// signUps returns jobs for new names.
func (r *signUpRun) signUps(count int) (jobs []rig.Job) {
	for range count {
		r.last++
		name := fmt.Sprint("user/", r.last)
		jobs = append(jobs, func(ctx context.Context, n rig.Node) {
			if _, err := r.signUp.Call(ctx, n.Node, name, group.WithKey("k")); errors.Is(err, errTaken) {
				r.rejected = append(r.rejected, name)
			}
		})
	}
	return jobs
}

// repeatCopies sends the forwarded commands again, to every node.
func (r *signUpRun) repeatCopies() {
	r.onRequest = nil
	for i, from := range r.machines {
		if !from.serves() {
			continue
		}
		for _, body := range r.copies {
			from.wire.CallAsync(r.nodes[(i+1)%len(r.nodes)].id, body, time.Time{}, func([]byte, error) {})
		}
		from.node.busy()
	}
	r.Wait(time.Second)
}

// The rejections are made and forgotten during faults, and their groups go through restarts in between.
func TestHazard485_ForgottenSignUpsAreNeverApplied(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	for seed := range uint64(tuning.Runs(1, 40)) {
		withSignUps(t, seed, func(r *signUpRun) {
			r.Wait(15 * time.Second)
			r.expect(r.signUp, "gone", "first", nil)
			r.expect(r.leave, "gone", "last", nil)
			r.keepCopies()
			r.taken = true
			r.Start(r.signUps(lingeringUsers + 2)...)()
			wait := r.Start(r.signUps(3)...)
			r.Disturb(seed)
			wait()
			for place := range 3 {
				r.Restart(place)
			}
			r.taken = false
			first := r.rejected[0]
			r.expect(r.signUp, first, "k", errTaken)
			r.expect(r.signUp, "ann", "k", group.ErrTooManyGroups)

			r.Wait(rsm.RejectionTime + 15*time.Second)
			wait = r.Start(r.signUps(3)...)
			r.Disturb(seed + 1)
			wait()
			r.Wait(30 * time.Second)
			r.expect(r.signUp, "ann", "k", nil)
			copies := len(r.copies)
			r.repeatCopies()
			if lingering := r.catalog.machine.NumLingering("user"); lingering >= lingeringUsers || copies == 0 {
				t.Errorf("seed %d: %d groups linger, and %d commands were repeated", seed, lingering, copies)
			}
			r.expect(r.leave, "gone", "last", nil)
			for _, name := range r.rejected {
				r.expect(r.exists, name, "none", group.ErrNotFound)
			}
		})
	}
}
