package functions

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/testing/model/rig"
)

// A record says how a call has gone.
type record struct {
	call
	id, caller int
	node       string
	from, to   int64
	runs       []int64       // when each run of a function began
	seen       []observation // in the last run
	rolledBack bool          // that run has not returned nil
	refusal    refusal       // of a listed transaction
	err        error         // any error that is not an answer

	sawElection bool // some group got a new leader during the call
}

type observation struct {
	op     op
	answer answer
	at     int64
}

var errGivesUp = errors.New("the function gives up")

// callTimeout is far longer than any call should take.
func (r *runner) callTimeout(c call) time.Duration {
	return 20*time.Second + time.Duration(c.size())*r.RoundTrip
}

func (r *runner) makeCall(n rig.Node, caller int, c call) *record {
	ctx, cancel := scheduler.WithTimeout(context.Background(), n.Exec, r.callTimeout(c))
	defer cancel()
	rec := &record{call: c, id: len(r.records) + 1, caller: caller, node: n.Name(), from: r.tick(), err: rig.ErrCrashed}
	r.records = append(r.records, rec)
	elections := r.Elections()
	defer func() { rec.to, rec.sawElection = r.tick(), r.Elections() > elections }() // also after a crash
	switch c.kind {
	case plain:
		_, rec.err = r.observe(ctx, n, n.Node, rec, c.ops[0])
	case transaction:
		rec.refusal, rec.err = classify(r.transact(ctx, n, rec))
	case function:
		_, rec.err = group.Atomically(ctx, n.Node, func(tx group.Caller) (group.None, error) {
			rec.runs, rec.seen, rec.rolledBack = append(rec.runs, r.tick()), nil, true
			err := r.runFunction(ctx, n, tx, rec)
			rec.rolledBack = err != nil
			r.cues++
			return group.None{}, err
		})
		r.returned = true
		if rec.err == errGivesUp {
			rec.err = nil
		}
	}
	return rec
}

func (r *runner) runFunction(ctx context.Context, n rig.Node, tx group.Caller, rec *record) error {
	var owners [maxKeys]object
	var ended [maxObjects]bool
	for i := 0; i < len(rec.ops); i++ {
		o := rec.ops[i]
		if o.verb != lookUp && o.object == 0 {
			o.object = owners[o.key]
		}
		if o.verb != lookUp && (o.object == 0 || ended[o.object]) {
			continue
		}
		a, err := r.observe(ctx, n, tx, rec, o)
		if err != nil {
			return fmt.Errorf("%v: %w", o, err)
		}
		if o.verb == lookUp {
			owners[o.key] = a.Owner
		}
		ended[o.object] = o.End && a.Refusal == ""
		if len(rec.runs) == 1 {
			sleep(n, o.pause)
		}
		next := o.ifNo
		if a.yes(o.verb) {
			next = o.ifYes
		}
		switch next {
		case skipNext:
			i++
		case commit:
			return nil
		case giveUp:
			return errGivesUp
		}
	}
	return nil
}

func (r *runner) prefix() string         { return fmt.Sprint("r", r.round.number) }
func (r *runner) nameOf(o object) string { return r.prefix() + "/" + o.String() }

// observe runs an operation, and records its answer.
func (r *runner) observe(ctx context.Context, n rig.Node, c group.Caller, rec *record, o op) (a answer, err error) {
	t, name := r.typeOf(o.object), r.nameOf(o.object)
	switch o.verb {
	case read:
		a, err = t.read.Call(ctx, c, name)
	case survey:
		a, err = t.survey.Call(ctx, c, name)
	case write:
		a, err = t.write.Call(ctx, c, name, o.change)
	case create:
		err = n.AddConsensusGroup(ctx, name, 3, t.Definition)
	case lookUp:
		a.Owner, err = r.ownerOf(ctx, c, o.key)
	}
	if o.verb != lookUp && o.verb != create {
		a.Refusal, err = classify(err)
	}
	r.answered = append(r.answered, r.tick())
	if err == nil {
		rec.seen = append(rec.seen, observation{o, a, r.tick()})
	}
	return a, err
}

func (r *runner) ownerOf(ctx context.Context, c group.Caller, k key) (owner object, err error) {
	hit, found, err := r.byKey.Get(ctx, c, seat{k, r.prefix()}.uniqueKey())
	if found {
		_, err = fmt.Sscanf(hit.Object, r.prefix()+"/o%d", &owner)
	}
	return owner, err
}

func (r *runner) transact(ctx context.Context, n rig.Node, rec *record) error {
	var steps []group.Step
	for _, o := range rec.ops {
		if t := r.typeOf(o.object); o.verb == read {
			steps = append(steps, t.read.On(r.nameOf(o.object)))
		} else {
			steps = append(steps, t.write.On(r.nameOf(o.object), o.change))
		}
	}
	if err := group.Transact(ctx, n.Node, steps...); err != nil {
		return err
	}
	for i, s := range steps {
		rec.seen = append(rec.seen, observation{rec.ops[i], s.(*group.StepOf[answer]).Result(), r.tick()})
	}
	return nil
}

// classify separates the errors that are answers from all others.
func classify(err error) (refusal, error) {
	switch {
	case errors.Is(err, group.ErrDuplicate):
		return duplicate, nil
	case errors.Is(err, errRefused):
		return refused, nil
	case errors.Is(err, group.ErrNoGroup) && group.OutcomeOf(err) != group.Unknown:
		return noGroup, nil
	}
	return "", err
}

// clock formats a time in milliseconds.
func clock(at int64) string { return fmt.Sprintf("%.1f", float64(at)/1e6) }

func (rec *record) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "[%d] %s to %s ms, caller %d on %s: ", rec.id, clock(rec.from), clock(rec.to), rec.caller, rec.node)
	switch {
	case rec.kind == function:
		fmt.Fprintf(&b, "Atomically%s, %d runs, at", when(rec.rolledBack, " returns an error"), len(rec.runs))
		for _, at := range rec.runs[:min(len(rec.runs), 12)] {
			b.WriteString(" " + clock(at))
		}
	case rec.seen == nil:
		fmt.Fprint(&b, rec.call, when(rec.refusal != "", " => ", rec.refusal))
	case rec.kind == transaction:
		b.WriteString("Transact")
	}
	for _, s := range rec.seen {
		fmt.Fprintf(&b, "%s%v %v", when(rec.kind != plain, "\n        ", clock(s.at), " "), s.op, s.answer)
	}
	if rec.kind == function && rec.err != nil {
		fmt.Fprintf(&b, "\n        of %.600s", rec.call)
	}
	return b.String() + when(rec.err != nil, "\n        FAILS: ", rec.err)
}
