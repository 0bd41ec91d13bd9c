package rsm

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/session"
)

// Two processes have drawn the same token, and count by the same clock.
func TestHazard222_ProcessesWithTheSameTokenShareNoAnswer(t *testing.T) {
	for name, object := range map[string]bool{"state machine": false, "object": true} {
		t.Run(name, func(t *testing.T) {
			shop := newShop(group.Define[cart])
			if object {
				shop = newShop(group.DefineObject[cart])
			}
			s := newState(shop)
			apply(t, s, plain(someTime, protocol.Item{Kind: protocol.ItemRules, Body: []byte{feature.Release5}}))
			command := func(owner uint32, n, slot uint64) protocol.Item {
				it := shop.implicit(5, n, slot)
				it.Owner = owner
				return it
			}
			send := func(items ...protocol.Item) outputs {
				if object {
					return apply(t, s, evaluate(t, s, someTime, items...).Entry)
				}
				return apply(t, s, plain(someTime, items...))
			}
			opening := send(command(1, 1, 0), command(2, 2, 1))
			if !opening[0].Ran {
				t.Fatalf("the first command: %+v", opening[0])
			}
			if out := send(command(1, 2, 1))[0]; !out.Ran && out.Refusal == nil {
				t.Errorf("the owner gets the answer of the other process: %+v", out)
			}
			for _, when := range []string{"at once", "after a snapshot"} {
				for n := uint64(1); n <= 3; n += 2 { // the same id, and a later one
					if out := send(command(2, n, 0))[0]; out.Ran || !errors.Is(out.Refusal, group.ErrSessionExpired) {
						t.Errorf("%s, command %d of the other process: %+v", when, n, out)
					}
				}
				for owner := range uint32(2) { // an id that is repeated elsewhere has no owner
					if out := send(command(owner, 1, 0))[0]; out.Ran || out.Refusal != nil || !bytes.Equal(out.Answer, opening[0].Answer) {
						t.Errorf("%s, the first command again with owner %d: %+v", when, owner, out)
					}
				}
				table, err := session.DecodeSessions(s.sessions.AppendTo(nil), time.Hour, 10)
				if err != nil {
					t.Fatal(err)
				}
				table.Follow(s.Rules)
				table.BelongTo(s.Group)
				s.sessions = table
			}
		})
	}
}
