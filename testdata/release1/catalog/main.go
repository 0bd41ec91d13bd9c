// Command catalog applies random commands to the catalog of release 1, many of which it refuses. It prints each command as a line of
// JSON, every tenth with the snapshot after it. See make.sh.
package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"

	"github.com/raftfleet/raftfleet/internal/catalogue"
	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/placement"
)

func main() {
	r, m := rand.New(rand.NewPCG(1, 1)), catalogue.New()
	node := func() ident.NodeID { return ident.NodeID(1 + r.IntN(7)) }
	nodes := func() []ident.NodeID {
		return slices.Compact(slices.Sorted(slices.Values([]ident.NodeID{node(), node()})))
	}
	state := func() placement.State { return placement.State(r.IntN(6)) }
	some := func() []byte { return [][]byte{nil, {}, {byte(r.IntN(256))}}[r.IntN(3)] }
	for index := uint64(1); index <= 3000; index++ {
		name, typ := fmt.Sprint("g", r.IntN(3)), fmt.Sprint("t", r.IntN(2))
		g, ok := m.Group(name)
		if !ok {
			g = &catalogue.Group{ID: 99, Epoch: 1, Target: []catalogue.Member{{ID: 1, Node: 1}}}
		}
		id := g.ID - ident.GroupID(r.IntN(5)/4)
		members := nodes()
		target := &catalogue.SetTargets{Targets: []catalogue.Target{{Group: id, IfEpoch: g.Epoch - uint64(r.IntN(5)/4), Members: members,
			Preferred: members[0] * ident.NodeID(r.IntN(2)), Cause: catalogue.Cause{Kind: 1, Text: "why"}, Rest: 5, Back: r.IntN(2) == 0}}, Now: -1}
		report := &catalogue.Report{Group: id, Index: g.ConfiguredIndex + uint64(r.IntN(3)), Epoch: uint64(r.IntN(2)) * (g.Epoch + 1 - uint64(r.IntN(3)))}
		for _, p := range slices.Concat(g.Target, g.Configured, g.Named, g.First, []catalogue.Member{{ID: ident.MemberID(1 + r.IntN(12)), Node: node()}}) {
			if r.IntN(2) == 0 && !slices.Contains(report.Members, p) {
				report.Members = append(report.Members, p)
			}
		}
		register := &catalogue.RegisterNode{ID: node(), Name: fmt.Sprint("n", r.IntN(9)), Weight: 1, Wire: "w", Has: ident.MemberID(r.IntN(2))}
		commands := []catalogue.Command{
			register, register, target, target, target, target, report, report, report, report,
			&catalogue.SetNodeState{ID: node(), To: state(), Reason: "r", IfState: []placement.State{state(), state()}[:r.IntN(3)], Now: 7},
			&catalogue.SetNodeAddr{ID: node(), Wire: "a", Admin: "b"},
			&catalogue.ForgetNode{ID: node(), Force: r.IntN(5) == 0},
			&catalogue.AddGroup{Name: name, Type: typ, Replicas: 1 + r.IntN(3), Config: some(), Initial: some(), Members: members},
			&catalogue.AddGroup{Name: name, Type: typ[:2*r.IntN(2)], Replicas: 3, Config: some(), RestoreArchive: true, Members: members},
			&catalogue.RemoveGroup{Name: name, IfID: id * ident.GroupID(r.IntN(2)), Keep: []*catalogue.Archive{nil, {State: some(), Term: 2, Index: index}}[r.IntN(2)]},
			&catalogue.UpdateGroup{Name: name, IfID: id, Config: some(), Replicas: r.IntN(3)},
			&catalogue.DropArchive{Name: fmt.Sprint("g", r.IntN(9))},
			&catalogue.SetSettings{Settings: map[string]string{name: typ[:2*r.IntN(2)]}},
			&catalogue.RecoverGroup{Name: name, IfID: id, State: some(), Members: members, Text: "by"},
		}
		var line struct{ Command, Snapshot []byte }
		var err error
		if line.Command, err = catalogue.Encode(commands[r.IntN(len(commands))]); err != nil {
			continue
		}
		m.Apply(index, int64(index), line.Command)
		if index%10 == 0 {
			var b bytes.Buffer
			if err := m.Snapshot()(&b); err != nil {
				panic(err)
			}
			line.Snapshot = b.Bytes()
		}
		json.NewEncoder(os.Stdout).Encode(line)
	}
}
