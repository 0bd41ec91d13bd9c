package work

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// A service is something that work needs. Several of them make a set.
type service uint8

const (
	provider  service = 1 << iota // takes payments
	renewals                      // the command of the timers, which a bad deploy breaks
	desk                          // a group that answers questions
	warehouse                     // takes the items of the consumer

	allServices = warehouse<<1 - 1
)

var services = []service{provider, renewals, desk, warehouse}

func (s service) String() string {
	var names []string
	for i, name := range []string{"provider", "renewals", "desk", "warehouse"} {
		if s&services[i] != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}

const (
	deskName      = "desk"
	paymentAction = "charge"
	amount        = 1000 // of every invoice
	maxStateBytes = 4 << 10
	renewAfter    = 10 * time.Second
	trialTime     = time.Minute // the RemoveAfter of a trial
)

// The sizes of receipts that cannot be recorded.
const overStateLimit, overCommandLimit = 2 * maxStateBytes, 1<<20 + 1

// A job is the argument of a command, and of all work that the command starts.
type job struct {
	Do     verb
	ID     int
	Key    string // of the payment to start or to cancel
	Cancel int    // the ID of a timer
	Owner  int    // of the state that has accepted the job
}

// A state belongs to one object of a name. Owner is the ID of that object's first job.
type state struct {
	Owner   int
	Done    []int // the jobs whose results have arrived
	Receipt []byte
}

type receipt struct {
	Job  job
	Text []byte
}

// A picture is what a query shows of an account.
type picture struct {
	Owner int
	Done  []int
	Log   []job
}

// A build can differ from the first one in two ways. No deploy to all zones takes either of them back.
type build struct {
	Renames bool // a field of the invoices
	Exports bool // it has the consumer
}

type (
	invoice        struct{ Job, Cents int }
	renamedInvoice struct{ Job, Amount int }
)

// A statement is a result that contains a row.
type statement[R any] struct {
	Invoice R
	Padding []byte
}

// An outside is the world around the fleet. The simulator runs one goroutine at a time, so it needs no lock.
type outside struct {
	down     service
	receipts map[int]int // the sizes of those that are too large, by job

	// These say what has happened during the present step.
	charged         map[int]int // how often
	asked, exported map[int]bool
	stray           string // describes a result that has reached another object
}

func (o *outside) works(s service) bool { return o.down&s == 0 }

func (o *outside) forgetStep() {
	o.charged, o.asked, o.exported = make(map[int]int), make(map[int]bool), make(map[int]bool)
}

var errDown = errors.New("the service is down")

// A program is a build as types. Its functions return the amount of an invoice as a caller with that build reads it.
type program struct {
	build
	types []group.Type
	look  *group.Operation0[state, picture]
	trial *group.Operation0[int, group.None] // sets a timer that always fails

	submit func(ctx context.Context, c group.Caller, name string, j job, asFunction bool) (int, error)
	bill   func(ctx context.Context, c group.Caller, name string, padding int) (int, error)
}

func (o *outside) newProgram(b build) *program {
	if b.Renames {
		return declare[renamedInvoice](o, b, func(id int) renamedInvoice { return renamedInvoice{id, amount} },
			func(r renamedInvoice) (int, int) { return r.Job, r.Amount })
	}
	return declare[invoice](o, b, func(id int) invoice { return invoice{id, amount} },
		func(r invoice) (int, int) { return r.Job, r.Cents })
}

func declare[R any](o *outside, b build, issue func(id int) R, fields func(R) (id, cents int)) *program {
	d := group.DefineObject("account", func() *state { return new(state) }).OnDemand(group.OnDemand{})
	d.KeepHistory(24 * time.Hour).MaxStateBytes(maxStateBytes)
	invoices := group.Table(d, "invoices", func(r R) int { id, _ := fields(r); return id })
	if b.Renames {
		invoices.Renamed("Cents", "Amount")
	}
	p := &program{build: b}
	accept := o.declareWork(d, p, func(m group.Meta, id int) error { return invoices.In(m).Put(issue(id)) })
	submit := group.CommandWithMeta(d, "submit", func(m group.Meta, s *state, j job) (R, error) {
		return issue(j.ID), accept(m, s, j)
	})
	bill := group.Query(d, "bill", func(_ *state, padding int) (statement[R], error) {
		return statement[R]{issue(0), make([]byte, padding)}, nil
	})
	p.submit = func(ctx context.Context, c group.Caller, name string, j job, asFunction bool) (_ int, err error) {
		var got R
		if key := strconv.Itoa(j.ID); asFunction {
			got, err = group.AtomicallyWithKey(ctx, c, d.KeyIn(name, key), func(tx group.Caller) (R, error) {
				return submit.Call(ctx, tx, name, j)
			})
		} else {
			got, err = submit.Call(ctx, c, name, j, group.WithKey(key))
		}
		_, cents := fields(got)
		return cents, err
	}
	p.bill = func(ctx context.Context, c group.Caller, name string, padding int) (int, error) {
		got, err := bill.Call(ctx, c, name, padding)
		_, cents := fields(got.Invoice)
		return cents, err
	}
	return p
}

// declareWork declares all that does not depend on the type of the rows, and returns the command that accepts a job.
// Every command writes a row, so a canary that renames a field can run none of them.
func (o *outside) declareWork(
	d *group.Definition[state], p *program, writeRow func(m group.Meta, id int) error,
) func(group.Meta, *state, job) error {
	record := func(m group.Meta, s *state, j job) (group.None, error) {
		if j.Owner != s.Owner {
			o.stray = fmt.Sprintf("that of job %d of object %d reaches object %d", j.ID, j.Owner, s.Owner)
		}
		s.Done = append(s.Done, j.ID)
		return group.None{}, writeRow(m, j.ID)
	}
	paid := group.CommandWithMeta(d, "paid", func(m group.Meta, s *state, r receipt) (group.None, error) {
		s.Receipt = r.Text
		return record(m, s, r.Job)
	})
	charge := group.Effect(d, paymentAction, func(_ context.Context, _ group.Caller, _ string, j job) error {
		if !o.works(provider) {
			return errDown
		}
		o.charged[j.ID]++
		return paid.Finish(receipt{j, make([]byte, o.receipts[j.ID])})
	})
	renewal := group.CommandWithMeta(d, "renewal", func(m group.Meta, s *state, j job) (group.None, error) {
		if !o.works(renewals) {
			return group.None{}, errDown
		}
		return record(m, s, j)
	})
	answered := group.CommandWithMeta(d, "answered",
		func(m group.Meta, s *state, r group.Reply[job, group.None]) (group.None, error) {
			return record(m, s, r.Arg)
		})
	desks, question := o.declareDesk()
	p.types = []group.Type{d, desks, p.declareTrials()}
	log := o.declareLog(d, p)

	return func(m group.Meta, s *state, j job) error {
		if s.Owner == 0 {
			s.Owner = j.ID
		}
		j.Owner = s.Owner
		_, err := log.In(m).Append(j)
		err = errors.Join(err, writeRow(m, j.ID))
		switch j.Do {
		case pay:
			return errors.Join(err, charge.Do(m, j.Key, j))
		case renew:
			return errors.Join(err, renewal.Schedule(m, strconv.Itoa(j.ID), m.Now().Add(renewAfter), j))
		case ask:
			return errors.Join(err, group.Ask(m, question, deskName, j, answered))
		case cancel:
			charge.Cancel(m, j.Key)
			renewal.Cancel(m, strconv.Itoa(j.Cancel))
		case end:
			group.End(m)
		}
		return err
	}
}

func (o *outside) declareLog(d *group.Definition[state], p *program) *group.StreamOf[job] {
	log := group.Stream[job](d, "log")
	if p.Exports {
		group.Consume(log, "export", func(_ context.Context, _ group.Caller, _ string, items []group.Item[job]) error {
			if !o.works(warehouse) {
				return errDown
			}
			for _, item := range items {
				o.exported[item.Value.ID] = true
			}
			return nil
		})
	}
	p.look = group.Query0WithMeta(d, "look", func(m group.Meta, s *state) (picture, error) {
		shown := picture{Owner: s.Owner, Done: s.Done}
		page, err := log.In(m).Read(group.Position{}, 100)
		for _, item := range page.Items {
			shown.Log = append(shown.Log, item.Value)
		}
		return shown, err
	})
	return log
}

func (o *outside) declareDesk() (group.Type, *group.Operation[int, job, group.None]) {
	d := group.DefineObject("desk", func() *int { return new(int) })
	return d, group.Command(d, "question", func(_ *int, j job) (group.None, error) {
		if !o.works(desk) { // with any ordinary error, the question would get that as its answer
			return group.None{}, fmt.Errorf("%w: %w", errDown, group.ErrTooManyPending)
		}
		o.asked[j.ID] = true
		return group.None{}, nil
	})
}

func (p *program) declareTrials() group.Type {
	d := group.DefineObject("trial", func() *int { return new(int) }).OnDemand(group.OnDemand{RemoveAfter: trialTime})
	convert := group.Command0(d, "convert", func(*int) (group.None, error) { return group.None{}, errDown })
	p.trial = group.Command0WithMeta(d, "begin", func(m group.Meta, _ *int) (group.None, error) {
		return group.None{}, convert.Schedule(m, "", m.Now())
	})
	return d
}
