package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/daemon/ports"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/releases"
)

var backups = flag.Int("backups", 2, "how many backups are made under load, and restored")

// The queries of the audit.
var (
	inWallet = group.Query0(wallets, "get", func(a *Amount) (int, error) { return a.N, nil })
	inStock  = group.Query0(stocks, "get", func(a *Amount) (int, error) { return a.N, nil })
	inOrder  = group.Query0(orders, "get", func(o *Order) (Order, error) { return *o, nil })
)

// TestMain is the program itself in the processes that the tests start.
func TestMain(m *testing.M) {
	build := os.Getenv("SHOP_BUILD")
	if build == "" {
		os.Exit(m.Run())
	}
	if build == "next" {
		group.Command(wallets, "gift", add)
		orders.KeepKeys(time.Hour, 10)
	}
	go func() { // the test has ended, however it did
		io.Copy(io.Discard, os.Stdin)
		os.Exit(1)
	}()
	main()
}

func TestTheShopIsShort(t *testing.T) {
	source, err := os.ReadFile("main.go")
	if err != nil {
		t.Fatal(err)
	}
	lines := 0
	for line := range strings.Lines(string(source)) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "//") {
			lines++
		}
	}
	if t.Log(lines, "lines"); lines > 140 {
		t.Errorf("it has %d lines of code", lines)
	}
}

type process struct {
	args []string
	cmd  *exec.Cmd
}

// A build is a program of the shop: this test with a value for SHOP_BUILD, or the shop of a release.
type build struct{ program, variant string }

var today, next = build{os.Args[0], "first"}, build{os.Args[0], "next"}

func (p *process) start(t *testing.T, b build) {
	p.cmd = exec.Command(b.program, p.args...)
	p.cmd.Env, p.cmd.Stderr = append(os.Environ(), "SHOP_BUILD="+b.variant), t.Output()
	if _, err := p.cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
}

func (p *process) end(signal os.Signal) {
	p.cmd.Process.Signal(signal)
	p.cmd.Wait()
}

const users, items, deposit, supply = 6, 3, 100_000, 10_000

// shoppers call front ends.
type shoppers struct {
	ctx    context.Context
	fronts []string

	mu     sync.Mutex
	placed map[string]bool // the orders, and whether each is open
}

// post repeats a request until it has an outcome, and returns whether it has succeeded. Then it sends it once more.
func (s *shoppers) post(t *testing.T, path, key string, form url.Values) bool {
	var statuses []int
	for len(statuses) < 2 && s.ctx.Err() == nil {
		r, _ := http.NewRequestWithContext(s.ctx, "POST", "http://"+s.fronts[rand.IntN(len(s.fronts))]+path, strings.NewReader(form.Encode()))
		r.Header = http.Header{"Idempotency-Key": {key}, "Content-Type": {"application/x-www-form-urlencoded"}}
		answer, err := http.DefaultClient.Do(r)
		if err == nil {
			io.Copy(io.Discard, answer.Body)
			answer.Body.Close()
		}
		if err == nil && !slices.Contains([]int{429, 503, 504}, answer.StatusCode) {
			statuses = append(statuses, answer.StatusCode)
		} else {
			time.Sleep(50 * time.Millisecond) // the processes come back
		}
	}
	if len(statuses) < 2 || statuses[0] != statuses[1] {
		t.Errorf("%s with key %s has the statuses %v; %v", path, key, statuses, s.ctx.Err())
		return false
	}
	return statuses[0] == http.StatusOK
}

// shop buys, and ships some orders. Some purchases are too large.
func (s *shoppers) shop(t *testing.T, key string) {
	pieces := []int{1, 2, 3, supply + 1}[rand.IntN(4)]
	bought := s.post(t, "/buy", key, url.Values{"user": {fmt.Sprint(rand.IntN(users))}, "item": {fmt.Sprint(rand.IntN(items))}, "n": {fmt.Sprint(pieces)}})
	if bought != (pieces <= supply) {
		t.Errorf("order %s of %d pieces was bought: %t", key, pieces, bought)
	}
	if bought {
		shipped := rand.IntN(2) == 0 && s.post(t, "/ship", "ship "+key, url.Values{"order": {key}})
		s.mu.Lock()
		defer s.mu.Unlock()
		s.placed["order/"+key] = !shipped
	}
}

