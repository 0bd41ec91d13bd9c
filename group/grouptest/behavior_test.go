package grouptest_test

import (
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
)

func TestSetBehavior(t *testing.T) {
	for _, define := range []func(string, func() *[]int) *group.Definition[[]int]{group.Define[[]int], group.DefineObject[[]int]} {
		d := define("seen", func() *[]int { return new([]int) }).Behavior(2)
		note := group.Command0WithMeta(d, "note", func(m group.Meta, s *[]int) (int, error) { *s = append(*s, m.Behavior); return m.Behavior, nil })
		get := group.Query0WithMeta(d, "get", func(m group.Meta, _ *[]int) (int, error) { return m.Behavior, nil })
		g := grouptest.New(t, d)
		for i, want := range []int{2, 0, 1, 2} {
			if i > 0 {
				g.SetBehavior(want)
			}
			asked, _ := get.Call(t.Context(), g, "g")
			if ran, err := note.Call(t.Context(), g, "g"); ran != want || asked != want || err != nil {
				t.Errorf("the command has %d and the query %d, want %d: %v", ran, asked, want, err)
			}
		}
	}
}
