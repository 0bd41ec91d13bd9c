package deaths

import (
	"bytes"
	"testing"

	"github.com/raftfleet/raftfleet/internal/running"
)

func TestASlotKeepsNothingOfACallThatHasEnded(t *testing.T) {
	s := slots{memory: make([]byte, slotCount*slotBytes)}
	s.Set(0, 2, running.Query, []byte("a raw command with a secret"), 0)
	s.Set(0, 2, running.Waiting, nil, 0)
	if bytes.Contains(s.memory, []byte("secret")) {
		t.Error("the file still has the operation")
	}
}
