package callstream

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"sync"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/state/rsm/session"
)

// filled returns a value in which no field is zero, except for Options.OnDemand.
func filled[T any]() *T {
	n := 0
	var fill func(v reflect.Value)
	fill = func(v reflect.Value) {
		switch n++; {
		case v.Type() == reflect.TypeFor[*calloption.OnDemand]():
		case v.Kind() == reflect.Struct:
			for i := range v.NumField() {
				fill(v.Field(i))
			}
		case v.Kind() == reflect.Pointer:
			v.Set(reflect.New(v.Type().Elem()))
			fill(v.Elem())
		case v.Kind() == reflect.Slice:
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
			fill(v.Index(0))
		case v.Kind() == reflect.String:
			v.SetString(fmt.Sprint("text ", n))
		case v.Kind() == reflect.Bool:
			v.SetBool(true)
		case v.CanInt():
			v.SetInt(int64(n))
		default:
			v.SetUint(uint64(n))
		}
	}
	v := new(T)
	fill(reflect.ValueOf(v).Elem())
	return v
}

// This test also fails if calloption.Options gets a field that a request does not carry.
func TestEveryFieldArrives(t *testing.T) {
	request, answer := filled[Request](), filled[Answer]()
	request.Options.Request, request.Options.Edit = false, false // see TestOnlyNodesSendRequestsOfGroups
	answer.Body = bytes.Repeat([]byte("large"), readBytes)
	in := NewReader(bytes.NewReader(answer.Append(request.Append(nil))))
	request.Options.Token = ""    // a client must not be able to claim a name
	request.Options.AsOf = 0      // it is in the body, so that a node which does not know it refuses the query
	request.Options.Holds = false // the node sees it from the steps
	request.Options.Timeout = 0   // only the client uses it
	request.Options.Leader = nil  // only the node uses it
	if got, err := in.Request(); err != nil || !reflect.DeepEqual(got, request) {
		t.Errorf("sent %+v, got %+v, %v", request, got, err)
	}
	if got, err := in.Answer(); err != nil || !reflect.DeepEqual(got, answer) {
		t.Errorf("the answer has changed: %v", err)
	}
	if _, err := in.Answer(); err != io.EOF {
		t.Errorf("at the end: %v", err)
	}
}

func TestOnlyNodesSendRequestsOfGroups(t *testing.T) {
	if got, err := NewReader(bytes.NewReader(filled[Request]().Append(nil))).Request(); err != nil || got.Options.Request || got.Options.Edit {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestBadFramesAreRefused(t *testing.T) {
	whole := filled[Request]().Append(nil)
	undated := len(whole) - 1 // without Sent
	short := NewReader(bytes.NewReader(withLength(bytes.Clone(whole[:undated]), 0)))
	if q, err := short.Request(); err != nil || q.Sent != 0 || q.IsLate(1<<40) {
		t.Errorf("a frame without Sent: %+v, %v", q, err)
	}
	for n := 1; n < len(whole); n++ {
		if _, err := NewReader(bytes.NewReader(whole[:n])).Request(); err != io.ErrUnexpectedEOF {
			t.Errorf("a stream that ends after %d bytes: %v", n, err)
		}
		if n >= 4 && n != undated {
			if _, err := NewReader(bytes.NewReader(withLength(bytes.Clone(whole[:n]), 0))).Request(); !errors.Is(err, ErrMalformed) {
				t.Errorf("a frame of %d bytes: %v", n, err)
			}
		}
	}
	if _, err := NewReader(strings.NewReader(`{"json": true}`)).Request(); !errors.Is(err, ErrMalformed) {
		t.Errorf("JSON: %v", err)
	}
	if _, err := NewReader(bytes.NewReader(withLength(append(whole, "a later field"...), 0))).Request(); err != nil {
		t.Errorf("a frame of a later release: %v", err)
	}
}

func FuzzFrames(f *testing.F) {
	f.Add(filled[Request]().Append(nil))
	f.Add(filled[Answer]().Append(nil))
	f.Add((&Request{Number: 1, Verb: Cancel}).Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		if q, err := NewReader(bytes.NewReader(b)).Request(); err == nil {
			if again, err := NewReader(bytes.NewReader(q.Append(nil))).Request(); err != nil || !reflect.DeepEqual(q, again) {
				t.Errorf("%+v became %+v, %v", q, again, err)
			}
		}
		if a, err := NewReader(bytes.NewReader(b)).Answer(); err == nil {
			if again, err := NewReader(bytes.NewReader(a.Append(nil))).Answer(); err != nil || !reflect.DeepEqual(a, again) {
				t.Errorf("%+v became %+v, %v", a, again, err)
			}
		}
	})
}

func TestCausesStayMatchable(t *testing.T) {
	for _, cause := range causes {
		f := FailureOf(&group.CallError{Outcome: group.NotProposed, Err: fmt.Errorf("why: %w", cause)})
		if err := f.Err(); !errors.Is(err, cause) || errors.Is(err, io.EOF) || err.Error() != "why: "+cause.Error() || f.Outcome != group.NotProposed {
			t.Errorf("%v became %+v", cause, f)
		}
	}
}

func TestIDsAreCountedAsGroupsDo(t *testing.T) {
	const now = 1 << 60
	if SlotBits != session.SlotBits || session.CountAt(now+int64(CountUnit)) != session.CountAt(now)+1 {
		t.Error("the protocol differs from package rsm")
	}
}

func TestAQueueJoinsMessagesAndWaitsWhenFull(t *testing.T) {
	closed := make(chan struct{})
	q := NewQueue(closed)
	q.Put(t.Context(), (&Request{Number: 1}).Append)
	q.Put(t.Context(), (&Request{Number: 2}).Append)
	if n, _ := q.Read(make([]byte, 1000)); n != 2*len(new(Request).Append(nil)) {
		t.Errorf("one read has %d bytes, and not both messages", n)
	}

	large := &Request{Number: 3, Body: make([]byte, queueBytes)}
	q.Put(t.Context(), large.Append)
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	if err := q.Put(gone, large.Append); err != context.Canceled {
		t.Errorf("a full queue: %v", err)
	}
	var writers sync.WaitGroup
	for range 3 {
		writers.Go(func() { q.Put(t.Context(), large.Append) })
	}
	in := NewReader(q)
	for range 4 {
		if r, err := in.Request(); err != nil || len(r.Body) != queueBytes {
			t.Fatal(err)
		}
	}
	writers.Wait()
	close(closed)
	if _, err := in.Request(); err != io.EOF {
		t.Errorf("after the end: %v", err)
	}
}
