package replay

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

const typeName = "thing"

// A build describes one version of the program that the groups run.
type build struct {
	object, tables, onDemand bool
	history, removeAfter     time.Duration
	historyBytes             int64
	edition, wrapping        int
}

const (
	firstEdition   = iota
	secondEdition  // adds a field, a table, an index, an operation and a behavior
	rekeyedEdition // gives the rows other keys
	alienEdition   // cannot read the state of the others
)

const (
	bare = iota
	embedded
	unwrappable
	hidden // package rsm sees a raw machine
)

type (
	embedder  struct{ group.Machine }
	unwrapper struct{ embedder }
	hider     struct{ embedder }
)

func (u unwrapper) Unwrap() group.Machine { return u.Machine }

// A command is a script of actions. Timers and messages carry the action Then.
type script struct{ Actions []action }

type action struct {
	Verb, Then, N, Size int
	To                  string
}

const (
	add = iota
	write
	putRow
	deleteRow
	appendItem
	fail
	refuse
	setsTimer
	recur
	cancelTimer
	startEffect
	cancelEffect
	send
	ask
	inspect
	end
	crash
	verbs
	// Only histories with large data use the following verbs.
	putRows
	scheduleMany
	largeResult
	appendItems
	flood
)

const plannedPanic = "the script says so"

type row struct {
	ID, Color int
	Text      string
}

type firstState struct {
	Count int
	Text  string
}

type secondState struct {
	Count int
	Text  string
	Extra int
}

type alienState struct {
	Count string
	Text  string
}

func (s *firstState) add(n int) *string  { s.Count += n; return &s.Text }
func (s *secondState) add(n int) *string { s.Count, s.Extra = s.Count+n, n; return &s.Text }
func (s *alienState) add(n int) *string  { s.Count = strconv.Itoa(n); return &s.Text }

// A application is a build's type, and the handles with which its scripts act.
type application[S any] struct {
	build
	add          func(*S, int) (text *string)
	run, novel   *group.Operation[S, script, string]
	hear         *group.Operation[S, group.Reply[script, string], string]
	read         *group.Operation[S, int, string]
	notify       *group.Action[S, int]
	rows, extras *group.TableOf[int, row]
	colors       *group.IndexOf[int, row]
	events       *group.StreamOf[string]
	group.Type
}

// A variant is a build with or without global indexes.
type variant struct {
	build
	global bool
}

var types = make(map[variant]group.Type)

func (w *world) typeOf(of build) group.Type {
	b := variant{of, w.global}
	if types[b] == nil {
		switch b.edition {
		case secondEdition:
			types[b] = define(b, (*secondState).add).Type
		case alienEdition:
			types[b] = define(b, (*alienState).add).Type
		default:
			types[b] = define(b, (*firstState).add).Type
		}
	}
	return types[b]
}

func define[S any](b variant, add func(*S, int) *string) *application[S] {
	d := group.Define(typeName, func() *S { return new(S) })
	p := &application[S]{build: b.build, add: add}
	if b.object {
		d = group.DefineObject(typeName, func() *S { return new(S) }).MaxStateBytes(2000)
	}
	if p.tables = b.object && b.tables; p.tables {
		p.defineTables(d)
	}
	if b.object && b.global {
		p.defineGlobalIndexes(d)
	}
	if b.object && b.history > 0 {
		d.KeepHistory(b.history).MaxHistoryBytes(b.historyBytes)
	}
	if b.onDemand {
		d.OnDemand(group.OnDemand{RemoveAfter: b.removeAfter})
	}
	d.KeepKeys(2*time.Minute, 5)
	p.run = group.CommandWithMeta(d, "run", p.runScript)
	if p.novel = p.run; b.edition == secondEdition {
		p.novel = group.CommandWithMeta(d.Behavior(1), "novel", p.runScript)
	}
	p.hear = group.Command(d, "hear", func(s *S, r group.Reply[script, string]) (string, error) {
		add(s, len(r.Result)+len(r.Error))
		return r.From, nil
	})
	p.read = group.QueryWithMeta(d, "read", p.query)
	p.notify = group.Effect(d, "notify", func(context.Context, group.Caller, string, int) error { return nil })
	if p.Type = d; b.wrapping != bare {
		p.Type = group.RawType(typeName, func() group.Machine {
			e := embedder{d.NewMachine()}
			return []group.Machine{embedded: e, unwrappable: unwrapper{e}, hidden: hider{e}}[b.wrapping]
		})
	}
	return p
}

func (p *application[S]) defineTables(d *group.Definition[S]) {
	p.rows = group.Table(d, "rows", func(r row) int {
		if p.edition == rekeyedEdition {
			return -r.ID
		}
		return r.ID
	})
	p.colors = group.Index(p.rows, "colors", func(r row) int { return r.Color })
	if p.extras = p.rows; p.edition == secondEdition {
		p.extras = group.Table(d, "extras", func(r row) int { return r.ID })
		p.colors = group.Index(p.rows, "sizes", func(r row) int { return len(r.Text) })
	}
	p.events = group.Stream[string](d, "events").KeepLast(6)
	group.Consume(p.events, "audit", func(context.Context, group.Caller, string, []group.Item[string]) error { return nil })
}

