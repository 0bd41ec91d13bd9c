package client_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

func TestCallsWorkAsOnANode(t *testing.T) {
	f, ctx := start(t, 3), t.Context()
	c := connect(t, adminToken+"\n", addresses(f)...)

	is(t, 0)(balance.Call(ctx, c, "ann"))
	is(t, 5)(add.Call(ctx, c, "ann", 5))
	is(t, 5)(balance.Call(ctx, f.Node(1), "ann"))
	is(t, 5)(balance.Call(ctx, c, "ann", group.AnyMember()))
	is(t, 5)(balance.Call(ctx, c, "ann", group.Stale(time.Nanosecond)))

	var sums []int
	for _, r := range add.CallAll(ctx, c, "bob", slices.Repeat([]int{1}, 1500)) {
		if sums = append(sums, r.Value); r.Err != nil {
			t.Fatal(r.Err)
		}
	}
	if slices.Sort(sums); len(slices.Compact(sums)) != 1500 || sums[1499] != 1500 {
		t.Errorf("the results of CallAll are not 1 to 1500: %v", sums)
	}

	var all []group.Answer[int]
	for a, err := range balance.Each(ctx, c, group.Filter{}) {
		if all = append(all, a); err != nil {
			t.Fatal(err)
		}
	}
	if !slices.Equal(all, []group.Answer[int]{{Group: "ann", Value: 5}, {Group: "bob", Value: 1500}}) {
		t.Errorf("Each: %v", all)
	}

	if err := f.Node(0).AddConsensusGroup(ctx, "note", 3, notes); err != nil {
		t.Fatal(err)
	}
	large := strings.Repeat("x", 900_000)
	is(t, len(large))(write.Call(ctx, c, "note", large))
	is(t, large)(read.Call(ctx, c, "note"))
}

func TestErrorsAreThoseOfANode(t *testing.T) {
	f, ctx := start(t, 1), t.Context()
	c := connect(t, adminToken, addresses(f)...)
	is(t, 1)(add.Call(ctx, c, "ann", 1))
	if err := f.Node(0).AddConsensusGroup(ctx, "note", 1, notes); err != nil {
		t.Fatal(err)
	}
	gone, cancel := context.WithCancel(ctx)
	cancel()
	for _, test := range []struct {
		cause error
		call  func(c group.Caller) error
	}{
		{errEmpty, func(c group.Caller) error { return errorOf(add.Call(ctx, c, "ann", -2)) }},
		{errEmpty, func(c group.Caller) error { return errorOf(atLeast.Call(ctx, c, "ann", 2)) }},
		{group.ErrNoGroup, func(c group.Caller) error { return errorOf(write.Call(ctx, c, "nobody", "")) }},
		{group.ErrNoGroup, func(c group.Caller) error { return errorOf(read.Call(ctx, c, "nobody")) }},
		{group.ErrNoGroup, func(c group.Caller) error { return write.CallAll(ctx, c, "nobody", make([]string, 50))[49].Err }},
		{group.ErrWrongType, func(c group.Caller) error { return errorOf(write.Call(ctx, c, "ann", "")) }},
		{group.ErrWrongType, func(c group.Caller) error { return errorOf(add.Call(ctx, c, "note", 1)) }},
		{group.ErrCommandTooLarge, func(c group.Caller) error { return errorOf(write.Call(ctx, c, "note", strings.Repeat("x", 2<<20))) }},
		{group.ErrCommandTooLarge, func(c group.Caller) error { return errorOf(write.Call(ctx, c, "note", strings.Repeat("x", 17<<20))) }},
		{group.ErrUnknownOperation, func(c group.Caller) error { return errorOf(c.Query(ctx, "note", []byte("\x03foo"))) }},
		{context.Canceled, func(c group.Caller) error { return errorOf(add.Call(gone, c, "ann", 1)) }},
	} {
		want, got := test.call(f.Node(0)), test.call(c)
		if !errors.Is(want, test.cause) || !errors.Is(got, test.cause) || group.OutcomeOf(got) != group.OutcomeOf(want) || fmt.Sprintf("%T", got) != fmt.Sprintf("%T", want) {
			t.Errorf("%v:\na node returns %v (%s)\nand a client %v (%s)", test.cause, want, group.OutcomeOf(want), got, group.OutcomeOf(got))
		}
	}
	fails(t, errorOf(c.Command(ctx, "catalog", []byte{1})), group.ErrInvalidArgument, group.Final)
	fails(t, errorOf(add.Call(ctx, c, "", 1)), group.ErrInvalidArgument, group.Final)
	c.Close()
	fails(t, errorOf(add.Call(ctx, c, "ann", 1)), client.ErrClosed, group.NotProposed)
}

