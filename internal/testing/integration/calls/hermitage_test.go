package calls_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

func TestHermitageG0WriteCycles(t *testing.T) {
	inHermitage(t, func(h *hermitage) {
		t1 := h.begin("", func(tx *hermitTx) { tx.put(1, 11).pause().put(2, 21) })
		t2 := h.begin("", func(tx *hermitTx) { tx.put(1, 12).pause().put(2, 22) })
		t1.commitsAtOnce("")
		h.has("[1=11 2=21]")
		t2.commitsAtOnce("") // it has seen nothing, so it simply comes second
		h.has("[1=12 2=22]")
	})
}

func TestHermitageG1aAbortedReads(t *testing.T) {
	inHermitage(t, func(h *hermitage) {
		t1 := h.begin("", func(tx *hermitTx) { tx.put(1, dirtyValue).put(2, dirtyValue).pause().abort() })
		t2 := h.begin("[1=10 2=20]", func(tx *hermitTx) { tx.read(everyRow).pause().read(everyRow) })
		h.has("[1=10 2=20]")
		t1.aborts()
		t2.commitsAtOnce("[1=10 2=20][1=10 2=20]")
		h.has("[1=10 2=20]")
	})
}

func TestHermitageG1bIntermediateReads(t *testing.T) {
	inHermitage(t, func(h *hermitage) {
		t1 := h.begin("", func(tx *hermitTx) { tx.put(1, dirtyValue).put(2, dirtyValue).pause().put(1, 11).put(2, 21) })
		t2 := h.begin("[1=10 2=20]", func(tx *hermitTx) { tx.read(everyRow).pause().read(everyRow) })
		t1.commitsAtOnce("")
		t2.runsAgain("[1=11 2=21][1=11 2=21]")
	})
}

func TestHermitageG1cCircularInformationFlow(t *testing.T) {
	inHermitage(t, func(h *hermitage) {
		t1 := h.begin("", func(tx *hermitTx) { tx.put(1, 11).pause().read(rowWithID(2)).pause() })
		t2 := h.begin("", func(tx *hermitTx) { tx.put(2, 22).pause().read(rowWithID(1)).pause() })
		t1.goesOn("[2=20]")
		t2.goesOn("[1=10]")
		t1.commitsAtOnce("[2=20]")
		t2.runsAgain("[1=11]")
		h.has("[1=11 2=22]")
	})
}

func TestHermitageOTVObservedTransactionVanishes(t *testing.T) {
	inHermitage(t, func(h *hermitage) {
		one, two := rowWithID(1), rowWithID(2)
		t1 := h.begin("", func(tx *hermitTx) { tx.put(1, 11).put(2, 19).pause() })
		t2 := h.begin("", func(tx *hermitTx) { tx.put(1, 12).pause().put(2, 18).pause() })
		t1.commitsAtOnce("")
		t3 := h.begin("[1=11]", func(tx *hermitTx) { tx.read(one).pause().read(two).pause().read(two).read(one) })
		t2.goesOn("")
		t3.goesOn("[1=11][2=19]")
		t2.commitsAtOnce("")
		t3.runsAgain("[1=12][2=18][2=18][1=12]")
	})
}

func TestHermitagePMPPredicateManyPreceders(t *testing.T) {
	inHermitage(t, func(h *hermitage) {
		t1 := h.begin("[]", func(tx *hermitTx) { tx.read(rowsWithValue(30)).pause().read(multiplesOf(3)) })
		h.commit("", func(tx *hermitTx) { tx.put(3, 30) })
		t1.runsAgain("[3=30][3=30]")
	})
}

func TestHermitagePMPWithWritePredicates(t *testing.T) {
	inHermitage(t, func(h *hermitage) {
		t1 := h.begin("[1=20 2=30]", func(tx *hermitTx) { tx.increase(everyRow, 10).pause() })
		t2 := h.begin("[2=20]", func(tx *hermitTx) { tx.delete(rowsWithValue(20)).pause().read(rowsWithValue(20)) })
		t1.commitsAtOnce("[1=20 2=30]")
		t2.runsAgain("[1=20][]")
		h.has("[2=30]")
	})
}

