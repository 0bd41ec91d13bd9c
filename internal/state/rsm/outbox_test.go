package rsm

import (
	"bytes"
	"encoding/binary"
	"io"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// The log of a restored group begins anew, so a command can have the place of the one whose effect is still pending.
func TestAnEffectOfAFormerGroupDoesNotFinishANewOne(t *testing.T) {
	shop := newShop(group.Define[cart])
	buy := protocol.Item{Body: shop.item(1, wish{Effect: "order"}).Body}
	former := newState(shop)
	apply(t, former, firstEntry(buy))
	running := former.Effects.Find("charge", "order")

	state := bytes.NewBuffer(former.Head())
	if write, _, err := former.Capture(feature.Newest); err != nil || write(state) != nil {
		t.Fatal("no snapshot")
	}
	s := new(State)
	s.Init(program.Identity{Group: former.Group + 1, Type: shop, KnownRules: feature.Newest}, group.Config{}, 1, 1)
	head, err := s.Transplant(state, 0)
	if err == nil {
		err = s.Restore(io.MultiReader(bytes.NewReader(head), state), 1)
	}
	if err != nil {
		t.Fatal(err)
	}
	apply(t, s, firstEntry(buy))
	apply(t, s, plain(2, protocol.Item{Kind: protocol.ItemEffectDone, Body: binary.LittleEndian.AppendUint64(nil, running.Number)}))
	if e := s.Effects.Find("charge", "order"); e == nil || e.Group != s.Group {
		t.Errorf("the effect that never ran is %+v", e)
	}
}
