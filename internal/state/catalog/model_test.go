package catalog

import (
	"bytes"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	_ "github.com/raftfleet/raftfleet/internal/testing/seed"
	"github.com/raftfleet/raftfleet/placement"
)

func drawCommand(t *rapid.T) Command {
	name := func() string { return fmt.Sprint("g", rapid.IntRange(0, 5).Draw(t, "name")) }
	node := func() ident.NodeID { return ident.NodeID(rapid.IntRange(1, 5).Draw(t, "node")) }
	nodes := func() []ident.NodeID {
		return rapid.SliceOfNDistinct(rapid.Map(rapid.IntRange(1, 5), func(i int) ident.NodeID { return ident.NodeID(i) }), 1, 4,
			func(id ident.NodeID) ident.NodeID { return id }).Draw(t, "members")
	}
	group := func() ident.GroupID { return ident.GroupID(rapid.IntRange(2, 12).Draw(t, "group")) }
	number := func(most int) uint64 { return uint64(rapid.IntRange(1, most).Draw(t, "number")) }
	some := func() []byte { return rapid.SampledFrom([][]byte{nil, {}, []byte("bytes")}).Draw(t, "bytes") }
	state := func() placement.State { return placement.State(rapid.IntRange(0, 5).Draw(t, "state")) }
	switch rapid.IntRange(-1, 20).Draw(t, "command") {
	case -1:
		return &SetBuild{ID: node(), Boot: number(3), Build: buildWith(name())}
	case 0, 1:
		return &RegisterNode{ID: node(), Name: "n", Zone: "z", Weight: 1}
	case 2:
		return &SetNodeState{ID: node(), To: state(), IfState: rapid.SliceOfN(rapid.Just(state()), 0, 1).Draw(t, "expected")}
	case 3:
		return &SetNodeAddr{ID: node(), Wire: "w", Admin: "a"}
	case 4:
		return &ForgetNode{ID: node(), Force: rapid.Bool().Draw(t, "force")}
	case 5, 6, 7:
		return &AddGroup{Name: name(), Type: "t", Replicas: 3, Config: some(), Members: nodes(), MaxOfType: int(number(9))}
	case 8:
		return &RemoveGroup{Name: name(), IfPhaseEpoch: number(2) - 1, Keep: rapid.Bool().Draw(t, "keep"), Unused: rapid.Bool().Draw(t, "unused")}
	case 9:
		return &UpdateGroup{Name: name(), Config: some()}
	case 10:
		set := &SetTargets{Now: int64(number(90))}
		for range rapid.IntRange(0, 3).Draw(t, "targets") {
			set.Targets = append(set.Targets, Target{Group: group(), IfEpoch: number(3), Members: nodes(), Cause: placement.Cause{Kind: placement.Balance, From: 1, To: 2}, Cooldown: int64(number(3)), Back: rapid.Bool().Draw(t, "back")})
		}
		return set
	case 11:
		report := &Report{Group: group(), Index: number(20), Epoch: number(3)}
		for i, n := range nodes() {
			report.Members = append(report.Members, Member{ID: ident.MemberID(i + 1), Node: n})
		}
		return report
	case 12:
		return &DropArchive{Name: name()}
	case 13:
		return &AddGroup{Name: name(), Type: "t", Replicas: 3, Members: nodes(), Load: true, Replaces: group() - 2, ReplacesEpoch: number(3) - 1, Recovered: "t"}
	case 14:
		return &SetPhase{Name: name(), IfID: group() - 2, IfPhaseEpoch: number(3) - 1, To: Phase(number(5) - 1)}
	case 15:
		return &EndGroup{Group: group()}
	case 16:
		return &DropEnded{By: int64(number(60))}
	case 17:
		require := placement.LabelsOf(map[string]string{"disk": rapid.SampledFrom([]string{"ssd", "hdd"}).Draw(t, "disk")})
		return &ChangeGroups{Names: []string{name(), name()}, Replicas: int(number(5)), SetLabels: rapid.Bool().Draw(t, "labels"), Labels: Labels{Require: require}}
	case 18:
		return &AddGroups{Names: []string{name(), name(), name()}, Type: rapid.SampledFrom([]string{"t", "u"}).Draw(t, "type"), Replicas: int(number(5)), Config: some()}
	case 19:
		create := rapid.SampledFrom([]string{"", "t"}).Draw(t, "create")
		return &BeginGroups{Groups: []Begin{{Name: name(), Members: nodes()}, {Name: name(), Members: nodes()}}, Type: create, Replicas: int(number(5)), MaxOfType: int(number(5))}
	}
	return &SetSettings{Settings: map[string]string{name(): fmt.Sprint(number(3)), name(): ""}}
}

