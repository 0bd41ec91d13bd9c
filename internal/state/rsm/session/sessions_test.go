package session

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/rsm/snaphead"
	"github.com/raftfleet/raftfleet/internal/testing/fuzzseeds"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	_ "github.com/raftfleet/raftfleet/internal/testing/seed"
)

// sequenceOf returns the sequence of the n-th command of a session, in a slot.
func sequenceOf(n, slot uint64) uint64 { return n<<SlotBits | slot }

// TestHazard41_RetryReturnsTheStoredAnswer: a command that is proposed twice is applied once, both in the first and in
// the last slot.
func TestHazard41_RetryReturnsTheStoredAnswer(t *testing.T) {
	for _, slot := range []uint64{0, 1, SessionSlots - 1} {
		table := NewSessions(time.Minute, 10)
		id, err := table.Register(7, 0)
		if err != nil || id != 7 {
			t.Fatalf("register: %d, %v", id, err)
		}
		first, second, third := sequenceOf(1, slot), sequenceOf(2, slot), sequenceOf(3, slot)
		if v, _ := table.Lookup(id, first, SessionSlots); v != VerdictFresh {
			t.Fatalf("slot %d: first: %v", slot, v)
		}
		table.Store(id, first, 1, []byte("one"))
		if v, answer := table.Lookup(id, first, SessionSlots); v != VerdictDuplicate || string(answer) != "one" {
			t.Fatalf("slot %d: retry: %v %q", slot, v, answer)
		}
		if v, _ := table.Lookup(id, second, SessionSlots); v != VerdictFresh {
			t.Fatalf("slot %d: next: %v", slot, v)
		}
		table.Store(id, second, 1, nil)
		if v, answer := table.Lookup(id, second, SessionSlots); v != VerdictDuplicate || answer == nil || len(answer) != 0 {
			t.Fatalf("slot %d: retry of an empty answer: %v %v", slot, v, answer)
		}
		for _, sequence := range []uint64{0, slot, first} {
			if v, _ := table.Lookup(id, sequence, SessionSlots); v != VerdictExpired {
				t.Fatalf("slot %d: sequence %d, which is acknowledged or never was: %v", slot, sequence, v)
			}
		}
		if v, _ := table.Lookup(id, third, SessionSlots); v != VerdictFresh {
			t.Fatalf("slot %d: after refusals: %v", slot, v)
		}
	}
}

// TestHazard91_TheFirstSessionOpensOnce: a group's first session needs no registration. When it has expired, also in a snapshot, late
// commands do not open it again.
func TestHazard91_TheFirstSessionOpensOnce(t *testing.T) {
	table := NewSessions(time.Duration(100), 2)
	table.first = 7
	reread := func() {
		t.Helper()
		var err error
		if table, err = DecodeSessions(table.AppendTo(nil), 100, 2); err != nil {
			t.Fatal(err)
		}
	}
	reread()
	table.Expire(1000) // before it is opened, it does not expire
	if v, _ := table.Lookup(8, sequenceOf(1, 0), 1); v != VerdictExpired {
		t.Fatalf("another session: %v", v)
	}
	if v, _ := table.Lookup(7, sequenceOf(1, 0), 1); v != VerdictFresh {
		t.Fatalf("the first command: %v", v)
	}
	table.Store(7, sequenceOf(1, 0), 1000, []byte("answer"))
	reread()
	if v, answer := table.Lookup(7, sequenceOf(1, 0), 1); v != VerdictDuplicate || string(answer) != "answer" {
		t.Fatalf("the first command again: %v %q", v, answer)
	}
	table.Expire(1101)
	reread()
	if v, _ := table.Lookup(7, sequenceOf(1, 0), 1); v != VerdictExpired {
		t.Fatalf("the first command, when its session has expired: %v", v)
	}
}

