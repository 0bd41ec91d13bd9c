package client_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// adding returns a function that adds 1 to some wallets, and returns the balance of the last.
func adding(ctx context.Context, names ...string) func(group.Caller) (int, error) {
	return func(tx group.Caller) (sum int, err error) {
		for _, name := range names {
			if sum, err = add.Call(ctx, tx, name, 1); err != nil {
				break
			}
		}
		return sum, err
	}
}

func TestFunctionsRunThroughClients(t *testing.T) {
	f, ctx := start(t, 3), t.Context()
	var clients []*client.Client
	for _, address := range addresses(f) {
		clients = append(clients, connect(t, walletToken, address))
	}
	key := wallets.KeyIn("keeper", "k")
	is(t, 2)(group.AtomicallyWithKey(ctx, clients[0], key, adding(ctx, "ann", "bob", "ann")))
	is(t, 2)(group.AtomicallyWithKey(ctx, clients[1], key, func(group.Caller) (int, error) { return 0, errors.New("it runs again") }))

	_, err := group.Atomically(ctx, clients[2], func(tx group.Caller) (int, error) {
		_, _ = add.Call(ctx, tx, "ann", 5)
		return add.Call(ctx, tx, "bob", -5)
	})
	if !errors.Is(err, errEmpty) {
		t.Fatalf("an overdraft returns %v", err)
	}

	var all sync.WaitGroup
	sums := make([]int, 9)
	for i := range sums {
		all.Go(func() {
			var err error
			if sums[i], err = group.Atomically(ctx, clients[i%3], adding(ctx, "bob", "ann")); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	if slices.Sort(sums); !slices.Equal(sums, []int{3, 4, 5, 6, 7, 8, 9, 10, 11}) {
		t.Errorf("the functions have seen %v", sums)
	}
	is(t, 10)(balance.Call(ctx, clients[0], "bob"))
}

func TestAClientThatGivesUpReleasesItsHold(t *testing.T) {
	f := start(t, 1)
	n, c := f.Node(0), connect(t, walletToken, addresses(f)...)
	is(t, 1)(add.Call(t.Context(), n, "ann", 1))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	runs := 0
	_, err := group.Atomically(ctx, c, func(tx group.Caller) (int, error) {
		sum, err := add.Call(ctx, tx, "ann", 100)
		if runs++; runs == 4 { // after a rehearsal and two conflicts
			cancel()
		} else if runs > 1 {
			is(t, runs)(add.Call(ctx, n, "ann", 1))
		}
		return sum, err
	})
	fails(t, err, context.Canceled, group.NotProposed)
	if status, err := n.GroupStatus(t.Context(), "ann"); err != nil || status.Pending.Ledger.Lock != nil {
		t.Errorf("the object is still held: %v", err)
	}
	is(t, 4)(add.Call(t.Context(), c, "ann", 1))

	var top view.Top
	_, body := overHTTP(t, n, readToken, "GET", "/v1/top", "")
	if json.Unmarshal([]byte(body), &top) != nil || !slices.Equal(top.Conflicts, []view.Conflicts{{Group: "ann", Retries: 2}}) {
		t.Errorf("top: %s", body)
	}
	_, body = overHTTP(t, n, readToken, "GET", "/metrics", "")
	for _, want := range []string{"raftfleet_transaction_conflicts_total 2\n", "raftfleet_transaction_holds_total 1\n"} {
		if !strings.Contains(body, want) {
			t.Errorf("the metrics lack %q", want)
		}
	}
}

// sendSteps sends steps that group.Atomically would not make.
func sendSteps(ctx context.Context, c group.Caller, steps ...typedef.Step) error {
	asTransaction := func(o calloption.Options) calloption.Options { o.Transaction = true; return o }
	return errorOf(c.Command(ctx, steps[0].Group, typedef.StepsFormat.Append(nil, steps), asTransaction))
}

func TestTheRightsOfATokenApplyToEachCallOfAFunction(t *testing.T) {
	n, ctx := start(t, 1, withToken("acme call:wallet "+acmeToken+" prefix=acme/")).Node(0), t.Context()
	c := connect(t, acmeToken, n.AdminAddr())
	is(t, 1)(deliver.Call(ctx, n, "acme/tea", 1))
	is(t, 1)(group.Atomically(ctx, c, adding(ctx, "acme/ann")))
	forbidden := func(err error) {
		t.Helper()
		fails(t, err, client.ErrForbidden, group.Final)
	}
	forbidden(errorOf(group.Atomically(ctx, c, adding(ctx, "acme/ann", "zeta/eve"))))
	forbidden(errorOf(group.Atomically(ctx, c, func(tx group.Caller) (int, error) { return balance.Call(ctx, tx, "zeta/eve") })))
	forbidden(errorOf(group.Atomically(ctx, c, func(tx group.Caller) (int, error) { return deliver.Call(ctx, tx, "acme/tea", 1) })))
	forbidden(errorOf(group.Atomically(ctx, connect(t, readToken, n.AdminAddr()), adding(ctx, "acme/ann"))))
	for _, key := range []group.StoredKey{wallets.KeyIn("zeta/eve", "k"), stocks.KeyIn("acme/tea", "k")} {
		forbidden(errorOf(group.AtomicallyWithKey(ctx, c, key, adding(ctx, "acme/ann"))))
	}
	fails(t, errorOf(group.AtomicallyWithKey(ctx, c, wallets.KeyIn("acme/tea", "k"), adding(ctx, "acme/ann"))), group.ErrWrongType, group.Final)

	own := typedef.Step{Group: "acme/ann", Type: "wallet", Role: typedef.Succeeded}
	for _, role := range []typedef.Role{typedef.Succeeded, typedef.Absent, typedef.KeepsValue} {
		forbidden(sendSteps(ctx, c, own, typedef.Step{Group: "zeta/eve", Type: "wallet", Role: role}))
	}
	for _, role := range []typedef.Role{typedef.Hold, typedef.HoldNew, typedef.HoldIfFree, typedef.Release} {
		forbidden(sendSteps(ctx, c, typedef.Step{Group: "zeta/eve", Type: "wallet", Role: role}))
		forbidden(sendSteps(ctx, c, typedef.Step{Group: "acme/tea", Role: role}))
	}
	if err := sendSteps(ctx, c, typedef.Step{Group: "acme/tea", Type: "wallet", Role: typedef.Hold, Value: typedef.HoldID(1)}); !errors.Is(err, group.ErrWrongType) {
		t.Errorf("a hold under another type returns %v", err)
	}
	forbidden(errorOf(c.Query(ctx, "acme/ann", typedef.Trial{Mode: typedef.Check, Conflict: "zeta/eve"}.Query())))
	is(t, 1)(balance.Call(ctx, n, "acme/ann"))
}

func TestAFunctionCannotRunTheCommandsOfTheFleet(t *testing.T) {
	n, ctx := start(t, 1).Node(0), t.Context()
	c := connect(t, adminToken, n.AdminAddr())
	is(t, 1)(add.Call(ctx, c, "ann", 1))
	for _, typeName := range []string{"wallet", "", "unknown"} {
		first := typedef.Step{Group: "ann", Type: "wallet", Query: true, Body: []byte("\x07balance\x80"), Role: typedef.Succeeded}
		discard := typedef.Step{Group: "ann", Type: typeName, Body: []byte(typedef.Discard), Role: typedef.Succeeded}
		fails(t, sendSteps(ctx, c, first, discard), group.ErrInvalidArgument, group.Final)
		ofType := func(o calloption.Options) calloption.Options { o.Type = typeName; return o }
		fails(t, errorOf(c.Query(ctx, "ann", typedef.Trial{Steps: typedef.Steps{discard}}.Query(), ofType)), group.ErrInvalidArgument, group.Final)
	}
}

// A renamer puts a token's name of its own choice into the steps of a function.
type renamer struct{ group.Caller }

func (r renamer) Query(ctx context.Context, name string, query []byte, opts ...group.CallOption) ([]byte, error) {
	trial := *cmp.Or(typedef.ReadQuery(query).Trial, new(typedef.Trial))
	trial.Steps.SetToken("admin")
	return r.Caller.Query(ctx, name, trial.Query(), append(opts, calloption.WithToken("admin"))...)
}

func (r renamer) Command(ctx context.Context, name string, command []byte, opts ...group.CallOption) ([]byte, error) {
	steps, _ := typedef.StepsFormat.Decode(command)
	steps.SetToken("admin")
	return r.Caller.Command(ctx, name, typedef.StepsFormat.Append(nil, steps), append(opts, calloption.WithToken("admin"))...)
}

func TestTheCommandsOfAFunctionLearnTheNameOfTheToken(t *testing.T) {
	books := group.DefineObject("book", func() *string { return new(string) }).OnDemand(group.OnDemand{})
	sign := group.Command0WithMeta(books, "sign", func(m group.Meta, names *string) (group.None, error) {
		token, err := group.TokenName(m)
		*names += "[" + token + "]"
		return group.None{}, err
	})
	signed := group.Query0(books, "signed", func(names *string) (string, error) { return *names, nil })
	f := start(t, 2, withToken("shop call:book "+acmeToken), func(c *fleet.Config) { c.Types = append(c.Types, books) })
	ctx, want := t.Context(), ""
	for _, n := range f.Nodes() {
		c := connect(t, acmeToken, n.AdminAddr())
		for caller, token := range map[group.Caller]string{c: "[shop]", renamer{c}: "[shop]", n: "[]"} {
			want += token
			is(t, want)(group.Atomically(ctx, caller, func(tx group.Caller) (string, error) {
				if err := errors.Join(errorOf(sign.Call(ctx, tx, "a")), errorOf(sign.Call(ctx, tx, "b"))); err != nil {
					return "", err
				}
				return signed.Call(ctx, tx, "a")
			}))
			is(t, want)(signed.Call(ctx, n, "b")) // no answer has shown it, so it comes from the commit
		}
	}
}

func TestEachCallOfAFunctionCountsForTheRateOfItsToken(t *testing.T) {
	n, ctx := start(t, 1, withToken("acme call:wallet "+acmeToken+" rate=1")).Node(0), t.Context()
	_, err := group.Atomically(ctx, connect(t, acmeToken, n.AdminAddr()), adding(ctx, slices.Repeat([]string{"ann"}, 1000)...))
	fails(t, err, group.ErrOverloaded, group.NotProposed)
	is(t, 0)(balance.Call(ctx, n, "ann"))
}