func TestHermitageP4LostUpdate(t *testing.T) {
	inHermitage(t, func(h *hermitage) {
		increment := func(tx *hermitTx) {
			for _, row := range tx.read(everyRow).pause().rows {
				tx.put(row.ID, row.Value+1)
			}
			tx.pause()
		}
		t1, t2 := h.begin("[1=10 2=20]", increment), h.begin("[1=10 2=20]", increment)
		t1.goesOn("[1=10 2=20]")
		t2.goesOn("[1=10 2=20]")
		t1.commitsAtOnce("[1=10 2=20]")
		t2.runsAgain("[1=11 2=21]")
		h.has("[1=12 2=22]")
	})
}

func TestHermitageGSingleReadSkew(t *testing.T) {
	inHermitage(t, func(h *hermitage) {
		t1 := h.begin("[1=10]", func(tx *hermitTx) { tx.read(rowWithID(1)).pause().read(rowWithID(2)) })
		h.commit("[1=10 2=20]", func(tx *hermitTx) { tx.read(everyRow).put(1, 12).put(2, 18) })
		t1.runsAgain("[1=12][2=18]")
	})
}

func TestHermitageGSingleWithPredicates(t *testing.T) {
	inHermitage(t, func(h *hermitage) {
		t1 := h.begin("[1=10 2=20]", func(tx *hermitTx) { tx.read(multiplesOf(5)).pause().read(multiplesOf(3)) })
		h.commit("[1=12]", func(tx *hermitTx) { tx.increase(rowsWithValue(10), 2) })
		t1.runsAgain("[2=20][1=12]")
	})
}

func TestHermitageGSingleWithAWritePredicate(t *testing.T) {
	inHermitage(t, func(h *hermitage) {
		t1 := h.begin("[1=10]", func(tx *hermitTx) { tx.read(rowWithID(1)).pause().delete(rowsWithValue(20)) })
		h.commit("[1=10 2=20]", func(tx *hermitTx) { tx.read(everyRow).put(1, 12).put(2, 18) })
		t1.runsAgain("[1=12][]")
		h.has("[1=12 2=18]")
	})
}

func TestHermitageG2ItemWriteSkew(t *testing.T) {
	inHermitage(t, func(h *hermitage) {
		// Each transaction changes its own row only if the other row is unchanged.
		change := func(own int, other hermitRow) func(*hermitTx) {
			return func(tx *hermitTx) {
				if slices.Contains(tx.read(rowWithID(other.ID)).rows, other) {
					tx.put(own, 0)
				}
				tx.pause()
			}
		}
		t1, t2 := h.begin("[2=20]", change(1, hermitRow{2, 20})), h.begin("[1=10]", change(2, hermitRow{1, 10}))
		t1.commitsAtOnce("[2=20]")
		t2.runsAgain("[1=0]")
		h.has("[1=0 2=20]")
	})
}

func TestHermitageG2WriteSkewWithPredicates(t *testing.T) {
	inHermitage(t, func(h *hermitage) {
		// Each transaction inserts a multiple of three only if there is none.
		insert := func(id, value int) func(*hermitTx) {
			return func(tx *hermitTx) {
				if len(tx.read(multiplesOf(3)).rows) == 0 {
					tx.put(id, value)
				}
				tx.pause()
			}
		}
		t1, t2 := h.begin("[]", insert(3, 30)), h.begin("[]", insert(4, 42))
		t1.commitsAtOnce("[]")
		t2.runsAgain("[3=30]")
		h.has("[1=10 2=20 3=30]")
	})
}

// This is the example of Fekete, O'Neil and O'Neil. The third transaction sees the second one but not the first, so the first must see the second.
func TestHermitageG2WithTwoAntiDependencyEdges(t *testing.T) {
	inHermitage(t, func(h *hermitage) {
		t1 := h.begin("[1=10 2=20]", func(tx *hermitTx) { tx.read(everyRow).pause().put(1, 0) })
		h.commit("[2=25]", func(tx *hermitTx) { tx.increase(rowWithID(2), 5) })
		h.commit("[1=10 2=25]", func(tx *hermitTx) { tx.read(everyRow) })
		t1.runsAgain("[1=10 2=25]")
		h.has("[1=0 2=25]")
	})
}

// dirtyValue is never committed. No run of any function may read it, not even one that is repeated.
const dirtyValue = 101

type hermitRow struct{ ID, Value int }

func (r hermitRow) String() string { return fmt.Sprintf("%d=%d", r.ID, r.Value) }

// A hermitWhere selects rows by key, through an index, or with a filter.
type hermitWhere struct{ ID, Value, Divisor int }

var everyRow = multiplesOf(1)

func rowWithID(id int) hermitWhere        { return hermitWhere{ID: id} }
func rowsWithValue(value int) hermitWhere { return hermitWhere{Value: value} }
func multiplesOf(divisor int) hermitWhere { return hermitWhere{Divisor: divisor} }