func TestAnObjectWhoseFirstCommandFailsIsNotKept(t *testing.T) {
	f, ctx := start(t, 1), t.Context()
	c := connect(t, walletToken, addresses(f)...)
	if _, err := add.Call(ctx, c, "ann", -1); !errors.Is(err, errEmpty) {
		t.Fatal(err)
	}
	awaitNoGroups(t, c)
	is(t, 1)(add.Call(ctx, c, "ann", 1))
}

func awaitNoGroups(t *testing.T, c group.Lister) {
	t.Helper()
	for ; ; time.Sleep(10 * time.Millisecond) {
		if names, err := c.GroupNames(t.Context(), "wallet", group.Filter{}, 1); err != nil {
			t.Fatal(err)
		} else if len(names) == 0 {
			return
		}
	}
}

func TestACommandWhoseAnswerIsLostIsAppliedOnce(t *testing.T) {
	f, ctx := start(t, 3), t.Context()
	c := newLossy(t, f)
	is(t, 1)(add.Call(ctx, c, "ann", 1))
	is(t, 11)(loseAnswer(c, func() (int, error) { return add.Call(ctx, c, "ann", 10) }, func() { awaitBalance(t, f.Node(2), "ann", 11) }))

	// The command ends its group, and the name has another one when it is repeated.
	is(t, 11)(loseAnswer(c, func() (int, error) { return end.Call(ctx, c, "ann", group.None{}) }, func() {
		awaitNoGroups(t, f.Node(2))
		is(t, 7)(add.Call(ctx, f.Node(2), "ann", 7))
	}))
	is(t, 8)(add.Call(ctx, c, "ann", 1))
}

func TestAnUnknownOutcomeHasAnIDThatRepeatsTheCommand(t *testing.T) {
	f, ctx := start(t, 3), t.Context()
	c := newLossy(t, f)
	is(t, 1)(add.Call(ctx, c, "ann", 1))
	impatient, cancel := context.WithCancel(ctx)
	defer cancel()
	_, err := loseAnswer(c, func() (int, error) { return add.Call(impatient, c, "ann", 10) }, func() { awaitBalance(t, f.Node(2), "ann", 11); cancel() })
	id := fails(t, err, context.Canceled, group.Unknown).CommandID
	is(t, 12)(add.Call(ctx, c, "ann", 1))
	is(t, 11)(add.Call(ctx, f.Node(2), "ann", 10, group.WithCommandID(id)))
	is(t, 11)(add.Call(ctx, c, "ann", 10, group.WithCommandID(id)))
	is(t, 12)(balance.Call(ctx, c, "ann"))
}

func TestAClientRegistersASessionOnlyIfItsCountIsRefused(t *testing.T) {
	f, ctx := start(t, 1), t.Context()
	c := connectWith(t, client.Config{Addresses: addresses(f), Token: walletToken, CallTimeout: patient, CachedGroups: 2})
	name := ""
	for i := 0; i < 5 || c.Registered(name); i++ { // a new fleet may need a moment until it allows implicit sessions
		name = fmt.Sprint(i)
		is(t, 1)(add.Call(ctx, c, name, 1))
	}
	c.CountAhead(name)
	is(t, 2)(add.Call(ctx, c, name, 1))
	is(t, 3)(add.Call(ctx, c, name, 1))
	entries, hints := c.CacheSizes()
	if !c.Registered(name) || entries != 2 || hints != 2 {
		t.Errorf("registered: %t, with %d entries and %d hints", c.Registered(name), entries, hints)
	}
}