// awaitOrders returns when some more orders are placed.
func (s *shoppers) awaitOrders(t *testing.T) {
	count := func() int {
		s.mu.Lock()
		defer s.mu.Unlock()
		return len(s.placed)
	}
	for before := count(); count() < before+6; time.Sleep(10 * time.Millisecond) {
		if s.ctx.Err() != nil {
			t.Fatal("no more orders are placed")
		}
	}
}

// audit returns the orders and whether each is open, once they account for all money and stock, and the list has the open ones. Transactions and messages
// may be under way at first.
func audit(ctx context.Context, t *testing.T, c group.Caller) map[string]bool {
	t.Helper()
	for {
		var errs []error
		cents, pieces, placed, open := 0, 0, map[string]bool{}, map[string]Order{}
		for a, err := range inOrder.Each(ctx, c, group.Filter{}) {
			if o := a.Value; o.Pieces > 0 {
				if cents, pieces, placed[a.Group] = cents+o.Cents, pieces+o.Pieces, o.Open; o.Open {
					open[a.Group] = o
				}
			}
			errs = append(errs, err)
		}
		for a, err := range inWallet.Each(ctx, c, group.Filter{}) {
			cents, errs = cents+a.Value, append(errs, err)
		}
		for a, err := range inStock.Each(ctx, c, group.Filter{}) {
			pieces, errs = pieces+a.Value, append(errs, err)
		}
		all, err := listed.Call(ctx, c, "list/open")
		if err = errors.Join(append(errs, err)...); err == nil && cents == users*deposit && pieces == items*supply && maps.Equal(all, open) {
			return placed
		}
		if time.Sleep(100 * time.Millisecond); ctx.Err() != nil {
			t.Fatalf("%d of %d cents, %d of %d pieces, %d open orders of which %d are listed; %v", cents, users*deposit, pieces, items*supply, len(open), len(all), err)
		}
	}
}

// insist calls the admin API of a node until that succeeds.
func insist(ctx context.Context, t *testing.T, address string, call func(*httpapi.Client) error) {
	c, err := httpapi.NewClient(address, httpapi.ClientOptions{})
	if err != nil {
		t.Fatal(err)
	}
	for err := call(c); err != nil; err = call(c) {
		if time.Sleep(100 * time.Millisecond); ctx.Err() != nil {
			t.Fatal(err)
		}
	}
}

// backUp returns a backup that lacks no group.
func backUp(ctx context.Context, t *testing.T, address string) (file []byte) {
	insist(ctx, t, address, func(c *httpapi.Client) error {
		return c.Backup(ctx, view.Selection{}, nil, func(r io.Reader) (err error) {
			if file, err = io.ReadAll(r); err != nil {
				return err
			}
			head, entries, err := backup.ReadList(bytes.NewReader(file))
			if missing := backup.Describe(head, entries).Missing; len(missing) > 0 {
				t.Log("a backup lacks", missing)
				return errors.New("the backup lacks groups")
			}
			return err
		})
	})
	return file
}

func TestTheShopKeepsItsMoneyAndItsStock(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	trade(t, today, *backups, func(all []*process, restart restarter) {
		for _, victims := range [][]*process{all[:1], all[2:4], all} {
			restart(os.Kill, today, victims...)
		}
		for _, p := range all {
			restart(syscall.SIGTERM, next, p)
		}
	})
}

