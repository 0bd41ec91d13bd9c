package protocol

import (
	"encoding/hex"
	"reflect"
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// A sample is a request with the bytes that earlier releases send for it, at a Cut of 9. Never change those bytes.
type sample struct {
	request Request
	golden  string
	value   any
	unpack  func(*Request) any
	repack  func(*Request) Request
}

func typed[T interface{ Request() Request }](unpack func(*Request) T, value T, golden string) sample {
	return sample{
		request: value.Request(), golden: golden, value: value,
		unpack: func(r *Request) any { return unpack(r) },
		repack: func(r *Request) Request { return unpack(r).Request() },
	}
}

// votedAndForgotten is all that a RequestVoted carries.
type votedAndForgotten struct {
	voted  Voted
	forget []ID
}

func (v votedAndForgotten) Request() Request { return v.voted.Request(v.forget...) }

func unpackVoted(r *Request) votedAndForgotten {
	v, _ := r.Voted()
	return votedAndForgotten{v, slices.Collect(r.Forgotten())}
}

func samples() []sample {
	id, body := ID{1, 15: 2}, []byte("body")
	key := Key{ID: id, Brief: true, Use: 7}
	voted := Voted{
		Transaction: ID{3}, Votes: "\x01\x01o",
		Begin: DirectBegin{Key: key, Token: "token", Patience: 300, Expires: 500, Steps: body},
	}
	return []sample{
		typed((*Request).Deliver, Deliver{
			Stream: id, Stamp: 500, Number: 300, Previous: 200, Sender: "name", SenderType: "type", ReplyTo: "reply",
			IsReply: true, Command: body,
		}, "03010100000000000000000000000000000209ac02c801f403046e616d650474797065057265706c79626f6479"),
		typed((*Request).CancelMessages, CancelMessages{Receiver: "name", Number: 300},
			"09000000000000000000000000000000000009ac020000046e616d650000"),
		typed((*Request).Acknowledge, Acknowledge{Stream: id, Receiver: "name", Delivered: 300},
			"0a000100000000000000000000000000000209ac020000046e616d650000"),
		typed((*Request).Restamp, Restamp{Stream: id, Receiver: "name", Horizon: 500},
			"0b0001000000000000000000000000000002090000f403046e616d650000"),
		typed((*Request).CloseStream, CloseStream{Stream: id, Stamp: 500},
			"0c0001000000000000000000000000000002090000f403000000"),
		typed((*Request).StreamClosed, StreamClosed{Stream: id},
			"0d000100000000000000000000000000000209000000000000"),
		typed((*Request).Wake, Wake{Life: 300},
			"10000000000000000000000000000000000009ac020000000000"),
		typed((*Request).LifeReported, LifeReported{Group: 500, Life: 300},
			"0f000000000000000000000000000000000009ac0200f403000000"),
		typed((*Request).CancelTimers, CancelTimers{Operation: "name", Key: body, Waiting: true},
			"11010000000000000000000000000000000009000000046e616d650000626f6479"),
		typed((*Request).AskIndex, AskIndex{Inquiry: body, IsProbe: true},
			"19010000000000000000000000000000000009000000000000626f6479"),
		typed((*Request).Begin, Begin{Key: key, Token: "name", Replaces: "reply", Expires: 500, Steps: body},
			"010101000000000000000000000000000002090007f403046e616d6500057265706c79626f6479"),
		typed((*Request).Collect, Collect{Transaction: id},
			"02000100000000000000000000000000000209000000000000"),
		typed((*Request).Prepare, Prepare{
			Transaction: id, Coordinator: "name", Attempt: Parallel, NoWait: true, Replaces: "reply", Expires: 500,
			Steps: body,
		}, "040101000000000000000000000000000002090100f403046e616d6500057265706c79626f6479"),
		typed((*Request).Decide, Decide{Transaction: id, Attempt: Parallel, Decision: body},
			"05000100000000000000000000000000000209010000000000626f6479"),
		typed((*Request).Resolve, Resolve{Transaction: id, LockToken: 300, HoldExpired: true, Outcome: body},
			"06010100000000000000000000000000000209ac020000000000626f6479"),
		typed((*Request).Inquire, Inquire{Transaction: id, Participant: "name"},
			"07000100000000000000000000000000000209000000046e616d650000"),
		typed((*Request).FallBack, FallBack{Transaction: id, Conflict: "name"},
			"12000100000000000000000000000000000209000000046e616d650000"),
		typed((*Request).Release, Release{Transaction: id, Attempt: Parallel},
			"13000100000000000000000000000000000209010000000000"),
		typed((*Request).Forget, Forget{Transaction: id},
			"0e000100000000000000000000000000000209000000000000"),
		typed((*Request).Decline, Decline{Status: StatusAborted, Cause: "name"},
			"17000000000000000000000000000000000009060000046e616d650000"),
		typed((*Request).GiveUp, GiveUp{Effect: 300, Command: body},
			"00000000000000000000000000000000000009ac020000000000626f6479"),
		typed((*Request).Command, Command{Key: Key{ID: id, Brief: true}, Token: "token", Edit: true, Body: body},
			"0001010000000000000000000000000000020900010005746f6b656e0000626f6479"),
		typed((*Request).Command, Command{Tentative: true},
			"00000000000000000000000000000000000009000001000000"),
		typed((*Request).SkipItem, SkipItem{Consumer: "name", Item: group.Position{Incarnation: 5, Number: 3}},
			"14000000000000000000000000000000000009030005046e616d650000"),
		typed((*Request).RetryTimers, RetryTimers{Operation: "name", Discard: true},
			"1a010000000000000000000000000000000009000000046e616d650000"),
		typed((*Request).DirectBegin, DirectBegin{
			Key: key, Token: "token", First: "a", Alone: true, Patience: 300, Expires: 500, Steps: body,
		}, "15010100000000000000000000000000000209ac0207f40305746f6b656e0600616c6f6e650161626f6479"),
		typed((*Request).DirectPrepare, DirectPrepare{
			Transaction: ID{3}, Coordinator: "b", Key: key, Token: "token", InSeries: true, Steps: body,
		}, "04000300000000000000000000000000000009020200016205746f6b656e1901000000000000000000000000000002010000"+
			"000000000007626f6479"),
		typed((*Request).DirectPrepare, DirectPrepare{NoWait: true, HoldsOthers: true, Expires: 500},
			"040100000000000000000000000000000000090201f403000000"),
		typed(unpackVoted, votedAndForgotten{voted, []ID{{4}, {5}}},
			"16010100000000000000000000000000000209ac0207f40305746f6b656e3003000000000000000000000000000000040000"+
				"00000000000000000000000000050000000000000000000000000000000301016f626f6479"),
		{request: ForgetRejections{}.Request(), golden: "1b000000000000000000000000000000000009000000000000"},
		{
			request: Chores([]Request{Forget{Transaction: id}.Request()}),
			golden:  "08000000000000000000000000000000000009000000000000190e000100000000000000000000000000000200000000000000",
		},
		{
			request: HistoryRequest(RewindFreeze, history.Rewind{Number: 1, To: 2}),
			golden:  "1800000000000000000000000000000000000904000000000084a16e01a17300a17402a16100",
		},
	}
}

func TestRequestsKeepTheirBytes(t *testing.T) {
	var covered [requestKinds]bool
	for _, s := range samples() {
		covered[s.request.Kind] = true
		s.request.Cut = 9
		encoded := s.request.Encode()
		if got := hex.EncodeToString(encoded); got != s.golden {
			t.Errorf("%+v is encoded as %s, want %s", s.request, got, s.golden)
		}
		r, err := DecodeRequest(encoded)
		if len(r.Body) == 0 {
			r.Body = nil
		}
		if err != nil || !reflect.DeepEqual(r, s.request) {
			t.Errorf("%+v is decoded as %+v, %v", s.request, r, err)
		}
		if s.unpack != nil && !reflect.DeepEqual(s.unpack(&r), s.value) {
			t.Errorf("%#v is unpacked as %#v", s.value, s.unpack(&r))
		}
	}
	if kind := slices.Index(covered[:], false); kind >= 0 {
		t.Errorf("kind %d has no sample", kind)
	}
}

// Whatever is in its slots, a request keeps its meaning when it is packed again, and agrees with its Head.
func FuzzDecodeRequest(f *testing.F) {
	all, hold := samples(), ID(typedef.HoldID(1))
	for _, s := range all {
		f.Add(s.request.Encode())
	}
	f.Add(new(Begin{Replaces: HoldRef(hold[:])}.Request()).Encode())
	f.Fuzz(func(t *testing.T, encoded []byte) {
		it := &Item{Kind: ItemRequest, Body: Terms{}.Item(encoded)}
		peeked := Peek(it)
		r, err := DecodeRequest(encoded)
		if err != nil {
			return
		}
		if again, err := DecodeRequest(r.Encode()); err != nil || !reflect.DeepEqual(again, r) {
			t.Errorf("%+v became %+v, %v", r, again, err)
		}
		for _, h := range []Head{peeked, r.Head()} {
			if h.Kind != r.Kind || h.id != r.id || h.brief() != r.brief || h.TakesOver(it, hold) != r.TakesOver(hold) {
				t.Errorf("%+v has the head %+v", r, h)
			}
		}
		for _, s := range all {
			if s.unpack == nil || s.request.Kind != r.Kind {
				continue
			}
			if again := s.repack(&r); !reflect.DeepEqual(s.unpack(&again), s.unpack(&r)) {
				t.Errorf("%#v became %#v", s.unpack(&r), s.unpack(&again))
			}
		}
	})
}