// TestHazard42_SessionsEndByIdlenessOnly: a session ends only when it is idle. Even with a full table, no retry counts
// as new.
func TestHazard42_SessionsEndByIdlenessOnly(t *testing.T) {
	table := NewSessions(time.Duration(100), 2)
	must := func(index uint64, now int64) {
		t.Helper()
		if _, err := table.Register(index, now); err != nil {
			t.Fatal(err)
		}
	}
	must(1, 0)
	must(2, 10)
	if _, err := table.Register(3, 100); !errors.Is(err, group.ErrTooManySessions) {
		t.Fatalf("a full table with no idle session: %v", err)
	}
	if _, err := table.Register(2, 100); !errors.Is(err, group.ErrTooManySessions) {
		t.Fatalf("an id that is taken: %v", err)
	}
	must(4, 101) // session 1 is idle for 101 > 100
	if v, _ := table.Lookup(1, sequenceOf(1, 0), 1); v != VerdictExpired {
		t.Fatalf("expired session: %v", v)
	}
	table.Store(2, sequenceOf(1, 0), 110, []byte("x"))
	table.Expire(210)
	if v, _ := table.Lookup(2, sequenceOf(1, 0), 1); v != VerdictDuplicate {
		t.Fatalf("used within its time: %v", v)
	}
	if v, _ := table.Lookup(4, sequenceOf(1, 0), 1); v != VerdictExpired {
		t.Fatalf("idle for longer: %v", v)
	}
	table.Expire(50) // log time never goes back
	table.Configure(time.Duration(1000), 1)
	table.Expire(211)
	if _, err := table.Register(5, 211); table.count != 1 || !errors.Is(err, group.ErrTooManySessions) {
		t.Fatalf("with other bounds: %d sessions, %v", table.count, err)
	}
	table.Configure(time.Duration(100), 2)
	table.Expire(211)
	if table.count != 0 {
		t.Fatalf("%d sessions left", table.count)
	}
}

// TestHazard41_GivenUpSlotsForgetNothing: slots that a client no longer needs are removed. The commands that were
// applied in them are never applied again. Slots that are in use again stay.
func TestHazard41_GivenUpSlotsForgetNothing(t *testing.T) {
	table := NewSessions(time.Minute, 2)
	id, _ := table.Register(1, 0)
	for slot := range uint64(10) {
		table.Store(id, sequenceOf(1+slot, slot), 0, []byte("answer"))
	}
	table.Store(id, sequenceOf(12, 9), 0, []byte("later"))
	// The eleventh command began when only two slots were in use. The twelfth arrived before it.
	if v, _ := table.Lookup(id, sequenceOf(11, 0), 2); v != VerdictFresh || table.slots != 10 {
		t.Fatalf("%v, %d slots", v, table.slots)
	}
	if v, answer := table.Lookup(id, sequenceOf(12, 9), 10); v != VerdictDuplicate || string(answer) != "later" {
		t.Fatalf("what was begun later: %v %q", v, answer)
	}
	if v, _ := table.Lookup(id, sequenceOf(13, 0), 2); v != VerdictFresh || table.slots != 2 || table.bytes != 2*len("answer") {
		t.Fatalf("%v, %d slots, %d bytes", v, table.slots, table.bytes)
	}
	for slot := uint64(2); slot < 10; slot++ {
		if v, _ := table.Lookup(id, sequenceOf(1+slot, slot), 0); v != VerdictExpired {
			t.Fatalf("applied in slot %d, which was given up: %v", slot, v)
		}
	}
	if v, _ := table.Lookup(id, sequenceOf(14, 5), 6); v != VerdictFresh {
		t.Fatalf("a slot used again: %v", v)
	}
	table.Store(id, sequenceOf(14, 5), 0, []byte("again"))
	for _, slot := range []uint64{3, 4, 9} {
		if v, _ := table.Lookup(id, sequenceOf(1+slot, slot), 0); v != VerdictExpired {
			t.Fatalf("applied in slot %d, which came back: %v", slot, v)
		}
	}
}

// TestHazard41_OvertakenCommandsGiveNothingUp: the ninth command is still on its way when the tenth and eleventh have
// been applied. Then the eighth arrives late. It must not remove slots, or the ninth would be refused as an old one.
func TestHazard41_OvertakenCommandsGiveNothingUp(t *testing.T) {
	table := NewSessions(time.Minute, 2)
	id, _ := table.Register(1, 0)
	for _, c := range []struct {
		count, slot uint64
		slots       int
	}{{10, 9, 10}, {11, 0, 9}, {8, 7, 8}, {9, 8, 9}} {
		if v, _ := table.Lookup(id, sequenceOf(c.count, c.slot), c.slots); v != VerdictFresh {
			t.Fatalf("command %d: %v", c.count, v)
		}
		table.Store(id, sequenceOf(c.count, c.slot), 0, []byte("answer"))
	}
}

