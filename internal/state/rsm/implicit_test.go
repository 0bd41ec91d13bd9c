package rsm

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/session"
)

var (
	someTime  = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano()
	raiseItem = protocol.Item{Kind: protocol.ItemRules, Body: []byte{feature.Release3}}
)

// implicit returns a command of a process's implicit session with group 7.
func (s *shop) implicit(token, n, slot uint64) protocol.Item {
	it := s.item(1, wish{})
	it.Session, it.Sequence = session.ImplicitSession(token, 7), sequenceOf(session.CountAt(someTime)+n, slot)
	return it
}

// Hazard 220: clients with any clocks repeat commands in any order, while sessions end and the table is full. None is applied twice, and a
// command that is newer than all others is applied if there is room.
func TestHazard220_AnImplicitSessionAppliesOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		object := rapid.Bool().Draw(t, "object")
		shop := newShop(group.Define[cart])
		if object {
			shop = newShop(group.DefineObject[cart])
		}
		limit := rapid.SampledFrom([]int{2, 20}).Draw(t, "limit")
		s, now, newest := newState(shop), someTime, uint64(30)
		apply(t, s, plain(now, raiseItem, protocol.Item{Kind: protocol.ItemConfigure, Body: EncodeConfig(group.Config{SessionTTL: time.Minute, MaxSessions: limit})}))
		answers := map[[2]uint64][]byte{}
		var sent []protocol.Item
		send := func(t *rapid.T, items ...protocol.Item) outputs {
			now += rapid.SampledFrom([]int64{-30, 0, 0, 1, 25, 61}).Draw(t, "seconds") * int64(time.Second)
			entry := plain(now, items...)
			if object {
				entry = evaluate(t, s, now, items...).Entry
			}
			outs := apply(t, s, entry)
			for i, out := range outs {
				id := [2]uint64{items[i].Session, items[i].Sequence}
				first, applied := answers[id]
				if out.Ran && applied || !out.Ran && out.Refusal == nil && !bytes.Equal(first, out.Answer) {
					t.Fatalf("command %x: %+v, and before: %x", id, out, first)
				}
				if out.Ran {
					answers[id] = out.Answer
				}
			}
			if sent = append(sent, items...); s.sessions.Len() > limit {
				t.Fatalf("%d sessions", s.sessions.Len())
			}
			return outs
		}
		token := rapid.Uint64Range(1, 12)
		t.Repeat(map[string]func(*rapid.T){
			"any": func(t *rapid.T) {
				send(t, rapid.SliceOfN(rapid.Custom(func(t *rapid.T) protocol.Item {
					it := shop.implicit(token.Draw(t, "token"), rapid.Uint64Range(0, newest).Draw(t, "count"), rapid.Uint64Range(0, 2).Draw(t, "slot"))
					it.Slots = rapid.IntRange(0, 3).Draw(t, "slots")
					return it
				}), 1, 5).Draw(t, "items")...)
			},
			"again": func(t *rapid.T) {
				if len(sent) == 0 {
					t.Skip("no command")
				}
				send(t, rapid.SliceOfN(rapid.SampledFrom(sent), 1, 3).Draw(t, "items")...)
			},
			"newest": func(t *rapid.T) {
				newest++
				out := send(t, shop.implicit(token.Draw(t, "token"), newest, 0))[0]
				if !out.Ran && (s.sessions.Len() < limit || !errors.Is(out.Refusal, group.ErrTooManySessions)) {
					t.Fatalf("with %d sessions: %v", s.sessions.Len(), out.Refusal)
				}
			},
			"snapshot": func(t *rapid.T) {
				restored := newState(shop)
				if err := restored.Restore(bytes.NewReader(snapshotOf(t, s)), s.Index); err != nil || !bytes.Equal(s.Head(), restored.Head()) {
					t.Fatalf("the state changes by a snapshot: %v", err)
				}
				s = restored
			},
			"": func(t *rapid.T) {
				table, err := session.DecodeSessions(s.sessions.AppendTo(nil), time.Hour, limit) // it checks the order and the slots
				if err != nil || table.Len() != s.sessions.Len() {
					t.Fatalf("the table of %d sessions cannot be read again: %v", s.sessions.Len(), err)
				}
			},
		})
	})
}

// Hazard 221: a group that begins with the state of another one refuses the commands of that one, even if it has the same id.
func TestHazard221_AnotherGroupRefusesTheCommand(t *testing.T) {
	shop := newShop(group.Define[cart])
	old, command := newState(shop), shop.implicit(1, 5, 0)
	if out := apply(t, old, plain(someTime, raiseItem, command))[1]; !out.Ran {
		t.Fatal(out.Refusal)
	}
	for _, g := range []ident.GroupID{7, 8, 7 + 1<<(64-session.TokenBits), 7 + 1<<52} {
		var next State
		next.Init(program.Identity{Group: g, Type: shop, KnownRules: feature.Newest}, group.Config{}, 1, 1)
		if next.Begin(); g == old.Group {
			state := bytes.NewReader(snapshotOf(t, old))
			head, err := next.Transplant(state, 0)
			if err == nil {
				err = next.Restore(io.MultiReader(bytes.NewReader(head), state), 1)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		own := shop.implicit(1, 6, 0)
		own.Session = session.ImplicitSession(1, g)
		if outs := apply(t, &next, plain(1, raiseItem, command, own)); !errors.Is(outs[1].Refusal, group.ErrSessionExpired) || !outs[2].Ran {
			t.Errorf("group %s: %+v", g, outs[1:])
		}
	}
}

// The head has to keep the horizon, or the other group would apply the commands again.
func TestHazard221_AnotherGroupBeginsAlikeWithoutTheSessions(t *testing.T) {
	shop := newShop(group.DefineObject[cart])
	old := newState(shop)
	apply(t, old, plain(someTime, raiseItem))
	if out := apply(t, old, evaluate(t, old, someTime, shop.implicit(1, 5, 0)).Entry)[0]; !out.Ran {
		t.Fatal(out.Refusal)
	}
	var short bytes.Buffer
	old.WriteHeadWithoutSessions(&short)
	want, err := newState(shop).Transplant(bytes.NewReader(old.Head()), 0)
	if err != nil {
		t.Fatal(err)
	}
	got, err := newState(shop).Transplant(bytes.NewReader(short.Bytes()), 0)
	if err != nil || !bytes.Equal(got, want) || short.Len() >= len(old.Head()) {
		t.Errorf("a head of %d bytes instead of %d becomes %x, want %x: %v", short.Len(), len(old.Head()), got, want, err)
	}
	if _, err := newState(shop).readHead(&short, true); err == nil {
		t.Error("the group itself continues without its sessions")
	}
}

func TestOlderRulesKnowNoImplicitSession(t *testing.T) {
	shop := newShop(group.Define[cart])
	if out := apply(t, newState(shop), plain(someTime, shop.implicit(1, 5, 0)))[0]; !errors.Is(out.Refusal, group.ErrSessionExpired) {
		t.Errorf("%+v", out)
	}
}
