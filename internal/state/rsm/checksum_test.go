package rsm

import (
	"bytes"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// Two builds of a state machine reach the same state, and send different messages. A member of release 3 leaves these out of its checksum.
func TestMembersThatSendDifferentMessagesHaveDifferentChecksums(t *testing.T) {
	headAfter := func(rules uint8, receivers ...string) []byte {
		d := group.Define("t", func() *int { return new(int) })
		note := group.Command0(d, "n", func(*int) (int, error) { return 0, nil })
		group.Command0WithMeta(d, "c", func(m group.Meta, _ *int) (int, error) {
			for _, to := range receivers {
				if err := note.Send(m, to); err != nil {
					t.Fatal(err)
				}
			}
			return 0, nil
		})
		s := newState(d)
		apply(t, s, plain(1, protocol.Item{Kind: protocol.ItemRules, Body: []byte{rules}}))
		apply(t, s, plain(2, protocol.Item{Body: []byte("\x01c\x80")}))
		return s.ChecksumHead()
	}
	if !bytes.Equal(headAfter(feature.Release4, "a"), headAfter(feature.Release4, "a")) {
		t.Error("members that send the same differ")
	}
	for _, other := range [][]string{nil, {"b"}, {"a", "a"}} {
		if bytes.Equal(headAfter(feature.Release4, "a"), headAfter(feature.Release4, other...)) {
			t.Errorf("a member that sends to %q is not noticed", other)
		}
		if !bytes.Equal(headAfter(feature.Release3, "a"), headAfter(feature.Release3, other...)) {
			t.Errorf("under the rules of release 3, messages to %q change the checksum", other)
		}
	}
}