// TestAnswersMakeRoomAndAreNotAppliedAgain: the size of all answers of a group is limited. Commands whose answers were
// dropped are not applied again.
func TestAnswersMakeRoomAndAreNotAppliedAgain(t *testing.T) {
	table := NewSessions(time.Minute, 100)
	table.maxBytes = 100
	for i := range uint64(10) {
		id, _ := table.Register(i+1, 0)
		table.Store(id, sequenceOf(1, 0), 0, make([]byte, 30))
	}
	for i := range uint64(10) {
		want := VerdictExpired
		if i >= 7 {
			want = VerdictDuplicate // the last three fit
		}
		if v, _ := table.Lookup(i+1, sequenceOf(1, 0), 1); v != want {
			t.Fatalf("session %d: %v, want %v", i+1, v, want)
		}
		if v, _ := table.Lookup(i+1, sequenceOf(2, 0), 1); v != VerdictFresh {
			t.Fatalf("session %d goes on: %v", i+1, v)
		}
	}
	table.Store(10, sequenceOf(2, 0), 0, make([]byte, 101))
	if v, _ := table.Lookup(10, sequenceOf(2, 0), 1); v != VerdictExpired || table.bytes != 0 {
		t.Fatalf("an answer beyond the bound: %v, %d bytes", v, table.bytes)
	}
}

// TestALargestTableCanBeReadAgain: if a snapshot could not be read because of its session table, all members of the
// group would fail.
func TestALargestTableCanBeReadAgain(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("takes 300 MB")
	}
	const sessions = 10_000
	table := NewSessions(time.Hour, sessions)
	answer := make([]byte, 1<<20)
	refused := 0
	for i := range uint64(sessions) {
		id, err := table.Register(^i, int64(i))
		if err != nil {
			t.Fatal(err)
		}
		for _, slot := range []uint64{0, SessionSlots - 1} {
			sequence := sequenceOf(1<<40, slot)
			if v, _ := table.Lookup(id, sequence, 0); v == VerdictOverloaded && slot > 0 {
				refused++
				continue
			} else if v != VerdictFresh {
				t.Fatalf("session %d, slot %d: %v", i, slot, v)
			}
			table.Store(id, sequence, int64(i), answer)
		}
	}
	if refused == 0 || table.slots > maxTableSlots+sessions {
		t.Fatalf("%d slots, %d refused", table.slots, refused)
	}
	encoded := table.AppendTo(nil)
	if len(encoded) > snaphead.MaxHeadBytes/4 {
		t.Fatalf("%d bytes", len(encoded))
	}
	if again, err := DecodeSessions(encoded, time.Hour, sessions); err != nil || again.slots != table.slots || again.bytes != table.bytes {
		t.Fatalf("it cannot be read again: %v", err)
	}
}

func TestSessionGivesALargeTableBack(t *testing.T) {
	table := NewSessions(time.Minute, 2)
	id, _ := table.Register(1, 0)
	for slot := range uint64(1000) {
		table.Store(id, sequenceOf(1+slot, slot), 0, []byte("x"))
	}
	table.Lookup(id, sequenceOf(1001, 0), 1)
	if s := table.session(id); len(s.slots) != 1 || cap(s.slots) > 10 || table.bytes != 1 {
		t.Fatalf("%d slots with room for %d, %d bytes after all is acknowledged", len(s.slots), cap(s.slots), table.bytes)
	}
}

