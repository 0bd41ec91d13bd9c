package bootstrap

import (
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/routing/peers"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
)

func TestNoReleaseIsToldToRefuseThePreviousOne(t *testing.T) {
	refused := []*peers.TooOld{{Release: 2}, {Release: 3}, {Release: 4}, {Release: 5}, {Release: 6}, {Release: 7}}
	want := []string{
		string(rpc.EncodeRequest(rpc.OpRefuse, refused[:2])),
		string(rpc.EncodeRequest(rpc.OpRefuseRelease4, refused[2:3])),
		string(rpc.EncodeRequest(rpc.OpRefuseRelease5, refused[3:4])),
		string(rpc.EncodeRequest(rpc.OpRefuseRelease6, refused[4:5])),
		string(rpc.EncodeRequest(rpc.OpRefuseRelease7, refused[5:])),
	}
	if got := refusalRequests(refused); !slices.Equal(got, want) {
		t.Errorf("the requests are %q, want %q", got, want)
	}
	if got := refusalRequests(nil); got != nil {
		t.Errorf("without refusals, the requests are %q", got)
	}
}
