package rpc

import (
	"bytes"
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/tracing"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/testing/fuzzseeds"
)

// sample has every kind of field that requests and answers have.
type sample struct {
	Group   ident.GroupID
	Name    string
	Members []ident.NodeID
	Peers   []engine.Peer
	State   []byte
	Leads   bool
	Limits  map[string]string
	Inner   *sample
	When    time.Time
	Ratio   float64
}

// bodies are values that cross between nodes as msgpack.
func bodies() []any {
	return []any{
		&sample{Group: 7, Name: "counter", Members: []ident.NodeID{1, 2}, Peers: []engine.Peer{{Member: 1, Node: 2}}, Inner: &sample{Name: "orders"}},
		&applier.StateInfo{}, &view.NodeDetail{},
	}
}

// FuzzBody decodes any bytes as any request or answer. It must not panic or take more memory than the length of the
// input justifies, and what is decoded must survive encoding and decoding.
func FuzzBody(f *testing.F) {
	seeds := fuzzseeds.Seeds{}
	for i, v := range bodies() {
		name := reflect.TypeOf(v).Elem().Name()
		b := EncodeRequest(OpLocate, v)[1:]
		seeds.Add(name, uint8(i), b)
		seeds.Add(name+"-torn-tail", uint8(i), b[:len(b)-1])
		seeds.Add(name+"-bit-flipped", uint8(i), fuzzseeds.With(b, len(b)/2, b[len(b)/2]^4))
		seeds.Add(name+"-huge-list", uint8(i), []byte{0xdd, 0xff, 0xff, 0xff, 0xff})
	}
	seeds.Add("empty", uint8(0), []byte{})
	seeds.Add("nested-without-end", uint8(0), append([]byte{0x81, 0xa1, 'x'}, bytes.Repeat([]byte{0x91}, 900)...))
	seeds.Add("huge-field", uint8(0), []byte{0x81, 0xa7, 'M', 'e', 'm', 'b', 'e', 'r', 's', 0xdd, 0xff, 0xff, 0xff, 0xff})
	fuzzseeds.Keep(f, seeds)
	f.Fuzz(func(t *testing.T, which uint8, b []byte) {
		all := bodies()
		fresh := func() any { return reflect.New(reflect.TypeOf(all[int(which)%len(all)]).Elem()).Interface() }
		v := fresh()
		var err error
		fuzzseeds.Bounded(t, len(b), 512, func() { err = DecodeBody(b, v) })
		if err != nil {
			if !errors.Is(err, ErrMalformedRequest) {
				t.Fatal(err)
			}
			return
		}
		once := EncodeRequest(OpLocate, v)[1:]
		again := fresh()
		if err := DecodeBody(once, again); err != nil {
			t.Fatalf("%+v cannot be read again: %v", v, err)
		}
		if twice := EncodeRequest(OpLocate, again)[1:]; len(twice) != len(once) { // maps have no order
			t.Fatalf("%+v became %+v", v, again)
		}
	})
}

// FuzzHeads decodes any bytes as the fixed heads of requests, and as an answer.
func FuzzHeads(f *testing.F) {
	seeds := fuzzseeds.Seeds{}
	seeds.Bytes("command", AppendCommand(nil, 7, &engine.Proposal{ID: group.CommandID{Session: 1, Sequence: 2}, Slots: 1, Body: []byte("body")}))
	seeds.Bytes("query", AppendGroup(nil, OpTicketQuery, 7, append(make([]byte, ticketBytes), "body"...)))
	traced := AppendTraced(nil, tracing.Context{Span: [8]byte{1}})
	seeds.Bytes("traced", AppendGroup(traced, OpTicketQuery, 7, append(make([]byte, ticketBytes), "body"...)))
	seeds.Bytes("result", AnswerBody([]byte("result")))
	seeds.Bytes("not-the-leader", AnswerFor(&engine.NotLeaderError{Group: "g", Leader: 3, Term: 9}))
	seeds.Bytes("overloaded", AnswerFor(group.ErrOverloaded))
	seeds.Add("empty", []byte{})
	seeds.Add("unknown-operation", []byte{0xff, 1, 2, 3, 4, 5, 6, 7, 8, 9})
	seeds.Add("error-without-code", []byte{byte(answerError)})
	seeds.Add("error-of-a-later-version", []byte{byte(answerError), 0xff})
	fuzzseeds.Keep(f, seeds)
	f.Fuzz(func(t *testing.T, b []byte) {
		if g, c, err := DecodeCommand(b); err == nil && !bytes.Equal(AppendCommand(nil, g, &c)[1:], b[1:]) {
			t.Fatalf("command %+v is not what was read", c)
		}
		if g, body, err := DecodeGroup(b); err == nil && !bytes.Equal(AppendGroup(nil, Operation(b[0]), g, body), b) {
			t.Fatalf("group %v with %q is not what was read", g, body)
		}
		if c, request, err := DecodeTraced(b); err == nil && c != (tracing.Context{}) && !bytes.Equal(append(AppendTraced(nil, c), request...), b) {
			t.Fatalf("trace %v of %q is not what was read", c, request)
		}
		body, err := ReadAnswer(1, "g", b)
		switch {
		case err == nil && !bytes.Equal(AnswerBody(body), b):
			t.Fatalf("answer %q is not what was read", body)
		case err != nil && len(AnswerFor(err)) > len(b)+len(err.Error())+32:
			t.Fatalf("an error of %d bytes became one of %d", len(b), len(AnswerFor(err)))
		}
	})
}

// A request that is nested too deeply is refused, since decoding it would crash the process.
func TestDeeplyNestedRequestIsRefused(t *testing.T) {
	b := append([]byte{0x81, 0xa1, 'x'}, bytes.Repeat([]byte{0x91}, 20<<20)...)
	for _, v := range bodies() {
		if err := DecodeBody(b, v); !errors.Is(err, ErrMalformedRequest) {
			t.Fatalf("%T: %v", v, err)
		}
	}
}
