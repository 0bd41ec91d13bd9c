package bootstrap

import (
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/routing/peers"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
)

func TestRelease5IsNeverToldToRefuseRelease4(t *testing.T) {
	refused := []*peers.TooOld{{Release: 2}, {Release: 3}, {Release: 4}}
	want := []string{string(rpc.EncodeRequest(rpc.OpRefuse, refused[:2])), string(rpc.EncodeRequest(rpc.OpRefuseNewer, refused[2:]))}
	if got := refusalRequests(refused); !slices.Equal(got, want) {
		t.Errorf("the requests are %q, want %q", got, want)
	}
	if got := refusalRequests(nil); got != nil {
		t.Errorf("without refusals, the requests are %q", got)
	}
}