type hermitChange struct {
	Where  hermitWhere
	Add    int
	Delete bool
}

// A hermitage is one table on three nodes. If it has two objects, one has the odd IDs and the other has the even ones.
type hermitage struct {
	t       *testing.T
	ctx     context.Context
	objects []string
	callers []group.Caller
	begun   int
	running sync.WaitGroup

	put    *group.Operation[group.None, hermitRow, group.None]
	read   *group.Operation[group.None, hermitWhere, []hermitRow]
	change *group.Operation[group.None, hermitChange, []hermitRow]
}

func (h *hermitage) define() group.Type {
	d := group.DefineObject("hermitage", func() *group.None { return new(group.None) }).OnDemand(group.OnDemand{})
	table := group.Table(d, "rows", func(r hermitRow) int { return r.ID })
	byValue := group.Index(table, "value", func(r hermitRow) int { return r.Value })
	read := func(m group.Meta, _ *group.None, where hermitWhere) ([]hermitRow, error) {
		rows := table.In(m).Only(where.ID)
		if where.Value != 0 {
			rows = byValue.In(m).Only(where.Value)
		} else if where.Divisor != 0 {
			rows = table.In(m).Filter(func(r hermitRow) bool { return r.Value%where.Divisor == 0 })
		}
		page, err := rows.Page("", 10)
		return page.Rows, err
	}
	h.read = group.QueryWithMeta(d, "read", read)
	h.put = group.CommandWithMeta(d, "put", func(m group.Meta, _ *group.None, r hermitRow) (group.None, error) {
		return group.None{}, table.In(m).Put(r)
	})
	h.change = group.CommandWithMeta(d, "change", func(m group.Meta, _ *group.None, c hermitChange) ([]hermitRow, error) {
		rows, err := read(m, nil, c.Where)
		for i := 0; i < len(rows) && err == nil; i++ {
			if c.Delete {
				_, err = table.In(m).Delete(rows[i].ID)
			} else {
				rows[i].Value += c.Add
				err = table.In(m).Put(rows[i])
			}
		}
		return rows, err
	})
	return d
}

func inHermitage(t *testing.T, test func(*hermitage)) {
	for _, objects := range [][]string{{"all"}, {"even", "odd"}} {
		t.Run(strings.Join(objects, " and "), func(t *testing.T) {
			fleettest.Synctest(t, func(t *testing.T) {
				ctx, cancel := context.WithCancel(patiently(t))
				h := &hermitage{t: t, ctx: ctx, objects: objects}
				defer h.running.Wait()
				defer cancel()
				for _, node := range fleettest.Start(t, 3, h.define()).Nodes() {
					h.callers = append(h.callers, node)
				}
				noErrors(t, h.outside().put(1, 10).put(2, 20).err)
				test(h)
			})
		})
	}
}

// outside returns a hermitTx whose calls are plain ones.
func (h *hermitage) outside() *hermitTx { return &hermitTx{h: h, caller: h.callers[0]} }

func (h *hermitage) has(want string) {
	h.t.Helper()
	if tx := h.outside().read(everyRow); tx.seen != want || tx.err != nil {
		h.t.Fatalf("the rows are %s (%v), want %s", tx.seen, tx.err, want)
	}
}

// A hermitTx is one run of a function. After an error it makes no more calls.
type hermitTx struct {
	h      *hermitage
	caller group.Caller
	wait   func()      // nil in a run that does not pause
	rows   []hermitRow // that the last statement has returned
	seen   string      // the rows of all statements
	err    error
}

func (tx *hermitTx) pause() *hermitTx {
	if tx.wait != nil {
		tx.wait()
	}
	return tx
}

var errHermitAborts = errors.New("the function aborts")

func (tx *hermitTx) abort() { tx.err = errHermitAborts }

func (tx *hermitTx) put(id, value int) *hermitTx {
	if h := tx.h; tx.err == nil {
		_, tx.err = h.put.Call(h.ctx, tx.caller, h.objects[id%len(h.objects)], hermitRow{id, value})
	}
	return tx
}

func (tx *hermitTx) read(where hermitWhere) *hermitTx {
	return tx.statement(where, func(name string) ([]hermitRow, error) { return tx.h.read.Call(tx.h.ctx, tx.caller, name, where) })
}

func (tx *hermitTx) increase(where hermitWhere, by int) *hermitTx {
	return tx.change(hermitChange{Where: where, Add: by})
}

