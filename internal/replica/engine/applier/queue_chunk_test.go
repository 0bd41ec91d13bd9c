package applier

import (
	"testing"

	"github.com/raftfleet/raftfleet/consensus"
)

func TestAChunkEndsWithAnEntryThatDerivesHistory(t *testing.T) {
	tasks := make([]task, 2*applyChunk)
	if n := chunkLength(tasks); n != applyChunk {
		t.Errorf("a chunk has %d tasks", n)
	}
	const derivedFormat = 5
	tasks[3].entry = consensus.Entry{Kind: consensus.EntryCommand, Data: []byte{derivedFormat}}
	if n := chunkLength(tasks); n != 4 {
		t.Errorf("a chunk has %d tasks", n)
	}
}