// Two machines get the same commands, and one of them is sometimes replaced by its restored
// snapshot. Both return the same answers and have the same state.
func TestPropertyEqualMachines(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, b := New(), New()
		parts := make(map[any][]byte)
		for index := range uint64(rapid.IntRange(1, 60).Draw(t, "commands")) {
			command := drawCommand(t)
			encoded, err := Encode(command)
			if err != nil {
				t.Fatal(err)
			}
			one := EncodeAnswer(a.Apply(index+1, int64(index), encoded))
			two := EncodeAnswer(b.Apply(index+1, int64(index), encoded))
			if !bytes.Equal(one, two) {
				t.Fatalf("%T%+v: answers %q and %q", command, command, one, two)
			}
			state := write(t, b)
			if !bytes.Equal(write(t, a), state) {
				t.Fatalf("%T%+v: states differ", command, command)
			}
			checkInvariants(t, a)
			if rapid.IntRange(0, 9).Draw(t, "restore") == 0 {
				b = New()
				if err := b.Restore(bytes.NewReader(state)); err != nil {
					t.Fatal(err)
				}
			}
			checkInvariants(t, b)
			checkParts(t, a, parts)
		}
	})
}

// checkParts fails if a part of a record, which other groups may share, has changed since it was first seen.
func checkParts(t *rapid.T, m *Machine, seen map[any][]byte) {
	for _, g := range m.AllGroups() {
		rare := func(c *coder) { g.Rare.fields(c, new(string)) }
		for part, fields := range map[any]func(*coder){g.Spec: g.Spec.fields, g.Membership: g.Membership.fields, g.Rare: rare} {
			now, err := pack(fields)
			if err != nil {
				t.Fatal(err)
			}
			if before, known := seen[part]; known && !bytes.Equal(before, now) {
				t.Fatalf("a part of group %s was changed and not replaced: %+v", g.Name, part)
			}
			seen[part] = now
		}
	}
}