func TestAClientThatDrawsTheTokenOfAnotherRegistersASession(t *testing.T) {
	f, ctx := start(t, 1), t.Context()
	first, second := connect(t, adminToken, addresses(f)...), connect(t, adminToken, addresses(f)...)
	second.DrawLike(first)
	is(t, 1)(add.Call(ctx, first, "earlier", 1)) // a new fleet may not send owners yet
	is(t, 1)(add.Call(ctx, first, "ann", 1))
	is(t, 11)(add.Call(ctx, second, "ann", 10))
	is(t, 12)(add.Call(ctx, first, "ann", 1))
	if first.Registered("ann") || !second.Registered("ann") {
		t.Errorf("registered: the first client %t, the second %t", first.Registered("ann"), second.Registered("ann"))
	}
}

func TestASilentNodeIsLeft(t *testing.T) {
	integration.Only(t)
	f, ctx := start(t, 3), t.Context()
	c := newLossy(t, f)
	is(t, 1)(add.Call(ctx, c, "ann", 1))
	c.now.mutes.Store(true)
	time.AfterFunc(100*time.Millisecond, c.next.restore)
	is(t, 2)(add.Call(ctx, c, "ann", 1))
}

func TestACommandReachesTheNextGroupOfItsName(t *testing.T) {
	f, ctx := start(t, 3), t.Context()
	c := connect(t, adminToken, addresses(f)...)
	// A member that is removed with the command in its log cannot say what became of it.
	writeNote := func() (int, error) {
		for {
			if n, err := write.Call(ctx, c, "note", "hi"); !errors.Is(err, group.ErrNoGroup) || group.OutcomeOf(err) != group.Unknown {
				return n, err
			}
		}
	}
	for range 3 {
		is(t, 1)(add.Call(ctx, c, "ann", 1))
		is(t, 1)(end.Call(ctx, f.Node(0), "ann", group.None{}))

		if err := f.Node(0).AddConsensusGroup(ctx, "note", 3, notes); err != nil {
			t.Fatal(err)
		}
		is(t, 2)(writeNote())
		if err := f.Node(0).RemoveConsensusGroup(ctx, "note"); err != nil {
			t.Fatal(err)
		}
	}
	fails(t, errorOf(writeNote()), group.ErrNoGroup, group.Final)
}

func TestSumsAreExactWhileConnectionsBreakAndANodeStops(t *testing.T) {
	const callers, calls, groups = 32, 40, 8
	f, ctx := start(t, 3), t.Context()
	var proxies []*proxy
	config := client.Config{Token: walletToken, CallTimeout: patient, CachedGroups: groups / 2}
	for _, address := range addresses(f) {
		p := newProxy(t, address)
		proxies, config.Addresses = append(proxies, p), append(config.Addresses, p.address)
	}
	c := connectWith(t, config)
	answered := make(chan struct{})
	var all sync.WaitGroup
	for caller := range callers {
		all.Go(func() {
			for i := range calls {
				if _, err := add.Call(ctx, c, fmt.Sprint((caller+i)%groups), 1); err != nil {
					t.Error(err)
				}
				answered <- struct{}{}
			}
		})
	}
	for i := range callers * calls {
		if <-answered; i%100 == 99 {
			proxies[i%3].cut()
			proxies[i%3].restore()
		} else if i == callers*calls/2 {
			all.Go(func() { f.Node(0).Close() })
		}
	}
	all.Wait()
	for g := range groups {
		is(t, callers*calls/groups)(balance.Call(ctx, c, fmt.Sprint(g)))
	}
}

func TestAGroupWithoutAQuorumHoldsUpNoOther(t *testing.T) {
	f, ctx := start(t, 3), t.Context()
	if err := f.Node(0).AddConsensusGroup(ctx, "note", 1, notes); err != nil {
		t.Fatal(err)
	}
	only := f.Leader("note")
	c := connect(t, adminToken, f.Node((only+1)%3).AdminAddr())
	is(t, 1)(write.Call(ctx, c, "note", "a"))
	is(t, 1)(add.Call(ctx, c, "ann", 1))
	for voters := 0; voters < 3; time.Sleep(10 * time.Millisecond) { // a group begins with fewer members while nodes are suspect
		status, _ := f.Node(0).GroupStatus(ctx, "ann")
		voters = 0
		for _, m := range status.Members {
			if m.Role == "leader" || m.Role == "voter" {
				voters++
			}
		}
	}
	f.Stop(only)
	waits := make(chan error, 1)
	go func() { waits <- errorOf(write.Call(ctx, c, "note", "b")) }()
	for i := range 20 {
		is(t, i+2)(add.Call(ctx, c, "ann", 1))
	}
	f.Start(only)
	if err := <-waits; err != nil {
		t.Fatal(err)
	}
}

