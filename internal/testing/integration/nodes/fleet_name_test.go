package nodes_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

func TestCallersThatExpectAFleetCallNoOther(t *testing.T) {
	t.Parallel()
	n := fleettest.StartWith(t, fleet.Config{
		FleetName: "shop", Admin: "127.0.0.1:0", Types: []group.Type{testbed.CounterType},
		Logger: slog.New(slog.DiscardHandler),
	}).Node(0)
	testbed.NoErrors(t, n.AddConsensusGroup(t.Context(), "g", 1, testbed.CounterType))
	discard := func(r io.Reader) error {
		_, err := io.Copy(io.Discard, r)
		return err
	}

	for _, c := range []struct{ name, refusal string }{{"billing", `belongs to the fleet "shop"`}, {"shop", ""}} {
		config := client.Config{Addresses: []string{n.AdminAddr()}, FleetName: c.name, CallTimeout: time.Second}
		remote, err := client.New(config)
		testbed.NoErrors(t, err)
		defer remote.Close()
		admin, err := httpapi.NewClient(n.AdminAddr(), httpapi.ClientOptions{FleetName: c.name})
		testbed.NoErrors(t, err)
		defer admin.Close()
		if err := admin.Ready(t.Context()); (err == nil) != (c.refusal == "") {
			t.Errorf("readiness for the fleet %s: %v", c.name, err)
		}
		if c.refusal == "" {
			testbed.Eventually(t, "the client is served", func() bool {
				_, err := remote.Query(t.Context(), "missing", nil)
				return errors.Is(err, group.ErrNoGroup)
			})
			err = admin.Backup(t.Context(), view.Selection{}, nil, discard)
			testbed.NoErrors(t, err)
			continue
		}
		testbed.Eventually(t, "the client gives the reason", func() bool {
			_, err := remote.Command(t.Context(), "g", nil)
			return errors.Is(err, client.ErrUnreachable) && strings.Contains(err.Error(), c.refusal)
		})
		err = admin.Backup(t.Context(), view.Selection{}, nil, discard)
		if httpapi.KindOf(err) != httpapi.KindRefused || !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("the admin client: %v", err)
		}
	}

	// Without the header, the node behaves as one of release 7.
	old := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "http", Host: n.AdminAddr()})
		r.Out.Header.Del(callstream.FleetHeader)
		if r.In.Method != http.MethodGet {
			t.Errorf("an older node has got %s", r.In.URL)
		}
	}})
	defer old.Close()
	streams := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", callstream.ContentType)
	}))
	defer streams.Close()
	remote, err := client.New(client.Config{Addresses: []string{streams.URL}, FleetName: "shop", CallTimeout: time.Second})
	testbed.NoErrors(t, err)
	defer remote.Close()
	testbed.Eventually(t, "the client refuses an older node", func() bool {
		_, err := remote.Command(t.Context(), "g", nil)
		return errors.Is(err, client.ErrUnreachable) && strings.Contains(err.Error(), "too old to check")
	})
	admin, err := httpapi.NewClient(old.URL, httpapi.ClientOptions{FleetName: "shop"})
	testbed.NoErrors(t, err)
	defer admin.Close()
	_, err = admin.Restore(t.Context(), strings.NewReader("x"), view.RestoreOptions{})
	if httpapi.KindOf(err) != httpapi.KindRefused {
		t.Errorf("an older node: %v", err)
	}
}

func TestANodeIsNotReadyOnceItsStopHasBegun(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		f := fleettest.Start(t, 3, testbed.CounterType)
		n := f.Node(0)
		testbed.NoErrors(t, n.Ready())
		ctx, cancel := context.WithCancel(t.Context())
		stopped := make(chan struct{})
		go func() { _ = n.Shutdown(ctx, nil); close(stopped) }()
		synctest.Wait()
		if err := n.Ready(); err == nil || !strings.Contains(err.Error(), "is stopping") {
			t.Errorf("the node is ready, or gives another reason: %v", err)
		}
		cancel()
		<-stopped
	})
}
