package machine

import (
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"sync"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// BuildOf describes this program for the other nodes.
func BuildOf(types []group.Type) (*appversion.Build, error) {
	described := make([]appversion.Type, len(types))
	for i, t := range types {
		one, operations := &described[i], group.Operations(t)
		one.Name, one.Opaque = t.TypeName(), operations == nil
		if d := typedef.Of(t); d != nil {
			schema := d.Published()
			one.Behavior, one.Fields = d.Behavior(), append(d.Fields(), schema.Marks()...)
			if s := d.Tables(); s != nil {
				one.Fields = append(one.Fields, s.Marks()...)
			}
			one.Fields = append(one.Fields, globalindex.Marks(globalindex.Of(d))...)
			if p, declared := d.History(); declared {
				one.Fields = append(one.Fields, appversion.HistoryMark(p.Keep, p.Limit))
			}
		}
		for _, o := range operations {
			if o.Query {
				one.Queries = append(one.Queries, o.Name)
			} else {
				one.Commands = append(one.Commands, o.Name)
			}
		}
	}
	b := appversion.New(Program(), described)
	if catalog.CheckBuild(b) == nil {
		return b, nil
	}
	for i := range described { // too large: the node is treated as if it knew all operations of its types
		described[i] = appversion.Type{Name: described[i].Name, Behavior: described[i].Behavior, Opaque: true}
	}
	b = appversion.New(Program(), described)
	if err := catalog.CheckBuild(b); err != nil {
		return nil, fmt.Errorf("fleet: Config.Types: %w", err)
	}
	return b, nil
}

// Program returns a number that identifies the program of this process, 0 if it is unknown. Other builds have other numbers.
var Program = sync.OnceValue(func() uint64 {
	f, err := os.Open("/proc/self/exe") // also after the file was replaced
	if err != nil {
		path, err := os.Executable()
		if err != nil {
			return 0
		}
		if f, err = os.Open(path); err != nil {
			return 0
		}
	}
	defer f.Close()
	sum := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	n, err := io.Copy(sum, f)
	if err != nil {
		return 0
	}
	return uint64(n)<<32 | uint64(sum.Sum32())
})
