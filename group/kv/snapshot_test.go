package kv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/outbox"
	"github.com/raftfleet/raftfleet/internal/testing/fuzzseeds"
)

// filled returns a store of n items, of which every third expires.
func filled(n int) *Store {
	s := newStore()
	for i := range n {
		s.version++
		item := &Item{Key: fmt.Sprintf("key-%08d", i), Value: "value", Found: true, Version: s.version}
		if i%3 == 0 {
			item.Expires = time.Unix(int64(i), 0).UTC()
		}
		s.add(item)
	}
	return s
}

func snapshot(t testing.TB, s *Store) []byte {
	t.Helper()
	write, err := s.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if err := write(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestRestoreRefusesWhatIsCut(t *testing.T) {
	good := snapshot(t, filled(2))
	for n := range good {
		if err := newStore().Restore(bytes.NewReader(good[:n])); err == nil {
			t.Errorf("%d of %d bytes are accepted", n, len(good))
		}
	}
	broken := errors.New("broken")
	write, err := filled(2).Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	if err := write(brokenWriter{broken}); !errors.Is(err, broken) {
		t.Errorf("a writer that fails: %v", err)
	}
}

type brokenWriter struct{ err error }

func (w brokenWriter) Write([]byte) (int, error) { return 0, w.err }

func FuzzRestore(f *testing.F) {
	seeds := fuzzseeds.Seeds{}
	seeds.Bytes("two-items", snapshot(f, filled(2)))
	seeds.Bytes("no-items", snapshot(f, newStore()))
	seeds.Add("empty", []byte{})
	fuzzseeds.Keep(f, seeds)
	f.Fuzz(func(t *testing.T, b []byte) {
		s := newStore()
		var err error
		fuzzseeds.Bounded(t, len(b), 128, func() { err = s.Restore(bytes.NewReader(b)) })
		if err != nil {
			return
		}
		first, again := snapshot(t, s), newStore()
		if err := again.Restore(bytes.NewReader(first)); err != nil || !bytes.Equal(first, snapshot(t, again)) {
			t.Fatalf("a restored store is not stable: %v", err)
		}
	})
}

func BenchmarkPut(b *testing.B) {
	m := Type.NewMachine().(interface {
		ApplyWith(group.Meta, []byte, outbox.Outbox) ([]byte, error)
	})
	capture := &capturing{}
	_, _ = Put.Call(context.Background(), capture, "s", PutArgument{Key: "a key", Value: "a value"})
	b.ReportAllocs()
	for b.Loop() {
		if _, err := m.ApplyWith(group.Meta{}, capture.command, noTimers{}); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkSnapshotOf100000(b *testing.B) {
	s := filled(100_000)
	b.ReportAllocs()
	for b.Loop() {
		write, err := s.Snapshot()
		if err != nil {
			b.Fatal(err)
		}
		if err := write(io.Discard); err != nil {
			b.Fatal(err)
		}
	}
}

// noTimers is the outbox of a command that sets no timer.
type noTimers struct{ outbox.Outbox }

func (noTimers) CancelTimer(string, string) {}

// capturing keeps the bytes of a command.
type capturing struct {
	group.Caller
	command []byte
}

func (c *capturing) Command(_ context.Context, _ string, command []byte, _ ...group.CallOption) ([]byte, error) {
	c.command = command
	return nil, errors.New("only captured")
}
