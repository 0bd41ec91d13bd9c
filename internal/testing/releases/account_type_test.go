package releases

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// This file is the program of a user whose groups work together. The folders of release 3 and later have its states and commands, so only
// add to it.

type account struct {
	Cents   int
	Rate    big.Float
	Third   *big.Float
	Opened  stamped
	Padding string
	Notes   []string // of messages, replies and timers, in the order of their arrival
	Effects []string // of other groups: id and text, sorted
}

// stamped inherits marshal methods, and has a field besides.
type stamped struct {
	time.Time
	By string
}

// statement is an account for JSON. Release 3 keeps 64 bits of a big.Float, which are enough for its 18 digits.
type statement struct {
	Cents, Padding int
	Opening        string `json:",omitempty"`
	Notes, Effects []string
}

// letter is the argument of a command that concerns another group.
type letter struct {
	To, Text string
	Cents    int
}

// accountType has the operations that other code of the test names.
type accountType struct {
	*group.Definition[account]
	add     *group.Operation[account, int, int]
	balance *group.Operation[account, group.None, int]
	note    *group.Operation[account, string, group.None]
	witness *group.Operation[account, string, group.None]
}

// The same program as an object on demand, as an object that must be added, and as a state machine. Letters go to accounts.
var accounts, deposits, ledgers accountType

func init() {
	newAccount := func() *account { return new(account) }
	accounts = defineAccount(group.DefineObject("account", newAccount).OnDemand(group.OnDemand{}))
	deposits = defineAccount(group.DefineObject("deposit", newAccount))
	ledgers = defineAccount(group.Define("ledger", newAccount))
}

func defineAccount(d *group.Definition[account]) accountType {
	t := accountType{Definition: d.Errors(errUser)}
	t.add = group.Command(d, "add", func(a *account, cents int) (int, error) {
		if a.Cents+cents < 0 {
			return 0, fmt.Errorf("only %d cents: %w", a.Cents, errUser)
		}
		a.Cents += cents
		return a.Cents, nil
	})
	t.balance = group.Query(d, "balance", func(a *account, _ group.None) (int, error) { return a.Cents, nil })
	t.note = group.Command(d, "note", func(a *account, text string) (group.None, error) {
		a.Notes = append(a.Notes, text)
		return group.None{}, nil
	})
	t.witness = group.Command(d, "witness", func(a *account, effect string) (group.None, error) {
		if i, found := slices.BinarySearch(a.Effects, effect); !found {
			a.Effects = slices.Insert(a.Effects, i, effect)
		}
		return group.None{}, nil
	})
	group.Command(d, "open", func(a *account, padding string) (group.None, error) {
		a.Rate.SetFloat64(-0x1.8p70)
		a.Third = new(big.Float).SetPrec(200).Quo(big.NewFloat(1), big.NewFloat(3))
		a.Opened, a.Padding = stamped{sample().Time, "ann"}, padding
		return group.None{}, nil
	})
	group.Query0(d, "statement", func(a *account) (statement, error) {
		s := statement{Cents: a.Cents, Padding: len(a.Padding), Notes: a.Notes, Effects: a.Effects}
		if a.Third != nil {
			s.Opening = fmt.Sprint(a.Rate.Text('g', 15), " ", a.Third.Text('g', 18), " ", a.Opened.Format(time.RFC3339Nano), " ", a.Opened.By)
		}
		return s, nil
	})

	group.CommandWithMeta(d, "tell", func(m group.Meta, _ *account, l letter) (group.None, error) {
		return group.None{}, accounts.note.Send(m, l.To, l.Text)
	})
	answered := group.Command(d, "answered", func(a *account, r group.Reply[int, int]) (group.None, error) {
		a.Notes = append(a.Notes, fmt.Sprintf("%s added %d: %d, refused %t", r.From, r.Arg, r.Result, r.Is(errUser)))
		return group.None{}, nil
	})
	group.CommandWithMeta(d, "ask", func(m group.Meta, _ *account, l letter) (group.None, error) {
		return group.None{}, group.Ask(m, accounts.add, l.To, l.Cents, answered)
	})

	group.CommandWithMeta(d, "remind", func(m group.Meta, _ *account, text string) (group.None, error) {
		return group.None{}, t.note.Schedule(m, "timer", m.Time.Add(time.Hour), text)
	})
	mail := group.Effect(d, "mail", func(ctx context.Context, c group.Caller, id string, l letter) error {
		if Recording() != "" {
			return errors.New("the effect stays pending for a later release")
		}
		_, err := accounts.witness.Call(ctx, c, l.To, id+" "+l.Text)
		return err
	})
	group.CommandWithMeta(d, "post", func(m group.Meta, _ *account, l letter) (group.None, error) {
		return group.None{}, mail.Do(m, "effect", l)
	})
	group.Command0WithMeta(d, "close", func(m group.Meta, a *account) (int, error) {
		group.End(m)
		return a.Cents, nil
	})
	return t
}

// A part is a step of a transaction. It adds to an account, or reads it if Cents is 0.
type part struct {
	Group string
	Cents int `json:",omitempty"`
}

// transact returns the balances as JSON. key may be empty.
func transact(ctx context.Context, c group.Caller, key string, parts []part) ([]byte, error) {
	var steps []group.Step
	var results []func() int
	for _, p := range parts {
		if p.Cents == 0 {
			s := accounts.balance.On(p.Group, group.None{})
			steps, results = append(steps, s), append(results, s.Result)
		} else {
			s := accounts.add.On(p.Group, p.Cents)
			steps, results = append(steps, s), append(results, s.Result)
		}
	}
	var err error
	if key == "" {
		err = group.Transact(ctx, c, steps...)
	} else {
		err = group.TransactWithKey(ctx, c, key, steps...)
	}
	if err != nil {
		return nil, err
	}
	var balances []int
	for _, result := range results {
		balances = append(balances, result())
	}
	return encode(balances), nil
}
