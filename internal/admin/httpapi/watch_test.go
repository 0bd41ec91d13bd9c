package httpapi_test

import (
	"bufio"
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi/admintest"
)

func TestWatch(t *testing.T) {
	n, _, c := start(t, httpapi.Options{})
	var got []string
	for b, err := range c.Watch(t.Context(), httpapi.Operation{Group: "orders", Name: "get", Type: "counter", Argument: []byte(`{"a":"&b"}`)}) {
		if err != nil {
			got = append(got, httpapi.KindOf(err))
			continue
		}
		if got = append(got, string(b)); len(got) == 2 {
			n.Do(func(n *admintest.Node) { n.Groups = nil })
			continue
		}
		n.Do(func(n *admintest.Node) { n.Counter++ })
	}
	if want := "0 1 not_found"; strings.Join(got, " ") != want {
		t.Errorf("it yields %q, want %s", got, want)
	}
	if calls := n.Called(); calls[0] != `WatchJSON orders:counter get {"a":"&b"}` {
		t.Errorf("the node was asked for %q", calls)
	}
	for _, err := range c.Watch(t.Context(), httpapi.Operation{Group: "orders", Name: "get"}) {
		var e *httpapi.Error
		if !errors.As(err, &e) || e.Status != http.StatusNotFound {
			t.Errorf("without the group: %v", err)
		}
	}
}

// A client that reconnects gets the result only if it has changed.
func TestAWatchContinuesAfterTheLastEvent(t *testing.T) {
	n, s, _ := start(t, httpapi.Options{})
	next := func(last string) (id, data string) {
		t.Helper()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		r, err := http.NewRequestWithContext(ctx, "GET", "http://"+s.Addr()+"/v1/groups/orders/watch/get?arg=5", nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Last-Event-ID", last)
		client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
		a, err := client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer a.Body.Close()
		if last != "" { // the header has arrived, and so has the first answer
			n.Do(func(n *admintest.Node) { n.Counter++ })
		}
		lines := bufio.NewScanner(a.Body)
		for lines.Scan() && lines.Text() != "" {
			if v, ok := strings.CutPrefix(lines.Text(), "id: "); ok {
				id = v
			} else if v, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
				data = v
			}
		}
		return id, data
	}
	id, data := next("")
	if id == "" || data != "0" {
		t.Fatalf("event %q has %q", id, data)
	}
	if id, data := next(id); id == "" || data != "1" {
		t.Errorf("the next event, %q, has %q", id, data)
	}
}

// A client that follows the standard forgets its id at the first empty line of a connection, unless an id has come before that line.
func TestAReconnectBeginsWithTheLastID(t *testing.T) {
	_, s, _ := start(t, httpapi.Options{})
	r, err := http.NewRequestWithContext(t.Context(), "GET", "http://"+s.Addr()+"/v1/groups/orders/watch/get", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Last-Event-ID", "0123")
	r.Close = true
	a, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Body.Close()
	if line, err := bufio.NewReader(a.Body).ReadString('\n'); line != "id: 0123\n" {
		t.Errorf("the first line is %q, %v", line, err)
	}
}

func TestShutdownEndsWatches(t *testing.T) {
	_, s, c := start(t, httpapi.Options{})
	for _, err := range c.Watch(t.Context(), httpapi.Operation{Group: "orders", Name: "get"}) {
		if err == nil {
			if err := s.Shutdown(t.Context()); err != nil {
				t.Errorf("shutdown: %v", err)
			}
		} else if httpapi.KindOf(err) != httpapi.KindUnreachable {
			t.Errorf("after it: %v", err)
		}
	}
}

// A node stops before its server does, and its watches fail meanwhile.
func TestANodeThatStopsSendsNoEnd(t *testing.T) {
	n, _, c := start(t, httpapi.Options{})
	var last error
	for _, last = range c.Watch(t.Context(), httpapi.Operation{Group: "orders", Name: "get"}) {
		n.Do(func(n *admintest.Node) { n.LiveError, n.Groups = errors.New("the node is closed"), nil })
	}
	if httpapi.KindOf(last) != httpapi.KindUnreachable {
		t.Errorf("the watch ended with %v, want a lost connection", last)
	}
}

func TestAWatchEndsWhenItsTokenIsTakenAway(t *testing.T) {
	const shop, eve = "shop call:counter a-token-for-the-shop\n", "eve all a-token-for-eve-only\n"
	n, s, _ := start(t, httpapi.Options{Token: shop + eve})
	c, err := httpapi.NewClient(s.Addr(), httpapi.ClientOptions{Token: "a-token-for-the-shop"})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for b, err := range c.Watch(t.Context(), httpapi.Operation{Group: "orders", Name: "get"}) {
		if err != nil {
			got = append(got, httpapi.KindOf(err))
			continue
		}
		if got = append(got, string(b)); len(got) > 2 {
			break
		}
		tokens := eve
		if len(got) == 1 {
			tokens += shop // the token stays, and so does the watch
		}
		if err := s.SetToken(tokens); err != nil {
			t.Fatal(err)
		}
		n.Do(func(n *admintest.Node) { n.Counter++ })
	}
	if want := "0 1 " + httpapi.KindForbidden; strings.Join(got, " ") != want {
		t.Errorf("it yields %q, want %s", got, want)
	}
}
