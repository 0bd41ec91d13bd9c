// Package calls uses an operation and a table that other packages declare.
package calls

import (
	"context"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/structure/testdata/operation"
	"github.com/raftfleet/raftfleet/internal/testing/structure/testdata/table"
)

func Pay(ctx context.Context, c group.Caller) (operation.Balance, error) {
	return operation.Pay.Call(ctx, c, "ann", operation.Deposit{Cents: 1})
}

func Await(ctx context.Context, c group.Caller) (operation.Balance, error) {
	for balance, err := range operation.Pay.Watch(ctx, c, "ann", operation.Deposit{}) {
		return balance, err
	}
	return operation.Balance{}, nil
}

func First(m group.Meta) (table.Entry, error) {
	for entry, err := range table.Entries.In(m).All() {
		return entry, err
	}
	return table.Entry{}, nil
}