func TestAWatchGoesOnAtAnotherNode(t *testing.T) {
	f, ctx := start(t, 3), t.Context()
	c := newLossy(t, f)
	next, stop := iter.Pull2(atLeast.Watch(ctx, c, "ann", 1))
	defer stop()
	if _, err, _ := next(); !errors.Is(err, errEmpty) {
		t.Fatal(err)
	}
	for sum := 1; sum <= 3; sum++ {
		c.switchNode()
		is(t, sum-1)(balance.Call(ctx, c, "ann"))
		is(t, sum)(add.Call(ctx, f.Node(2), "ann", 1))
		got, err, _ := next()
		is(t, sum)(got, err)
	}
	c.Close()
	_, err, _ := next()
	fails(t, err, client.ErrClosed, group.NotProposed)
	if _, _, more := next(); more {
		t.Error("the watch goes on after an error")
	}
}

func TestAWatchEndsWithItsGroupOrContext(t *testing.T) {
	f, ctx := start(t, 1), t.Context()
	c := connect(t, adminToken, addresses(f)...)
	if err := f.Node(0).AddConsensusGroup(ctx, "note", 1, notes); err != nil {
		t.Fatal(err)
	}
	last := func(ctx context.Context, end func()) (err error) {
		for _, err = range read.Watch(ctx, c, "note") {
			if err == nil {
				end()
			}
		}
		return err
	}
	fails(t, last(context.WithCancel(ctx)), context.Canceled, group.NotProposed)
	fails(t, last(ctx, func() { f.Node(0).RemoveConsensusGroup(ctx, "note") }), group.ErrNoGroup, group.Final)
}

func TestTokensHaveTheirRights(t *testing.T) {
	f, ctx := start(t, 1), t.Context()
	if err := f.Node(0).AddConsensusGroup(ctx, "note", 1, notes); err != nil {
		t.Fatal(err)
	}
	for _, token := range []string{"", "not-a-token-of-the-node", readToken} {
		c := connect(t, token, addresses(f)...)
		fails(t, errorOf(add.Call(ctx, c, "ann", 1)), client.ErrForbidden, group.Final)
		fails(t, errorOf(balance.Call(ctx, c, "ann")), client.ErrForbidden, group.Final)
	}
	c := connect(t, walletToken, addresses(f)...)
	is(t, 1)(add.Call(ctx, c, "ann", 1))
	fails(t, errorOf(write.Call(ctx, c, "note", "")), client.ErrForbidden, group.Final)
	fails(t, errorOf(read.Call(ctx, c, "note")), client.ErrForbidden, group.Final)
	fails(t, errorOf(c.Query(ctx, "note", []byte("\x04read"))), client.ErrForbidden, group.Final)
	fails(t, errorOf(balance.Call(ctx, c, "note")), group.ErrWrongType, group.Final)
	fails(t, errorOf(c.Command(ctx, "ann", []byte("\x00discard"))), group.ErrInvalidArgument, group.Final)
	for _, err := range read.Watch(ctx, c, "note") {
		fails(t, err, client.ErrForbidden, group.Final)
	}

	// A token that is taken away also ends the streams that it has opened.
	var last error
	for _, last = range balance.Watch(ctx, c, "ann") {
		if err := f.Node(0).Reload(fleet.Config{AdminToken: adminToken}); err != nil {
			t.Fatal(err)
		}
	}
	fails(t, last, client.ErrForbidden, group.Final)
}

