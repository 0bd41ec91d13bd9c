package past

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/model/rig"
)

const (
	// forGood is a pause that only a restart ends. The node never gets what was sent to it meanwhile.
	forGood = 1000 * time.Hour
	// awayFor is how long a recovery may take before the lost nodes return by themselves.
	awayFor = time.Minute
	// lateHeartbeat is more than the network holds up a duplicate. One that is so old sets back the time of a node that hears no others.
	lateHeartbeat = 165 * time.Second
)

// An outage takes away all nodes but one.
type outage struct {
	survivor int
	lags     bool // it has stopped before the others, so it lacks their last changes
}

func (r *runner) newOutage() *outage {
	r.Restart() // waits until all nodes serve
	return &outage{survivor: r.IntN(Nodes)}
}

// lag stops the survivor, unless it has stopped already.
func (r *runner) lag(t *outage) {
	if !t.lags {
		r.note("  node %d stops", t.survivor)
		t.lags, r.shaken = true, r.now()
		r.Pause(t.survivor, forGood)
	}
}

// survive stops the other nodes, and recovers the catalog and some objects on the survivor. Then all nodes serve again.
func (r *runner) survive(t *outage, objects ...*object) (err error) {
	lost := slices.DeleteFunc(r.Perm(Nodes), func(node int) bool { return node == t.survivor })
	// Only its clock can tell the survivor which times the others have used. So the operator waits until that clock is past them.
	margin := 2*r.skew() + lateHeartbeat
	r.note("  nodes %v are lost", lost)
	for _, node := range lost {
		if t.lags { // the restart of the survivor waits for them, so they only resume
			r.Pause(node, margin+awayFor)
		} else {
			r.Pause(node, forGood)
		}
	}
	r.Wait(margin)
	err = rig.ErrCrashed
	wait := r.Start(func(ctx context.Context, n Node) { err = r.recoverOn(n, objects) })
	if t.lags {
		r.Restart(t.survivor)
		wait()
	} else {
		wait()
		r.Restart(lost...)
	}
	r.Wait(5 * time.Second) // until they have deleted what was replaced
	r.note("  recovery: %v", err)
	r.shaken = r.now()
	for _, o := range r.objects { // the catalog no longer knows which names had no object
		o.excused = max(o.excused, r.now())
	}
	if err == nil {
		r.Counts["recoveries of the catalog"]++
	} else if !r.settings.Faults {
		r.Fail("a recovery fails", "%v", err)
	}
	return err
}

// recoverOn does what an operator does, until shortly before the lost nodes return.
func (r *runner) recoverOn(n Node, objects []*object) error {
	exec := n.Undoer.Exec
	ctx, cancel := exec.WithTimeout(context.Background(), awayFor-5*time.Second)
	defer cancel()
	repeat := func(do func() error) error {
		for {
			if err := do(); err == nil || !exec.Sleep(ctx, 2*time.Second) {
				return err
			}
		}
	}
	err := repeat(func() error { return n.RecoverCatalog(ctx, "catalog", true) })
	for _, o := range objects {
		if err == nil {
			err = repeat(func() error { return n.Recover(ctx, o.name, o.name) })
		}
	}
	return err
}

// loseCatalog recovers the catalog during a rewind, or after it. The surviving copy may know an earlier stage, an earlier rewind, or none.
func (r *runner) loseCatalog() {
	t := r.newOutage()
	if r.chance(15) { // it may not even know the objects
		r.lag(t)
	}
	w := r.makeMistake()
	if !r.GoesOn() {
		return
	}
	switch r.IntN(5) {
	case 0:
		r.lag(t)
	case 1:
		r.lagInEarlierRewind(t)
	}
	if r.begin(w); r.chance(30) {
		r.Wait(time.Duration(r.Int64N(int64(w.trip) + 1)))
		r.lag(t)
	}
	if r.awaitAnyStage(w); r.chance(10) {
		r.awaitOver()
	}
	_ = r.survive(t) // even if a fault has failed it, the rewind must end
	r.conclude(w, "a recovery of the catalog")
}

// lagInEarlierRewind stops the survivor during a rewind to the present, which changes nothing.
func (r *runner) lagInEarlierRewind(t *outage) {
	r.Wait(2 * r.skew())
	to := time.Unix(0, r.now()-int64(r.skew()))
	w := &interrupted{rewinding: &rewinding{RewindOptions: view.RewindOptions{Name: r.anyObject().name, To: to}}}
	r.begin(w)
	r.awaitAnyStage(w)
	r.lag(t)
	r.awaitOver()
}

// loseChanges recovers an object from a replica that lacks its last commands.
func (r *runner) loseChanges(o *object) {
	t := r.newOutage()
	command := func() (done int64) {
		p := r.newOp(o, change{})
		p.Put = []row{r.anyRow(r.IntN(6), r.IntN(8), p.ID)}
		r.call(r.newCall(p))
		r.catchUp()
		return r.now() + int64(r.skew())
	}
	times := []int64{command()}
	r.rest(r.objects...)
	kept := o.last().contents
	r.note("  %s", o.name)
	r.lag(t)
	for range 1 + r.IntN(3) {
		times = append(times, command())
		r.Wait(r.skew())
		r.asOf(o, times[len(times)-1])
	}
	if !r.GoesOn() {
		return
	}
	began := r.now()
	if r.survive(t, o) != nil {
		r.GiveUp("a recovery has failed")
	}
	o.erased = o.add(kept, "a recovery", span{began, r.now()}, r.skew()).index
	if r.settings.Faults && r.present(o).Trail != kept.Trail {
		r.GiveUp("a fault has kept further changes from the survivor")
	}
	r.Counts["recoveries that lose changes"]++
	for _, at := range times {
		r.mustRefuse(o, at)
	}

	r.Wait(2 * r.skew())
	for _, at := range []int64{r.now(), command(), command()} {
		r.Wait(r.skew())
		r.Operate(r.reads(at)...)
		if r.asOf(o, at) != nil {
			r.Counts["answers after a loss of changes"]++
		}
	}
}

// mustRefuse checks that an object has no answer for a time, and that the error of a query names it. That of a scan may name only its type, whose
// history begins anew with the catalog.
func (r *runner) mustRefuse(o *object, at int64) {
	how := pick(r.Rand, "leader", "any member")
	r.insist("query of "+o.name+" as of "+r.clock(at), func(ctx context.Context, n Node) error {
		g, err := r.query(ctx, n, o, at, how, "")
		switch {
		case err == nil:
			r.failOn(o, "a recovered object answers for the lost one", "%s", r.describe(g))
		case errors.Is(err, errRestricted):
		case !errors.Is(err, group.ErrNoHistory):
			return err
		case !strings.Contains(err.Error(), o.name):
			r.failOn(o, "an error does not name the lost object", "%v", err)
		}
		return nil
	})
	r.insist("scan as of "+r.clock(at), func(ctx context.Context, n Node) error {
		err := r.scan(ctx, n, at)
		if err == nil {
			r.failOn(o, "a recovered object answers for the lost one", "a scan as of %s", r.clock(at))
		} else if !errors.Is(err, group.ErrNoHistory) {
			return err
		}
		return nil
	})
}