func (tx *hermitTx) delete(where hermitWhere) *hermitTx {
	return tx.change(hermitChange{Where: where, Delete: true})
}

func (tx *hermitTx) change(c hermitChange) *hermitTx {
	return tx.statement(c.Where, func(name string) ([]hermitRow, error) { return tx.h.change.Call(tx.h.ctx, tx.caller, name, c) })
}

// statement calls each object that may have such rows, and notes the rows that they return.
func (tx *hermitTx) statement(where hermitWhere, call func(name string) ([]hermitRow, error)) *hermitTx {
	tx.rows = nil
	for i, name := range tx.h.objects {
		if tx.err != nil || where.ID != 0 && where.ID%len(tx.h.objects) != i {
			continue
		}
		rows, err := call(name)
		tx.rows, tx.err = append(tx.rows, rows...), err
	}
	if slices.ContainsFunc(tx.rows, func(r hermitRow) bool { return r.Value == dirtyValue }) {
		tx.h.t.Errorf("a dirty read returns %v", tx.rows)
	}
	slices.SortFunc(tx.rows, func(a, b hermitRow) int { return a.ID - b.ID })
	tx.seen += fmt.Sprint(tx.rows)
	return tx
}

// A hermitSession is a call of Atomically that runs only while the test waits for it.
type hermitSession struct {
	h      *hermitage
	paused chan *hermitTx // closed when Atomically has returned
	resume chan struct{}
	runs   int // without the one that fleettest discards
	seen   string
	err    error
}

// start calls Atomically, on another node each time. Only the first run that counts stops at its pauses.
func (h *hermitage) start(body func(*hermitTx)) *hermitSession {
	s := &hermitSession{h: h, paused: make(chan *hermitTx, 1), resume: make(chan struct{}), runs: -1}
	node := h.callers[h.begun%len(h.callers)]
	h.begun++
	h.running.Go(func() {
		defer close(s.paused)
		s.seen, s.err = group.Atomically(h.ctx, node, func(caller group.Caller) (string, error) {
			tx := &hermitTx{h: h, caller: caller}
			if s.runs++; s.runs == 1 {
				tx.wait = func() { s.wait(tx) }
			}
			body(tx)
			return tx.seen, tx.err
		})
	})
	return s
}

func (s *hermitSession) wait(tx *hermitTx) {
	select {
	case s.paused <- tx:
	case <-s.h.ctx.Done():
	}
	select {
	case <-s.resume:
	case <-s.h.ctx.Done():
	}
}

// begin runs a function until its first pause, by when it must have seen the given rows.
func (h *hermitage) begin(seen string, body func(*hermitTx)) *hermitSession {
	h.t.Helper()
	s := h.start(body)
	s.pausesWith(seen)
	return s
}

// commit runs a whole function, which must not have a conflict.
func (h *hermitage) commit(seen string, body func(*hermitTx)) {
	h.t.Helper()
	h.start(body).ends(1, seen, nil)
}

// goesOn runs the function until its next pause.
func (s *hermitSession) goesOn(seen string) {
	s.h.t.Helper()
	s.resume <- struct{}{}
	s.pausesWith(seen)
}

func (s *hermitSession) pausesWith(seen string) {
	s.h.t.Helper()
	if tx := <-s.paused; tx == nil {
		s.h.t.Fatalf("the transaction ends before its pause: %v", s.err)
	} else if tx.seen != seen || tx.err != nil {
		s.h.t.Fatalf("the function has seen %q (%v), want %q", tx.seen, tx.err, seen)
	}
}

func (s *hermitSession) commitsAtOnce(seen string) { s.h.t.Helper(); s.ends(1, seen, nil) }
func (s *hermitSession) runsAgain(seen string)     { s.h.t.Helper(); s.ends(2, seen, nil) }
func (s *hermitSession) aborts()                   { s.h.t.Helper(); s.ends(1, "", errHermitAborts) }

// ends lets the function finish, and checks how often it has run and what its last run has seen.
func (s *hermitSession) ends(runs int, seen string, err error) {
	s.h.t.Helper()
	close(s.resume)
	if <-s.paused != nil {
		s.h.t.Fatal("the function has a pause that the test has not used")
	}
	if s.runs != runs || s.seen != seen || !errors.Is(s.err, err) {
		s.h.t.Fatalf("it returns %q, %v after %d runs, want %q, %v after %d", s.seen, s.err, s.runs, seen, err, runs)
	}
}
