package engine

import (
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// However many transactions come that hold other groups, one that begins here gets its turn, and commands keep their order.
func TestPreparesGoFirstButNobodyStarves(t *testing.T) {
	waiting := []proposal{{}, {request: protocol.RequestBegin}, {}, {request: protocol.RequestBegin}}
	for i := range waiting {
		waiting[i].item.Sequence = uint64(i + 1)
	}
	var served []uint64 // 0 for a prepare
	for !slices.Contains(served, 4) && len(served) < 100 {
		waiting = append(waiting, proposal{request: protocol.RequestPrepare})
		preferPrepare(waiting)
		served, waiting = append(served, waiting[0].item.Sequence), waiting[1:]
	}
	prepares := make([]uint64, mostOvertakes)
	if want := slices.Concat([]uint64{1}, prepares, []uint64{2, 3}, prepares, []uint64{4}); !slices.Equal(served, want) {
		t.Errorf("served %v, want %v", served, want)
	}
}