// TestSessionTableAppliesOnce sends a table the commands of clients that follow no rules: in any order, and repeatedly.
// Time passes, and sometimes the table is encoded and decoded. No command is applied twice, a duplicate gets the first
// answer again, and sessions live as long as they should.
func TestSessionTableAppliesOnce(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		const limit = 4
		ttl := rapid.Int64Range(1, 50).Draw(t, "ttl")
		table := NewSessions(time.Duration(ttl), limit)
		table.maxBytes = 20
		now, index := int64(0), uint64(0)
		active, applied := map[uint64]int64{}, map[group.CommandID][]byte{}
		var ids []uint64
		advance := func(t *rapid.T) int64 {
			at := now + rapid.Int64Range(-2, 10).Draw(t, "advance")
			now = max(now, at)
			for id, last := range active {
				if now-last > ttl {
					delete(active, id)
				}
			}
			index++
			return at
		}
		t.Repeat(map[string]func(*rapid.T){
			"register": func(t *rapid.T) {
				at := advance(t)
				id, err := table.Register(index, at)
				if full := len(active) >= limit; full != (err != nil) {
					t.Fatalf("register with %d sessions: %v", len(active), err)
				}
				if err == nil {
					active[id] = now
					ids = append(ids, id)
				}
			},
			"command": func(t *rapid.T) {
				if len(ids) == 0 {
					t.Skip("no session")
				}
				at := advance(t)
				slot := rapid.SampledFrom([]uint64{0, 1, 2, 3, 7, SessionSlots - 1}).Draw(t, "slot")
				id := group.CommandID{Session: rapid.SampledFrom(ids).Draw(t, "session"), Sequence: sequenceOf(rapid.Uint64Range(1, 20).Draw(t, "count"), slot)}
				slots := rapid.SampledFrom([]int{0, 1, 2, 3, 4, 8, SessionSlots}).Draw(t, "slots")
				table.Expire(at)
				got, answer := table.Lookup(id.Session, id.Sequence, slots)
				stored, done := applied[id]
				_, alive := active[id.Session]
				switch {
				case !alive && got != VerdictExpired:
					t.Fatalf("%v of an expired session: %v", id, got)
				case got == VerdictFresh && done:
					t.Fatalf("%v is applied twice", id)
				case got == VerdictDuplicate && !bytes.Equal(answer, stored):
					t.Fatalf("%v is answered %q, was %q", id, answer, stored)
				case got != VerdictFresh:
					return
				}
				applied[id] = fmt.Append(nil, index)
				table.Store(id.Session, id.Sequence, at, applied[id])
				active[id.Session] = now
				if v, answer := table.Lookup(id.Session, id.Sequence, 0); v != VerdictDuplicate || !bytes.Equal(answer, applied[id]) {
					t.Fatalf("%v right after it was applied: %v %q", id, v, answer)
				}
			},
			"snapshot": func(t *rapid.T) {
				encoded := table.AppendTo(nil)
				decoded, err := DecodeSessions(encoded, time.Duration(ttl), limit)
				if err != nil {
					t.Fatal(err)
				}
				decoded.maxBytes = table.maxBytes
				if again := decoded.AppendTo(nil); !bytes.Equal(encoded, again) {
					t.Fatalf("a table changes by a snapshot:\n%x\n%x", encoded, again)
				}
				table = decoded
			},
			"": func(t *rapid.T) {
				if table.count != len(active) {
					t.Fatalf("%d sessions, want %d", table.count, len(active))
				}
				checkSessionTable(t, table)
			},
		})
	})
}

// checkSessionTable checks the invariants of a table between two calls.
func checkSessionTable(t rapid.TB, table *Sessions) {
	t.Helper()
	n, last, slots := 0, (*session)(nil), 0
	for s := table.oldest; s != nil; s = s.newer {
		if s.older != last || table.find(s.id) != s || last != nil && s.active < last.active {
			t.Fatalf("session %d is not where it belongs", s.id)
		}
		n, last, slots = n+1, s, slots+len(s.slots)
	}
	if n != table.count || table.newest != last || slots != table.slots {
		t.Fatalf("%d of %d sessions in the list, %d of %d slots", n, table.count, slots, table.slots)
	}
	sum, before := 0, (*slot)(nil)
	for s := table.oldestAnswer; s != nil; s = s.newer {
		if at := SlotOf(s.sequence); s.older != before || s.answer == nil || table.find(s.session.id).slots[at] != s {
			t.Fatalf("the answer in slot %d of session %d is not where it belongs", at, s.session.id)
		}
		sum, before = sum+len(s.answer), s
	}
	if sum != table.bytes || sum > table.maxBytes || table.newestAnswer != before {
		t.Fatalf("answers of %d bytes are counted as %d, at most %d", sum, table.bytes, table.maxBytes)
	}
}

func TestSessionTableRefusesWhatItDoesNotKnow(t *testing.T) {
	table := NewSessions(time.Minute, 10)
	for i := uint64(1); i <= 3; i++ {
		id, _ := table.Register(i, int64(i))
		table.Store(id, sequenceOf(2, 1), int64(i), []byte("answer"))
	}
	good := table.AppendTo(nil)
	for n := range good {
		if _, err := DecodeSessions(good[:n], time.Minute, 10); !errors.Is(err, binfmt.ErrMalformed) {
			t.Fatalf("cut to %d bytes: %v", n, err)
		}
	}
	if _, err := DecodeSessions(append(bytes.Clone(good), 0), time.Minute, 10); !errors.Is(err, binfmt.ErrMalformed) {
		t.Fatalf("one byte too many: %v", err)
	}
	good[0] = 9
	if _, err := DecodeSessions(good, time.Minute, 10); !errors.Is(err, binfmt.ErrUnknownVersion) {
		t.Fatalf("version 9: %v", err)
	}
}

