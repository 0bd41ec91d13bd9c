package records

import (
	"bytes"
	"testing"

	"github.com/raftfleet/raftfleet/consensus"
)

func FuzzSplitNote(f *testing.F) {
	f.Add([]byte("outlook"), []byte("state"))
	f.Add([]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1}, []byte{})
	f.Add([]byte{2, 0}, []byte{})
	split := func(note []byte) (outlook, state []byte) {
		return SplitNote(&consensus.Message{Kind: consensus.MsgSnapshot, Note: note})
	}
	f.Fuzz(func(t *testing.T, a, b []byte) {
		if outlook, state := split(joinNote(a, b)); !bytes.Equal(outlook, a) || !bytes.Equal(state, b) {
			t.Errorf("%x and %x come back as %x and %x", a, b, outlook, state)
		}
		if outlook, state := split(a); !bytes.HasSuffix(a, append(bytes.Clone(outlook), state...)) {
			t.Errorf("%x does not end with %x and %x", a, outlook, state)
		}
	})
}
