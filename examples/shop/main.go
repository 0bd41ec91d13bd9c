// Shop has a wallet for each user, a stock for each item, a group for each order, and a list of the open orders. It loses no money and no
// stock, whichever processes die. Start three nodes, and any number of front ends, which keep nothing:
//
//	go run ./examples/shop -data /tmp/shop/1 -admin 127.0.0.1:7901 -gossip 127.0.0.1:7001 -join 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
//	go run ./examples/shop -data /tmp/shop/2 -admin 127.0.0.1:7902 -gossip 127.0.0.1:7002 -join 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
//	go run ./examples/shop -data /tmp/shop/3 -admin 127.0.0.1:7903 -gossip 127.0.0.1:7003 -join 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
//	go run ./examples/shop -http 127.0.0.1:8080 -nodes 127.0.0.1:7901,127.0.0.1:7902,127.0.0.1:7903
//
// A request that changes something has a key. Repeat it with the same key, at any front end, after a 429, 503 or 504:
//
//	curl -H 'Idempotency-Key: 1' localhost:8080/deposit -d user=ann -d n=500
//	curl -H 'Idempotency-Key: 2' localhost:8080/supply -d item=tea -d n=10
//	curl -H 'Idempotency-Key: 3' localhost:8080/buy -d user=ann -d item=tea -d n=2
//	curl localhost:8080/open
//	curl -H 'Idempotency-Key: 4' localhost:8080/ship -d order=3
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"log"
	"net/http"
	"os/signal"
	"strconv"
	"strings"
	"syscall"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/group"
)

const price = 20 // of each item, in cents

// Amount is the state of a wallet, in cents, or of a stock, in pieces.
type Amount struct{ N int }

// Order is the state of an order, and an entry of the list.
type Order struct {
	User, Item    string
	Pieces, Cents int
	Open          bool
}

// Change tells the list about an order.
type Change struct {
	Name  string
	Order Order
}

var errTooLittle, errNotOpen = errors.New("there is not enough"), errors.New("the order is not open")

var (
	wallets = group.DefineObject("wallet", func() *Amount { return new(Amount) }).OnDemand(group.OnDemand{}).Errors(errTooLittle)
	stocks  = group.DefineObject("stock", func() *Amount { return new(Amount) }).OnDemand(group.OnDemand{}).Errors(errTooLittle)
	orders  = group.DefineObject("order", func() *Order { return new(Order) }).OnDemand(group.OnDemand{MaxGroups: 1_000_000})
	lists   = group.DefineObject("list", func() *map[string]Order { return &map[string]Order{} }).OnDemand(group.OnDemand{})
	types   = []group.Type{wallets, stocks, orders, lists}

	pay, take = group.Command(wallets, "add", add), group.Command(stocks, "add", add)
	listed    = group.Query0(lists, "all", func(all *map[string]Order) (map[string]Order, error) { return *all, nil })
)

func add(a *Amount, n int) (int, error) {
	if a.N += n; a.N < 0 {
		return 0, errTooLittle // an error undoes the command, and its whole transaction
	}
	return a.N, nil
}

var list = group.Command(lists, "change", func(all *map[string]Order, c Change) (group.None, error) {
	if delete(*all, c.Name); c.Order.Open {
		(*all)[c.Name] = c.Order
	}
	return group.None{}, nil
})

var place = group.CommandWithMeta(orders, "place", func(m group.Meta, o *Order, placed Order) (Order, error) {
	*o = placed
	return *o, list.Send(m, "list/open", Change{m.Name, *o})
}).CreatesNew()

var ship = group.Command0WithMeta(orders, "ship", func(m group.Meta, o *Order) (Order, error) {
	if !o.Open {
		return *o, errNotOpen
	}
	o.Open = false
	return *o, list.Send(m, "list/open", Change{m.Name, *o})
})

func frontEnd(c group.Caller) http.Handler {
	mux := http.NewServeMux()
	handle(mux, "POST /deposit", func(r *http.Request, key string, n int) (int, error) {
		return pay.Call(r.Context(), c, "wallet/"+r.FormValue("user"), n, group.WithKey(key))
	})
	handle(mux, "POST /supply", func(r *http.Request, key string, n int) (int, error) {
		return take.Call(r.Context(), c, "stock/"+r.FormValue("item"), n, group.WithKey(key))
	})
	handle(mux, "POST /buy", func(r *http.Request, key string, n int) (Order, error) {
		o := Order{User: r.FormValue("user"), Item: r.FormValue("item"), Pieces: n, Cents: n * price, Open: true}
		// The object whose name sorts first stores the key. That is always the order, whatever else a retry changes.
		return o, group.TransactWithKey(r.Context(), c, key, pay.On("wallet/"+o.User, -o.Cents), take.On("stock/"+o.Item, -n), place.On("order/"+key, o))
	})
	handle(mux, "POST /ship", func(r *http.Request, key string, _ int) (Order, error) {
		return ship.Call(r.Context(), c, "order/"+r.FormValue("order"), group.WithKey(key))
	})
	handle(mux, "GET /open", func(r *http.Request, _ string, _ int) (map[string]Order, error) {
		return listed.Call(r.Context(), c, "list/open")
	})
	return mux
}

// handle passes the key of a request and its number n, by default 1, to a function, and answers with the result.
func handle[R any](mux *http.ServeMux, pattern string, do func(r *http.Request, key string, n int) (R, error)) {
	mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		n, err := strconv.Atoi(r.FormValue("n"))
		if r.FormValue("n") == "" {
			n = 1
		} else if err != nil || n < 1 || n > 1_000_000 {
			http.Error(w, "n must be 1 to 1000000", http.StatusBadRequest)
			return
		}
		result, err := do(r, r.Header.Get("Idempotency-Key"), n)
		if status, _ := group.HTTPStatus(err); err != nil {
			http.Error(w, err.Error(), status)
			return
		}
		json.NewEncoder(w).Encode(result)
	})
}

func main() {
	cfg := fleet.Config{Listen: "127.0.0.1:0", Types: types}
	flag.StringVar(&cfg.DataDir, "data", "", "node: folder for the state")
	flag.StringVar(&cfg.Admin, "admin", "127.0.0.1:7900", "node: address for front ends and fleetctl")
	flag.StringVar(&cfg.Gossip, "gossip", "127.0.0.1:0", "node: address for the other nodes")
	flag.Func("join", "node: gossip addresses of the first nodes", func(s string) error { cfg.Join = strings.Split(s, ","); return nil })
	web, nodes := flag.String("http", "", "front end: its address"), flag.String("nodes", "127.0.0.1:7900", "front end: admin addresses of nodes")
	flag.Parse()
	if *web != "" {
		c, err := client.New(client.Config{Addresses: strings.Split(*nodes, ",")})
		if err == nil {
			err = http.ListenAndServe(*web, frontEnd(c))
		}
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	node, err := fleet.Activate(ctx, "home", cfg)
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close()
	<-ctx.Done()
}