func TestTLS(t *testing.T) {
	other := httptest.NewTLSServer(http.NotFoundHandler()) // it has a certificate for 127.0.0.1
	defer other.Close()
	trusted := x509.NewCertPool()
	trusted.AddCert(other.Certificate())
	f, ctx := start(t, 1, func(c *fleet.Config) { c.AdminTLS = &tls.Config{Certificates: other.TLS.Certificates} }), t.Context()
	with := func(token string, roots *x509.CertPool, addresses ...string) *client.Client {
		return connectWith(t, client.Config{Addresses: addresses, Token: token, TLS: &tls.Config{RootCAs: roots}, CallTimeout: patient})
	}
	c := with(walletToken, trusted, addresses(f)...)
	is(t, 1)(add.Call(ctx, c, "ann", 1))
	awaitBalance(t, c, "ann", 1)
	refused := fails(t, errorOf(add.Call(ctx, with("", trusted, addresses(f)...), "ann", 1)), client.ErrForbidden, group.Final)
	if strings.Contains(refused.Error(), client.ErrUnreachable.Error()) {
		t.Errorf("a refused token is reported as %v", refused)
	}
	for text, c := range map[string]*client.Client{
		"unknown authority":    with(walletToken, x509.NewCertPool(), addresses(f)...),
		"not the admin API of": with(walletToken, trusted, other.URL),
	} {
		if err := fails(t, errorOf(add.Call(ctx, c, "ann", 1)), client.ErrUnreachable, group.NotProposed); !strings.Contains(err.Error(), text) {
			t.Errorf("%v: want %q", err, text)
		}
	}
}

func TestAClientCanStartBeforeItsFleet(t *testing.T) {
	f, ctx := start(t, 1), t.Context()
	p := newProxy(t, f.Node(0).AdminAddr())
	p.cut()
	c := connectWith(t, client.Config{Addresses: []string{p.address}, Token: walletToken, CallTimeout: 100 * time.Millisecond})
	err := fails(t, errorOf(add.Call(ctx, c, "ann", 1)), client.ErrUnreachable, group.NotProposed)
	if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), p.address) {
		t.Error(err)
	}
	for _, err := range balance.Watch(ctx, c, "ann") {
		fails(t, err, context.DeadlineExceeded, group.NotProposed)
	}
	p.restore()
	ctx, cancel := context.WithTimeout(ctx, patient)
	defer cancel()
	is(t, 1)(add.Call(ctx, c, "ann", 1))
}

func TestBadSettingsAreRefused(t *testing.T) {
	one := []string{"127.0.0.1:1"}
	for text, config := range map[string]client.Config{
		"Addresses is empty": {},
		"names no host":      {Addresses: []string{":7900"}},
		"has no port from 1": {Addresses: []string{"127.0.0.1:70000"}},
		"is not https":       {Addresses: []string{"http://127.0.0.1:1"}, TLS: new(tls.Config)},
		"give one token":     {Addresses: one, Token: tokens},
		"CallTimeout is -1s": {Addresses: one, CallTimeout: -time.Second},
		"CachedGroups is -1": {Addresses: one, CachedGroups: -1},
	} {
		if _, err := client.New(config); err == nil || !strings.Contains(err.Error(), text) || strings.Contains(err.Error(), adminToken) {
			t.Errorf("%v: want %q", err, text)
		}
	}
}

// To compile for Windows would take minutes. Packages without files for one system, and without syscall, build for all.
// The one exception is rawio, which does nothing on other systems than Linux.
func TestAClientLinksNoNodeAndIsPortable(t *testing.T) {
	t.Parallel()
	list := func(system string) string {
		cmd := exec.Command("go", "list", "-deps", "-f", "{{if not .Standard}}{{.ImportPath}} {{.GoFiles}} {{.CgoFiles}} {{.Imports}}{{end}}", ".")
		cmd.Env = append(os.Environ(), "GOOS="+system)
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return regexp.MustCompile(`(?m)^\S+/rawio .*\n`).ReplaceAllString(string(out), "")
	}
	windows := list("windows")
	if linux := list("linux"); linux != windows || !strings.Contains(linux, "/group ") {
		t.Errorf("for Linux:\n%s\nfor Windows:\n%s", linux, windows)
	}
	for _, unwanted := range []string{"internal/replica/engine", "internal/state/rsm", "bbolt", "memberlist", "prometheus", "syscall", "golang.org/x/sys"} {
		if strings.Contains(windows, unwanted) {
			t.Errorf("a client links %s:\n%s", unwanted, windows)
		}
	}
}
