package rsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

func TestPendingIsReadAsItWasWritten(t *testing.T) {
	var a, b State
	for i := range 100 {
		if err := a.Timers.Set(&timers.Timer{At: int64(1000 - i), Operation: "o", Key: fmt.Sprint(i), Command: []byte{byte(i)}}); err != nil {
			t.Fatal(err)
		}
	}
	effects := &a.Effects
	for i := range 100 {
		if _, err := effects.Add(&timers.Effect{Group: 7, Number: uint64(i + 1), Action: "a", Key: fmt.Sprint(i % 50), Arg: []byte{byte(i)}}); err != nil {
			t.Fatal(err)
		}
	}
	written := a.appendPending(nil)
	if err := b.readPending(nil, written); err != nil {
		t.Fatal(err)
	}
	if again := b.appendPending(nil); string(again) != string(written) {
		t.Error("it is written differently the second time")
	}
	if b.Timers.Next() != 901 || b.Effects.Len() != 50 {
		t.Errorf("next timer at %d, %d effects", b.Timers.Next(), b.Effects.Len())
	}
	for n := range written {
		if err := new(State).readPending(nil, written[:n]); err == nil {
			t.Fatalf("%d of %d bytes are accepted", n, len(written))
		}
	}
}

// A state from a backup may come from anywhere. Its sessions are not used, so they must not use memory, whatever they are. Timers and effects
// have a limit.
func TestTheHeadOfAStateFromElsewhere(t *testing.T) {
	var a State
	numbers := append([]byte{plainSnapshot}, make([]byte, 4*8)...)
	part := func(b []byte, size uint32, text string) []byte {
		return append(binary.LittleEndian.AppendUint32(b, size), text...)
	}
	before := part(part(numbers, 3, "???"), 5, "?????")
	if err := SkipHead(bytes.NewReader(append(before, part(nil, 0, "")...))); !errors.Is(err, binfmt.ErrUnknownVersion) {
		t.Errorf("without timers and effects: %v", err)
	}
	none := a.appendPending(nil)
	rest := bytes.NewReader(append(part(before, uint32(len(none)), string(none)), "state"...))
	if err := SkipHead(rest); err != nil || rest.Len() != len("state") {
		t.Errorf("%v, %d bytes are left for the machine", err, rest.Len())
	}
	if err := SkipHead(bytes.NewReader(part(before, maxPendingBytes+1, ""))); !errors.Is(err, binfmt.ErrMalformed) {
		t.Errorf("with too many timers: %v", err)
	}
}
