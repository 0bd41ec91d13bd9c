// Package state has a type without operations.
package state

import "github.com/raftfleet/raftfleet/group"

type Account struct{ Cents int }

var Accounts = group.DefineObject("account", func() *Account { return new(Account) })
