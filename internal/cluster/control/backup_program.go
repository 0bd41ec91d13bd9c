package control

import (
	"io"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/projection"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// maxNewState limits each state in backup.Program.
const maxNewState = 64 << 10

// describeProgram returns what a query of a backup cannot learn from the stored states. A partial backup describes only the types that it has.
func describeProgram(types map[string]group.Type, head *backup.Head, unused map[string]int) *backup.Program {
	p := &backup.Program{Tables: projection.Describe(types), NewStates: make(map[string][]byte)}
	p.Tables = slices.DeleteFunc(p.Tables, func(t relation.Table) bool {
		return t.Type == globalindex.ShardType || head.Partial && head.Groups[t.Type] == 0
	})
	for _, name := range slices.Sorted(maps.Keys(head.Groups)) {
		t := types[name]
		if t == nil || typedef.Of(t) == nil && unused[name] == 0 {
			continue
		}
		if state := snapshotOfNew(t); state != nil {
			p.NewStates[name] = state
		}
	}
	return p
}

// snapshotOfNew returns the snapshot of a new machine, or nil if it is too large or the program fails to write it.
func snapshotOfNew(t group.Type) []byte {
	defer func() { _ = recover() }()
	snapshot, err := rsm.NewSnapshot(t)
	if err != nil || rsm.SkipHead(snapshot) != nil {
		return nil
	}
	state, err := io.ReadAll(snapshot)
	if err != nil || len(state) > maxNewState {
		return nil
	}
	return state
}