func write(t *rapid.T, m *Machine) []byte {
	var b bytes.Buffer
	if err := m.Snapshot()(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func checkInvariants(t *rapid.T, m *Machine) {
	hosted, members, counted := make(map[ident.NodeID]int), make(map[ident.NodeID]int), newCensus()
	var unsettled []*Group
	var sharing placement.Sharing
	for _, g := range m.AllGroups() {
		counted.count(g, 1)
		sharing.Add(g.TargetNodes(), 1)
		for _, member := range g.Configured() {
			members[member.Node]++
		}
		if !g.settled() {
			unsettled = append(unsettled, g)
		}
		if byID, ok := m.GroupByID(g.ID); !ok || !sameRecord(byID, g) {
			t.Fatalf("group %s is not found by its identifier", g.Name)
		}
		nodes := make(map[ident.NodeID]bool)
		for _, members := range [2][]Member{g.Target, g.Configured()} {
			seen := make(map[ident.MemberID]bool)
			for _, member := range members {
				if seen[member.ID] || uint64(member.ID) >= g.NextMember {
					t.Fatalf("group %+v has a member twice or one that was never given", g)
				}
				seen[member.ID] = true
				nodes[member.Node] = true
			}
		}
		for node := range nodes {
			hosted[node]++
			if !hosts(m, node, g.ID) {
				t.Fatalf("node %s does not know that it hosts %s", node, g.Name)
			}
		}
	}
	for node := ident.NodeID(1); node <= 5; node++ {
		if got := len(m.HostedBy(node)); got != hosted[node] {
			t.Fatalf("node %s hosts %d groups, its index has %d", node, hosted[node], got)
		}
	}
	if got := m.Unsettled(); len(got) != len(unsettled) || slices.ContainsFunc(unsettled, func(g *Group) bool {
		return !slices.ContainsFunc(got, func(o *Group) bool { return sameRecord(o, g) })
	}) {
		t.Fatalf("%d groups are unsettled, the index has %d", len(unsettled), len(got))
	}
	if got := m.Members(); !maps.Equal(got, members) {
		t.Fatalf("the nodes have %v members, counted are %v", members, got)
	}
	if census := m.Census(); !reflect.DeepEqual(census, placement.Census(counted)) {
		t.Fatalf("the census is %+v, counted are %+v", census, counted)
	}
	if got, want := fmt.Sprint(m.Sharing()), fmt.Sprint(&sharing); got != want {
		t.Fatalf("the nodes share %s, counted are %s", got, want)
	}
	groups := m.groups.count() + m.apart.Len()
	ofType := 0
	for _, n := range m.ofType {
		ofType += n
	}
	if len(m.endedByID) != m.ended.Len() || ofType != groups+m.ended.Len()+m.unused.Len() {
		t.Fatalf("%d groups, %d ended and %d unused ones, counted are %v", groups, m.ended.Len(), m.unused.Len(), m.ofType)
	}
	for g := range m.groups.list().after("") {
		if m.unused.Has(g.Name) {
			t.Fatalf("group %s is used and unused", g.Name)
		}
	}
	if len(m.AllGroups()) != groups || len(m.Archives()) != len(m.archives) || len(m.hosted) != len(hosted) {
		t.Fatal("an index has what the state has not")
	}
}

// Every field of a command must be encoded. Otherwise it would be lost.
func TestPropertyCommandsRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		command := drawCommand(t)
		encoded, err := Encode(command)
		if err != nil {
			t.Fatal(err)
		}
		decoded, err := decode(encoded)
		if err != nil {
			t.Fatal(err)
		}
		again, err := Encode(decoded)
		if err != nil || !bytes.Equal(encoded, again) {
			t.Fatalf("%T%+v became %+v", command, command, decoded)
		}
	})
}

// Readers run in parallel with Apply and Snapshot. The race detector finds errors.
func TestConcurrentReaders(t *testing.T) {
	f := full(t)
	stop := make(chan struct{})
	var readers sync.WaitGroup
	for range 2 {
		readers.Go(func() {
			var since uint64
			for {
				select {
				case <-stop:
					return
				case <-f.m.Changed():
				}
				_, _, since, _ = f.m.Changes(since)
				var out bytes.Buffer
				if err := f.m.Snapshot()(&out); err != nil {
					t.Error(err)
				}
				for _, g := range f.m.Groups("", 0) {
					_, _ = g.MemberOn(1)
					_ = g.TargetNodes()
				}
				_, _, _ = f.m.Nodes(), f.m.HostedBy(2), f.m.Archives()
			}
		})
	}
	for i := range 200 {
		g := f.add(fmt.Sprint("x", i), 1, 2)
		f.must(&SetTargets{Targets: []Target{{Group: g.ID, IfEpoch: 1, Members: []ident.NodeID{2, 3}}}})
		f.must(&Report{Group: g.ID, Index: 2, Members: []Member{{1, 1}, {2, 2}, {3, 3}}})
		if i%2 == 0 {
			f.must(&RemoveGroup{Name: fmt.Sprint("x", i), Keep: true})
		}
	}
	close(stop)
	readers.Wait()
}

func sameRecord(a, b *Group) bool {
	one, _ := pack(a.fields)
	two, _ := pack(b.fields)
	return bytes.Equal(one, two)
}
