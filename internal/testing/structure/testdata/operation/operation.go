// Package operation has one operation with an argument and a result of its own.
package operation

import (
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/structure/testdata/state"
)

type (
	Deposit struct {
		Cents int
		Note  string
	}
	Balance struct{ Cents int }
)

var Pay = group.Command(state.Accounts, "pay", func(*state.Account, Deposit) (Balance, error) { return Balance{}, nil })
