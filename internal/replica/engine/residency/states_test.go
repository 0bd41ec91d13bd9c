package residency

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// The numbers of the chunks wrap around during this test.
func TestHazard293_AStateCacheReturnsOnlyTheVersionThatWasPut(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	c := StateCache{first: mostChunks - 20}
	type state struct {
		version StateVersion
		body    []byte
	}
	newest, room, hits := make(map[ident.GroupID]state), int64(0), 0
	for step := range uint64(20_000) {
		if step%1000 == 0 {
			room = random.Int64N(12 * chunkBytes)
			c.Shrink(room)
		}
		g := ident.GroupID(1 + random.IntN(200))
		was := newest[g]
		if got := c.Get(was.version); got != nil {
			if hits++; !bytes.Equal(got, was.body) {
				t.Fatalf("step %d: %+v has other bytes", step, was.version)
			}
			clear(got) // the caller owns it
		}
		member, index := was.version.Member, was.version.Index
		for _, other := range []StateVersion{{g, member, step + 1}, {g, member + 1, index}} {
			if c.Get(other) != nil {
				t.Fatalf("step %d: %+v is taken for %+v", step, was.version, other)
			}
		}
		if step%2 == 0 {
			continue
		}
		body := bytes.Repeat([]byte{byte(step)}, 1+random.IntN(1000))
		next := state{StateVersion{g, ident.MemberID(step / 5000), step}, body}
		c.Put(next.version, next.body, func() int64 { return room })
		if newest[g] = next; !bytes.Equal(c.Get(next.version), next.body) || c.Bytes() > max(room, chunkBytes) {
			t.Fatalf("step %d: the new state is lost, or %d bytes exceed %d", step, c.Bytes(), room)
		}
	}
	if hits < 5000 || c.first >= mostChunks-20 {
		t.Errorf("%d states were found, and the first chunk is %d", hits, c.first)
	}
}

func TestAStateCacheIgnoresStatesOfOtherSizes(t *testing.T) {
	for size, kept := range map[int]bool{0: false, 1: true, MaxCachedState: true, MaxCachedState + 1: false} {
		var c StateCache
		v := StateVersion{Group: 1, Index: 2}
		c.Put(v, make([]byte, size), func() int64 { return 0 })
		if (c.Get(v) != nil) != kept {
			t.Errorf("a state of %d bytes is kept: %t", size, !kept)
		}
	}
}

func TestCachedStatesGiveWayToMembersAndRows(t *testing.T) {
	const limit = 64 * chunkBytes
	var used, now int64
	b := &Memory{Limit: limit, Used: func() int64 { return used }, Now: func() int64 { return now }}
	for range b.capacity() {
		b.LeftEarly()
	}
	for g := range ident.GroupID(2000) {
		b.States.Put(StateVersion{Group: g + 1}, make([]byte, 1000), b.RoomForStates)
	}
	if !b.States.IsFull() || b.RoomForRows() != limit/2 {
		t.Errorf("the cache is full: %t; rows may use %d bytes", b.States.IsFull(), b.RoomForRows())
	}
	for _, step := range []struct{ members, rows, want int64 }{
		{0, 0, limit},
		{0, limit / 4, limit * 3 / 4},
		{0, limit, limit / 2},
		{limit * 3 / 4, 0, limit / 4},
		{2 * limit, 0, chunkBytes},
	} {
		used = step.members
		b.TrimStates(step.rows)
		if b.States.Bytes() != step.want {
			t.Errorf("%+v: the cache has %d bytes", step, b.States.Bytes())
		}
	}
	if b.States.IsFull() {
		t.Error("a cache that gets no new states goes on displacing members")
	}
	now = b.churning.Load()
	b.TrimStates(0)
	if b.States.Bytes() != 0 {
		t.Errorf("a node that no longer churns keeps %d bytes", b.States.Bytes())
	}
}

func TestAMemberIsPopularIfItCameBackSoonTwiceInARow(t *testing.T) {
	b := &Memory{Limit: 100 * MemberOverhead, Now: func() int64 { return 0 }}
	for range b.capacity() {
		b.LeftEarly()
	}
	member := Numbers{LeftAt: b.UnloadedEarly(), Probation: FullProbation}
	for i, step := range []struct {
		others  int
		popular bool
	}{{49, false}, {50, false}, {0, false}, {49, true}, {0, true}, {50, false}} {
		for range step.others {
			b.LeftEarly()
		}
		member.Probation, member.LeftAt = b.Probation(&member), b.UnloadedEarly()
		if popular := member.Probation == 0; popular != step.popular {
			t.Errorf("call %d, after %d others: popular is %t", i+1, step.others, popular)
		}
	}
}
