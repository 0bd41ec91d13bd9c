// Package ledger is an application with history, for the test that rewinds a bad deploy. Command ledgernode hosts it.
package ledger

import (
	"errors"
	"os"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// Build stands for different builds of the application. A node sets it before it starts.
var Build struct {
	Bug  bool   // deposits damage rows
	Gate string // a directory, see awaitGate
}

// A ledger starts with Rows rows. Damage to GateRow holds up a rewind.
const (
	Rows    = 20
	GateRow = Rows - 1
)

// The state and the rows of a ledger, and the arguments and results of its operations.
type (
	State struct{ Deposits int }
	Row   struct {
		ID, Cents int
		Owner     string
	}
	Contents struct {
		State
		Rows []Row
	}
	Deposit struct{ Row, Cents int }
	Receipt struct {
		Time    time.Time
		Damaged bool
	}
)

// The type and its operations.
var (
	Type = group.DefineObject("ledger", func() *State { return new(State) }).
		OnDemand(group.OnDemand{}).KeepHistory(time.Hour)

	accounts = group.Table(Type, "accounts", func(r Row) int {
		if r.ID == GateRow && r.Owner == "" {
			awaitGate()
		}
		return r.ID
	})

	Open = group.CommandWithMeta(Type, "open", func(m group.Meta, _ *State, rows []Row) (_ group.None, err error) {
		for _, r := range rows {
			err = errors.Join(err, accounts.In(m).Put(r))
		}
		return group.None{}, err
	})
	MakeDeposit = group.CommandWithMeta(Type, "deposit", func(m group.Meta, l *State, d Deposit) (Receipt, error) {
		l.Deposits++
		rows, r := accounts.In(m), Receipt{m.Time, Build.Bug}
		if Build.Bug { // it overwrites one row, deletes another and inserts a third
			_, err := rows.Delete((d.Row + 1) % GateRow)
			return r, errors.Join(err, rows.Put(Row{ID: d.Row, Cents: d.Cents}), rows.Put(Row{ID: Rows + d.Row}))
		}
		row, _, err := rows.Get(d.Row)
		row.ID, row.Cents = d.Row, row.Cents+d.Cents
		return r, errors.Join(err, rows.Put(row))
	})
	Read = group.Query0WithMeta(Type, "read", func(m group.Meta, l *State) (Contents, error) {
		page, err := accounts.In(m).Page("", 2*Rows)
		return Contents{*l, page.Rows}, err
	})
)

// awaitGate creates a file in the gate's directory, if that exists, and blocks until the test has removed the file. A rewind needs the key of
// each row that it replaces, so one damaged row can hold it up.
func awaitGate() {
	f, err := os.CreateTemp(Build.Gate, "")
	if err != nil {
		return
	}
	f.Close()
	for ; err == nil; _, err = os.Stat(f.Name()) {
		time.Sleep(50 * time.Millisecond)
	}
}
