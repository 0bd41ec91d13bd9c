package packed

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

type model map[string]Content[int]

func (m model) has(row *Row[int]) bool { return reflect.DeepEqual(m[row.Name()], row.Content) }

func (m model) ascend(yield func(string, Content[int]) bool) {
	for _, name := range slices.Sorted(maps.Keys(m)) {
		yield(name, m[name])
	}
}

func (m model) checkList(t *testing.T, list List[int], after string) {
	t.Helper()
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(m)), func(name string) bool { return name <= after })
	for row := range list.After(after) {
		if len(names) == 0 || row.Name() != names[0] || !m.has(row) {
			t.Fatalf("after %q: got %+v, and %d rows are left", after, row, len(names))
		}
		names = names[1:]
	}
	if len(names) > 0 || list.Len() != len(m) {
		t.Fatalf("after %q: %d rows are missing, and %d of %d are counted", after, len(names), list.Len(), len(m))
	}
}

// The table grows and shrinks, so that leaves are split and joined. Earlier clones stay as they were.
func TestATableIsLikeAMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	table, m := New[int](), model{}
	earlier, was := table.Clone(), model{}
	for step := range 16_000 {
		n := random.IntN(800)
		name := fmt.Sprint("user/", n, strings.Repeat("é", n%98*(n%2)))[n%7/6:]
		before, had := m[name]
		var old Row[int]
		var found bool
		if grows := step/4000%2 == 0; grows == (random.IntN(50) > 0) {
			c := Content[int]{ident.GroupID(step+1) << 40, step % (1 + n/390), fmt.Appendf(nil, "%*d", step%200, step)}
			if step%4 > 0 {
				c.ID = before.ID
			}
			old, found = table.Put(name, c)
			m[name] = c
		} else {
			old, found = table.Delete(name)
			delete(m, name)
		}
		if found != had || !reflect.DeepEqual(old.Content, before) || m[name].ID != old.ID && table.HasID(old.ID) {
			t.Fatalf("step %d: the former row of %q is %+v, want %+v and its ID gone", step, name, old, before)
		}
		_, has := m[name]
		if row, ok := table.Get(name); ok != has || table.Has(name) != has || !m.has(&row) {
			t.Fatalf("step %d: %q has %+v, want %+v", step, name, row, m[name])
		}
		if step%400 != 0 {
			continue
		}
		if step%6000 == 0 {
			table = New[int]()
			table.Fill(m.ascend)
		}
		for name, want := range m {
			if row, ok := table.WithID(want.ID); ok != (want.ID != 0) || ok && row.Name() != name {
				t.Fatalf("step %d: ID %s has %+v, want %q", step, want.ID, row, name)
			}
		}
		if leaves := table.tree.Len(); leaves > 2+len(m)/leastRows || leaves+len(table.free) != len(table.leaves)-1 {
			t.Fatalf("step %d: %d rows have %d leaves", step, len(m), leaves)
		}
		m.checkList(t, table.List, name)
		was.checkList(t, earlier, "")
		earlier, was = table.Clone(), maps.Clone(m)
	}
}

func TestNamesAreAddedBetweenOthers(t *testing.T) {
	table, m := New[int](), model{}
	for _, step := range []int{100, 7, 501, 3, 1} {
		var names []string
		for i := 0; i < 3000; i += step {
			if name := fmt.Sprint("user/", i); !table.Has(name) {
				names, m[name] = append(names, name), Content[int]{Shared: step, Value: []byte{}}
			}
		}
		slices.Sort(names)
		table.AddNames(names, step)
		m.checkList(t, table.List, "")
		for _, l := range table.leaves[1:] {
			if l.rows > mostRows {
				t.Fatalf("a leaf has %d rows", l.rows)
			}
		}
	}
}
