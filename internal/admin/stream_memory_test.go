package admin

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/callstream"
)

func TestRequestsOfStreamsCountWhileTheyArrive(t *testing.T) {
	all := &bodies{limit: 1 << 20}
	frame := (&callstream.Request{Number: 1, Verb: callstream.Query, Body: make([]byte, 700<<10)}).Append(nil)
	read := func(b []byte) (*arrivingRequest, error) {
		a := &arrivingRequest{from: bytes.NewReader(b), all: all, end: func() {}}
		_, err := callstream.NewReader(a).Request()
		return a, err
	}
	stalled, err := read(frame[:len(frame)-1])
	if err != io.ErrUnexpectedEOF {
		t.Fatal(err)
	}
	refused, err := read(frame)
	if err != errTooManyBodies {
		t.Errorf("a second large request: %v", err)
	}
	small, err := read((&callstream.Request{Number: 1, Verb: callstream.Query}).Append(nil))
	if err != nil {
		t.Errorf("a small request: %v", err)
	}
	for _, a := range []*arrivingRequest{stalled, refused, small} {
		a.done()
	}
	if left := all.bytes.Load(); left != 0 {
		t.Errorf("%d bytes still count", left)
	}
}

func TestAnswersThatFindNoMemoryAreAskedForAgain(t *testing.T) {
	s := &Server{bodies: bodies{limit: 1 << 20}}
	stream := &callStream{server: s, ctx: t.Context(), answers: callstream.NewQueue(t.Context().Done())}
	in := callstream.NewReader(stream.answers)
	for _, others := range []int64{500 << 10, 0} {
		s.bodies.bytes.Store(others)
		stream.send(1, callstream.Answer{Body: make([]byte, 700<<10)})
		a, err := in.Answer()
		if err != nil || s.bodies.bytes.Load() != others {
			t.Fatalf("%v; %d bytes count, and %d did before", err, s.bodies.bytes.Load(), others)
		}
		if f := a.Failure; others == 0 && f != nil || others > 0 && (f == nil || !f.Retry || f.Outcome != group.Unknown || !errors.Is(f.Err(), group.ErrOverloaded)) {
			t.Errorf("beside %d bytes: %+v", others, f)
		}
	}
}