// slotPerByte is how many bytes of memory one byte of an encoded session table may need. The worst case is a slot that
// is encoded in one byte.
const slotPerByte = 128

func FuzzDecodeSessionTable(f *testing.F) {
	table := NewSessions(time.Minute, 10)
	seeds := fuzzseeds.Seeds{}
	seeds.Bytes("no-sessions", table.AppendTo(nil))
	for i := uint64(1); i <= 3; i++ {
		id, _ := table.Register(i, int64(i))
		table.Store(id, sequenceOf(i, i), int64(i), []byte("answer"))
	}
	three := table.AppendTo(nil)
	seeds.Bytes("three-sessions", three)
	seeds.Add("empty", []byte{})
	seeds.Add("old-version", fuzzseeds.With(three, 0, sessionTableVersion-1))
	seeds.Add("later-version", fuzzseeds.With(three, 0, ownersVersion+1))
	most := []byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01}
	seeds.Add("huge-count", append([]byte{sessionTableVersion, 0}, most...))
	seeds.Add("huge-slots", append([]byte{sessionTableVersion, 0, 1, 1, 0, 1}, most...))
	one := []byte{sessionTableVersion, 0, 1, 1, 0, 1, 1, 0x80, 0x80, 1} // a session of one slot
	seeds.Add("one-answer", append(bytes.Clone(one), 1, 1, 0, 1, 'x'))
	seeds.Add("huge-answer", append(append(bytes.Clone(one), 1, 1, 0), most...))
	seeds.Add("answer-twice", append(bytes.Clone(one), 2, 1, 0, 0, 1, 0, 0))
	seeds.Add("answer-without-a-slot", append(bytes.Clone(one), 1, 1, 1, 0))
	seeds.Add("answer-without-a-session", append(bytes.Clone(one), 1, 2, 0, 0))
	seeds.Add("session-twice", []byte{sessionTableVersion, 0, 2, 1, 0, 1, 0, 1, 0, 1, 0, 0})
	seeds.Add("active-in-the-future", append(append([]byte{sessionTableVersion, 0, 1, 1}, most...), 1, 0, 0))
	fuzzseeds.Keep(f, seeds)
	f.Fuzz(func(t *testing.T, b []byte) {
		var table *Sessions
		var err error
		fuzzseeds.Bounded(t, len(b), slotPerByte, func() { table, err = DecodeSessions(b, time.Minute, 10) })
		if err != nil {
			return
		}
		checkSessionTable(t, table)
		encoded := table.AppendTo(nil)
		again, err := DecodeSessions(encoded, time.Minute, 10)
		if err != nil || !bytes.Equal(encoded, again.AppendTo(nil)) {
			t.Fatalf("%x does not survive: %v", encoded, err)
		}
	})
}

func BenchmarkSessionLookupAndStore(b *testing.B) {
	const callers = 100
	table := NewSessions(time.Hour, 10)
	id, _ := table.Register(1, 0)
	answer := []byte("answer")
	b.ReportAllocs()
	for n := uint64(1); b.Loop(); n++ {
		sequence := sequenceOf(n, n%callers)
		table.Expire(int64(n))
		if v, _ := table.Lookup(id, sequence, callers); v != VerdictFresh {
			b.Fatal(v)
		}
		table.Store(id, sequence, int64(n), answer)
	}
}

func TestTheOwnerOfASession(t *testing.T) {
	var groups []ident.GroupID
	for g := range ident.GroupID(2000) {
		groups = append(groups, 1000+g)
	}
	for _, g := range groups[:100] {
		for _, id := range []group.CommandID{{Session: FirstSession(g)}, {Session: sessionID(g, 5_000_000, 3)}, {Session: ImplicitSession(5, g), Sequence: 1 << 60}} {
			if owner := SessionOwner(id, groups); owner != g {
				t.Errorf("command %s of group %s: %s", id, g, owner)
			}
		}
	}
}
