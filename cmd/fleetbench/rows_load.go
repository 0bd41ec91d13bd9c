package main

import (
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// A bankRow has 200 bytes that do not compress.
type bankRow struct {
	ID, Cents int64
	Rest      []byte
}

func newBankRow(id int64) bankRow {
	rest := make([]byte, 0, 184)
	for len(rest) < cap(rest) {
		rest = binary.LittleEndian.AppendUint64(rest, rand.Uint64())
	}
	return bankRow{ID: id, Rest: rest}
}

// The state of a bank is the number of its last line.
var (
	bankType     = group.DefineObject("bank", func() *int64 { return new(int64) })
	bankAccounts = group.Table(bankType, "account", func(r bankRow) int64 { return r.ID })
	bankHistory  = group.Table(bankType, "history", func(r bankRow) int64 { return r.ID })
)

func readAccount(m group.Meta, _ *int64, id int64) (bankRow, error) {
	row, found, err := bankAccounts.In(m).Get(id)
	if err == nil && !found {
		err = errors.New("an account is missing")
	}
	return row, err
}

func addCents(m group.Meta, id, cents int64) (int64, error) {
	row, err := readAccount(m, nil, id)
	if row.Cents += cents; err != nil {
		return 0, err
	}
	return row.Cents, bankAccounts.In(m).Put(row)
}

var (
	bankRead   = group.QueryWithMeta(bankType, "read", readAccount)
	bankUpdate = group.CommandWithMeta(bankType, "update", func(m group.Meta, _ *int64, id int64) (int64, error) { return addCents(m, id, 1) })
	bankMove   = group.CommandWithMeta(bankType, "transfer", func(m group.Meta, _ *int64, ids [2]int64) (int64, error) {
		if _, err := addCents(m, ids[0], -1); err != nil {
			return 0, err
		}
		return addCents(m, ids[1], 1)
	})
	bankInsert = group.CommandWithMeta(bankType, "insert", func(m group.Meta, _ *int64, row bankRow) (group.None, error) {
		return group.None{}, bankAccounts.In(m).Insert(row)
	})
	bankNote = group.CommandWithMeta(bankType, "history", func(m group.Meta, line *int64, row bankRow) (group.None, error) {
		*line++
		row.ID = *line
		return group.None{}, bankHistory.In(m).Insert(row)
	})
	bankFill = group.CommandWithMeta(bankType, "fill", func(m group.Meta, _ *int64, ids [2]int64) (none group.None, err error) {
		for id := ids[0]; id < ids[1] && err == nil; id++ {
			err = bankAccounts.In(m).Insert(newBankRow(id))
		}
		return none, err
	})
)

// historyObjects is how many groups have the history. The accounts are in the one after them.
const historyObjects = 48

var accountsObject = groupName(historyObjects)

func onlyError[R any](_ R, err error) error { return err }

// A bankTable describes the accounts before the first load.
type bankTable struct {
	rows   int64
	filled time.Time // all accounts were empty then
}

// rowLoads make one call each. history is a random one of those objects.
var rowLoads = map[string]func(ctx context.Context, c group.Caller, history string, t bankTable) error{
	"update": func(ctx context.Context, c group.Caller, _ string, t bankTable) error {
		return onlyError(bankUpdate.Call(ctx, c, accountsObject, rand.N(t.rows)))
	},
	"transfer": func(ctx context.Context, c group.Caller, _ string, t bankTable) error {
		return onlyError(bankMove.Call(ctx, c, accountsObject, [2]int64{rand.N(t.rows), rand.N(t.rows)}))
	},
	"read": func(ctx context.Context, c group.Caller, _ string, t bankTable) error {
		return onlyError(bankRead.Call(ctx, c, accountsObject, rand.N(t.rows)))
	},
	"past": func(ctx context.Context, c group.Caller, _ string, t bankTable) error {
		row, err := bankRead.Call(ctx, c, accountsObject, rand.N(t.rows), group.AsOf(t.filled))
		if err == nil && row.Cents != 0 {
			err = errors.New("a read of the past shows a later change")
		}
		return err
	},
	"insert": func(ctx context.Context, c group.Caller, _ string, t bankTable) error {
		return onlyError(bankInsert.Call(ctx, c, accountsObject, newBankRow(t.rows+rand.Int64N(1<<62))))
	},
	"history": func(ctx context.Context, c group.Caller, history string, _ bankTable) error {
		return onlyError(bankNote.Call(ctx, c, history, newBankRow(0)))
	},
}
