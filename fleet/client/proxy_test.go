package client_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/group"
)

func TestAProxyThatRefusesTheStreamIsNamed(t *testing.T) {
	for _, status := range []int{413, 502, 503, 504} {
		ctx, cancel := context.WithCancel(t.Context())
		var attempts atomic.Int32
		s := httptest.NewServer(http.StripPrefix("/fleet/v1/calls", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if attempts.Add(1) == 2 {
				cancel()
			}
			http.Error(w, "<html>", status)
		})))
		t.Cleanup(s.Close)
		_, err := add.Call(ctx, connect(t, walletToken, s.URL+"/fleet"), "a", 1)
		if fails(t, err, client.ErrUnreachable, group.NotProposed); !strings.Contains(err.Error(), fmt.Sprint("a proxy answered ", status)) {
			t.Error(err)
		}
		cancel()
	}
}
