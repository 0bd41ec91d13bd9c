package points

import (
	"errors"
	"strconv"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// A kind is a type of objects. Boxes have no global index, because its upkeep would wake them after a restore.
type kind string

const (
	account kind = "account" // has money, rows and history
	ticket  kind = "ticket"  // has a unique key, and ends
	box     kind = "box"     // sends messages and sets timers
)

var kinds = []kind{account, ticket, box}

const (
	rowCount = 48
	largeRow = 32 << 10
)

// A change is the argument of a command. It applies only to the version that it follows, so it can be repeated without
// an idempotency key, which would let every ended object linger.
type change struct {
	ID, Follows int

	Amount int
	Fills  bool // it writes all rows, and makes them large

	Key  int
	Ends bool

	To    string        // gets a message
	After time.Duration // of a timer
}

type state struct {
	Last     int // the ID of the last change, or 0
	Balance  int
	Key      int
	RowBytes int
	Got      []int // the changes whose messages and timers have arrived
}

type row struct {
	ID, Change int
	Padding    []byte
}

// A picture is what a query shows of an object.
type picture struct {
	content
	Got []int
}

var errOutOfOrder = errors.New("the object has another version than the change follows")

// An outside is the world around one fleet. The simulator runs one goroutine at a time, so it needs no lock.
type outside struct {
	acts    func()       // is called by each command
	arrived map[int]bool // the changes whose messages and timers have run
}

type operations struct {
	change *group.Operation[state, change, group.None]
	look   *group.Operation0[state, picture]
}

// A program is a build as types.
type program struct {
	indexed bool // the rows of accounts have an index
	types   []group.Type
	of      map[kind]operations
	keys    *group.GlobalIndexOf[int, state]
}

func (o *outside) newProgram(indexed bool) *program {
	p := &program{indexed: indexed, of: make(map[kind]operations)}
	o.declareAccounts(p)
	o.declareTickets(p)
	o.declareBoxes(p)
	return p
}

func define(k kind) *group.Definition[state] {
	return group.DefineObject(string(k), func() *state { return new(state) }).OnDemand(group.OnDemand{}).
		Errors(errOutOfOrder)
}

// declare adds the operations that all kinds have. rows is nil for a kind without a table.
func (o *outside) declare(
	p *program, k kind, d *group.Definition[state], rows *group.TableOf[int, row],
	apply func(group.Meta, *state, change) error,
) {
	command := func(m group.Meta, s *state, c change) (none group.None, _ error) {
		o.acts()
		switch {
		case c.ID == 0, s.Last == c.ID:
			return none, nil
		case s.Last == c.Follows, c.Ends && s.Last == 0:
			s.Last = c.ID
			return none, apply(m, s, c)
		}
		return none, errOutOfOrder
	}
	look := func(m group.Meta, s *state) (picture, error) {
		shown := picture{content{Last: s.Last, Balance: s.Balance, Key: s.Key}, s.Got}
		if rows == nil {
			return shown, nil
		}
		for w, err := range rows.In(m).All() {
			if err != nil {
				return shown, err
			}
			shown.Rows[w.ID] = w.Change
		}
		return shown, nil
	}
	p.of[k] = operations{group.CommandWithMeta(d, "change", command), group.Query0WithMeta(d, "look", look)}
	p.types = append(p.types, d)
}

func (o *outside) declareAccounts(p *program) {
	d := define(account).KeepHistory(24 * time.Hour)
	rows := group.Table(d, "rows", func(w row) int { return w.ID })
	if p.indexed {
		group.Index(rows, "changes", func(w row) int { return w.Change })
	}
	o.declare(p, account, d, rows, func(m group.Meta, s *state, c change) (err error) {
		if s.Balance += c.Amount; c.Fills {
			s.RowBytes = largeRow
		}
		written, deleted := c.rows()
		for _, id := range written {
			err = errors.Join(err, rows.In(m).Put(row{id, c.ID, make([]byte, s.RowBytes)}))
		}
		_, undeleted := rows.In(m).Delete(deleted)
		return errors.Join(err, undeleted)
	})
}

// rows returns the rows that a change of an account writes, and the one that it then deletes.
func (c change) rows() (written []int, deleted int) {
	for id := range rowCount {
		if c.Fills || id == c.ID%rowCount {
			written = append(written, id)
		}
	}
	return written, c.ID * 7 % (rowCount / 6) // few, so that a large table stays large
}

func (o *outside) declareTickets(p *program) {
	d := define(ticket)
	p.keys = group.GlobalStateIndex(d, "keys", func(s state) int { return s.Key })
	p.keys.Where(func(s state) bool { return s.Key != 0 }).Unique().Shards(2)
	o.declare(p, ticket, d, nil, func(m group.Meta, s *state, c change) error {
		if s.Key = c.Key; c.Ends {
			group.End(m)
		}
		return nil
	})
}

func (o *outside) declareBoxes(p *program) {
	d := define(box)
	arrive := group.Command(d, "arrive", func(s *state, id int) (group.None, error) {
		o.acts()
		s.Got, o.arrived[id] = append(s.Got, id), true
		return group.None{}, nil
	})
	o.declare(p, box, d, nil, func(m group.Meta, _ *state, c change) error {
		if c.To != "" {
			return arrive.Send(m, c.To, c.ID)
		}
		return arrive.Schedule(m, strconv.Itoa(c.ID), m.Now().Add(c.After), c.ID)
	})
}
