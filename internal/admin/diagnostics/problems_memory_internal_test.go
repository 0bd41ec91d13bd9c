package diagnostics

import (
	"strings"
	"testing"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/raftfleet/raftfleet/internal/replica/effects"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
)

func TestAShortageNamesWhatUsesTheMemory(t *testing.T) {
	p := describeShortage(residency.Shortage{Used: 30 << 20, Allowed: 16 << 20, Shares: []residency.Share{
		{Holder: residency.Holder{Type: "user", Cause: residency.Effects}, Groups: 350, Bytes: 25 << 20},
		{Holder: residency.Holder{Type: "room", Cause: residency.Called}, Groups: 1, Bytes: 4 << 20},
		{Holder: residency.Holder{Type: "cart", Cause: residency.Called}, Groups: 2, Bytes: 20 << 10},
	}})
	want := "(25 MiB for 350 groups of type user with pending effects or batches of consumers, " +
		"4 MiB for 1 group of type room in use)"
	if !strings.Contains(p.Reason, want) || p.Command != "fleetctl effect ls --type user" {
		t.Errorf("the problem is %+v", p)
	}
	for cause := range residency.Kept + 1 {
		if memoryCauses[cause] == "" {
			t.Errorf("cause %d has no words", cause)
		}
	}
}

// A node of release 8 sends and expects a bare list.
func TestAReplyAboutEffectsPassesForAList(t *testing.T) {
	list, err := rpc.Decoded[effects.List](msgpack.Marshal(EffectsReply{List: effects.List{Total: 3}, Crowded: true}))
	if err != nil || list.Total != 3 {
		t.Errorf("as a list: %+v, %v", list, err)
	}
	reply, err := rpc.Decoded[EffectsReply](msgpack.Marshal(list))
	if err != nil || reply.Total != 3 || reply.Crowded {
		t.Errorf("as a reply: %+v, %v", reply, err)
	}
}