// Each program takes over transactions and messages that the other one has begun, and the old front ends call the new nodes.
func TestTheShopIsUpgradedFromTheLastRelease(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	known := releases.All(t)
	old := build{program: known[len(known)-1].Build(t, "./examples/shop")}
	trade(t, old, 0, func(all []*process, restart restarter) {
		restart(os.Kill, today, all[0])
		restart(os.Kill, old, all[1:]...)
		restart(syscall.SIGTERM, today, all[3]) // a new front end calls old nodes too
		restart(syscall.SIGTERM, today, all[1])
		restart(os.Kill, old, all[0]) // it goes back
		restart(syscall.SIGTERM, today, all[0])
		restart(os.Kill, today, all[2])
		restart(os.Kill, today, all...)
	})
}

// A restarter waits for more orders, ends processes together, and starts them with a build.
type restarter func(os.Signal, build, ...*process)

// trade runs a shop under load, makes backups, and lets disturb restart its three nodes and two front ends, which come in this order.
// Then it audits the shop and each backup.
func trade(t *testing.T, first build, backups int, disturb func([]*process, restarter)) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute+time.Duration(backups)*20*time.Second)
	defer cancel()
	var addresses []string
	for range 8 {
		addresses = append(addresses, ports.ForTest(t))
	}
	gossip, admins, s := addresses[:3], addresses[3:6], &shoppers{ctx: ctx, fronts: addresses[6:], placed: map[string]bool{}}
	var all []*process
	for i, folder := 0, t.TempDir(); i < 3; i++ {
		all = append(all, &process{args: []string{"-data", filepath.Join(folder, fmt.Sprint(i)), "-admin", admins[i], "-gossip", gossip[i], "-join", strings.Join(gossip, ",")}})
	}
	for _, front := range s.fronts {
		all = append(all, &process{args: []string{"-http", front, "-nodes", strings.Join(admins, ",")}})
	}
	for _, p := range all {
		p.start(t, first)
		defer func() { p.end(os.Kill) }()
	}
	insist(ctx, t, admins[0], func(c *httpapi.Client) error {
		nodes, err := httpapi.Ask(ctx, c, api.Nodes, api.About{})
		if len(slices.DeleteFunc(nodes, func(n view.Node) bool { return n.State != "active" })) < 3 {
			return errors.Join(err, errors.New("not all nodes are active"))
		}
		return nil
	})
	for i := range users {
		s.post(t, "/deposit", "first", url.Values{"user": {fmt.Sprint(i)}, "n": {fmt.Sprint(deposit)}})
		s.post(t, "/supply", "first", url.Values{"item": {fmt.Sprint(i % items)}, "n": {fmt.Sprint(supply)}})
	}
	var load sync.WaitGroup
	shopping, stop := context.WithCancel(ctx)
	defer func() { cancel(); load.Wait() }()
	for shopper := range 4 {
		load.Go(func() {
			for i := 0; shopping.Err() == nil; i++ {
				s.shop(t, fmt.Sprint(shopper, "-", i))
				time.Sleep(10 * time.Millisecond) // each order is a group that the audits must read
			}
		})
	}
	var files [][]byte
	for i := range backups {
		s.awaitOrders(t)
		files = append(files, backUp(ctx, t, admins[i%3]))
	}
	disturb(all, func(signal os.Signal, b build, victims ...*process) {
		s.awaitOrders(t)
		for _, p := range victims {
			p.end(signal)
		}
		for _, p := range victims {
			p.start(t, b)
		}
	})
	s.awaitOrders(t)
	stop()
	load.Wait()

	c, err := client.New(client.Config{Addresses: admins})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if placed := audit(ctx, t, c); !maps.Equal(placed, s.placed) {
		t.Errorf("the shop has %d orders, and the shoppers know of %d, or differ in which are open", len(placed), len(s.placed))
	}
	for _, p := range all {
		p.end(os.Kill)
	}
	for i, file := range files {
		t.Run(fmt.Sprint("backup ", i), func(t *testing.T) {
			n := fleettest.Start(t, 3, types...).Node(0)
			if _, err := n.Restore(ctx, bytes.NewReader(file), view.RestoreOptions{}); err != nil {
				t.Fatal(err)
			}
			t.Log(len(audit(ctx, t, n)), "orders")
		})
	}
}