func (p *application[S]) runScript(m group.Meta, s *S, all script) (result string, err error) {
	if p.wrapping != bare && m.Rules < objectsVersion { // the Meta cannot pass a wrapper yet
		all.Actions = []action{{Verb: add, N: 1}}
	}
	for _, a := range all.Actions {
		switch a.Verb {
		case inspect:
			token, _ := group.TokenName(m)
			pending, _ := p.run.Timers(m)
			result += fmt.Sprint(token, len(pending), m.Index, m.Time.UnixNano(), m.Rules, m.Behavior)
		case largeResult:
			result += strings.Repeat("r", a.Size)
		default:
			err = p.act(m, s, a)
		}
		if err != nil {
			return "", err
		}
	}
	return result + fmt.Sprintf("%.5v", *s), nil
}

func (p *application[S]) act(m group.Meta, s *S, a action) (err error) {
	key, later := strconv.Itoa(a.N%3), m.Time.Add(time.Duration(a.N)*time.Second)
	then := script{[]action{{Verb: a.Then, N: a.N + 1, Size: a.Size, To: a.To}}}
	switch a.Verb {
	case add:
		p.add(s, a.N)
	case write:
		*p.add(s, 0) = strings.Repeat(key, a.Size)
	case fail:
		return errors.New("it fails" + strings.Repeat("!", a.Size))
	case refuse:
		return fmt.Errorf("not now: %w", group.ErrOverloaded)
	case setsTimer:
		return p.novel.Schedule(m, key, later, then)
	case recur:
		return p.run.ScheduleEvery(m, key, later, time.Duration(1+a.N)*3*time.Second, then)
	case scheduleMany:
		for i := 0; i < a.N && err == nil; i++ {
			err = p.run.Schedule(m, strconv.Itoa(i), later.Add(100*time.Hour), script{})
		}
	case flood: // it passes on only the text of the refusal
		for i := 0; p.object && m.Rules >= objectsVersion; i++ {
			if err = p.run.Send(m, a.To, script{}); a.N == 0 && err == nil {
				err = p.notify.Do(m, strconv.Itoa(i), i)
			}
			if err != nil {
				return errors.New(err.Error())
			}
		}
	case cancelTimer:
		p.run.Cancel(m, key)
	case startEffect:
		return p.notify.Do(m, key, a.N)
	case cancelEffect:
		p.notify.Cancel(m, key)
	case send:
		return p.run.Send(m, a.To, then)
	case ask:
		return group.Ask(m, p.run, a.To, then, p.hear)
	case end:
		group.End(m)
	case crash:
		if p.object && m.Rules >= objectsVersion { // a state machine would stop
			panic(plannedPanic)
		}
	default:
		return p.changeTables(m, a)
	}
	return err
}

func (p *application[S]) changeTables(m group.Meta, a action) (err error) {
	switch {
	case !p.tables:
	case a.Verb == putRow && a.N%4 == 0:
		err = p.extras.In(m).Put(row{a.N, a.Then, strings.Repeat("e", a.Size)})
	case a.Verb == putRow:
		err = p.rows.In(m).Put(row{a.N, a.Then, strings.Repeat("p", a.Size)})
	case a.Verb == deleteRow:
		_, err = p.rows.In(m).Delete(a.N)
	case a.Verb == appendItem:
		_, err = p.events.In(m).Append(strconv.Itoa(a.N))
	case a.Verb == appendItems:
		for i := 0; i < a.N && err == nil; i++ {
			_, err = p.events.In(m).Append(strings.Repeat("i", a.Size))
		}
	case a.Verb == putRows:
		for id := 0; id < a.N && err == nil; id++ {
			err = p.rows.In(m).Put(row{id, a.Then, strings.Repeat(strconv.Itoa(a.Then%10), a.Size)})
		}
	}
	return err
}

func (p *application[S]) query(m group.Meta, s *S, n int) (string, error) {
	text := fmt.Sprintf("%.5v %d %d %d", *s, m.Index, m.Time.UnixNano(), m.Behavior)
	switch {
	case n == 0:
		return "", errors.New("the query fails")
	case !p.tables || n == 1:
		return text, nil
	case n == 2 && m.Rules >= objectsVersion:
		panic(plannedPanic)
	}
	rows := p.rows.In(m).Range
	if n%2 == 0 {
		rows = p.colors.In(m)
	}
	for r, err := range rows.Take(12).All() {
		if err != nil {
			return "", err
		}
		text += fmt.Sprintf(" %d:%d:%d", r.ID, r.Color, len(r.Text))
	}
	return text, nil
}

// An encoder is a group.Caller that only keeps the bytes of the call.
type encoder struct {
	group.Caller
	call []byte
}

func (e *encoder) Command(_ context.Context, _ string, call []byte, _ ...group.CallOption) ([]byte, error) {
	e.call = append(e.call, call...)
	return nil, errors.ErrUnsupported
}

func (e *encoder) Query(ctx context.Context, name string, call []byte, _ ...group.CallOption) ([]byte, error) {
	return e.Command(ctx, name, call)
}

var client = define(variant{}, (*firstState).add)

func encode[A any](operation *group.Operation[firstState, A, string], arg A) []byte {
	var e encoder
	_, _ = operation.Call(context.Background(), &e, "any", arg)
	return e.call
}
