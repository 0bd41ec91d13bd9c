package catalog

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// More groups than a leaf has.
func TestManyGroupsSurviveASnapshot(t *testing.T) {
	t.Run("records", func(t *testing.T) { testManyGroups(t, false) })
	t.Run("rows", func(t *testing.T) { testManyGroups(t, true) })
}

func testManyGroups(t *testing.T, inRows bool) {
	m := New()
	m.nextGroup, m.inRows = 1000, inRows
	for i := range 500 {
		m.enterGroup(&Group{
			ID: ident.GroupID(i + 2), Name: fmt.Sprint("g", i), Created: int64(i), Spec: &Spec{Type: fmt.Sprint("t", i%50), Replicas: 1},
			Membership: &Membership{Target: []Member{{1, 1}}, Progress: &Progress{Epoch: 1, Settled: uint64(i % 2), NextMember: 2}}, Rare: new(Rare),
		})
	}
	var first, second bytes.Buffer
	restored := New()
	if err := m.Snapshot()(&first); err != nil {
		t.Fatal(err)
	}
	if err := restored.Restore(bytes.NewReader(first.Bytes())); err != nil {
		t.Fatal(err)
	}
	if err := restored.Snapshot()(&second); err != nil || !bytes.Equal(first.Bytes(), second.Bytes()) {
		t.Fatalf("the second snapshot differs: %v", err)
	}
	for _, want := range m.AllGroups() {
		if g, ok := restored.GroupByID(want.ID); !ok || g.Name != want.Name || g.Created != want.Created ||
			*g.Spec != *want.Spec || !reflect.DeepEqual(g.Membership, want.Membership) {
			t.Fatalf("got %+v, want %+v", g, want)
		}
	}
	if unsettled, hosted := len(restored.Unsettled()), restored.NumHosted(1); unsettled != 250 || hosted != 500 {
		t.Fatalf("%d groups are unsettled and %d hosted, want 250 and 500", unsettled, hosted)
	}
	m.groups.put(&Group{ID: 2, Name: "twice", Spec: new(Spec), Membership: nobody, Rare: usual})
	if first.Reset(); m.Snapshot()(&first) != nil || restored.Restore(&first) == nil {
		t.Fatal("a GroupID that repeats is accepted")
	}
}

// randomize gives about half of the exported fields below v a value. So a field that rows omit fails the next test.
func randomize(v reflect.Value, random *rand.Rand) {
	number := random.Uint64() >> (62 * random.IntN(2)) * random.Uint64N(2)
	switch {
	case !v.CanSet():
	case v.CanInt():
		v.SetInt(int64(number))
	case v.CanUint():
		v.SetUint(number)
	case v.Kind() == reflect.Bool:
		v.SetBool(number != 0)
	case v.Kind() == reflect.String:
		v.SetString(strings.Repeat("a group b", int(number%3)))
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		randomize(v.Elem(), random)
	case v.Kind() == reflect.Slice:
		for i := range int(number % 6) {
			v.Set(reflect.Append(v, reflect.Zero(v.Type().Elem())))
			randomize(v.Index(i), random)
		}
	default:
		for i := range v.NumField() {
			randomize(v.Field(i), random)
		}
	}
}

func TestRowsKeepEveryFieldAndNoHistory(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	groups := make([]*Group, 3000)
	for i := range groups {
		var r struct {
			Group             *Group
			First, Configured *[]Member
		}
		randomize(reflect.ValueOf(&r).Elem(), random)
		g := r.Group
		g.ID, g.Name, g.Phase = ident.GroupID(i+2), fmt.Sprint("g", i), g.Phase%Loading
		g.first, g.configured, groups[i] = r.First, r.Configured, g
	}
	snapshot := func() []byte {
		m := New()
		m.nextGroup, m.inRows = 5000, true
		for _, i := range random.Perm(len(groups)) {
			m.enterGroup(groups[i])
		}
		return snapshotOf(t, m)
	}
	b, m := snapshot(), New()
	if err := m.Restore(bytes.NewReader(b)); err != nil || !bytes.Equal(b, snapshot()) {
		t.Fatalf("the snapshot is unreadable, or depends on the order of the writes: %v", err)
	}
	onNode := 0
	for _, want := range groups {
		if g, _ := m.Group(want.Name); !reflect.DeepEqual(g, want) {
			t.Fatalf("got %+v, want %+v", g, want)
		}
		if want.concerns(2) {
			onNode++
		}
	}
	if got := len(slices.Collect(m.EachOn(2))); got != onNode || got == 0 {
		t.Errorf("%d groups are on a node, want %d", got, onNode)
	}
}
