package catalog

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
)

func buildWith(commands ...string) *appversion.Build {
	return appversion.New(7, []appversion.Type{{Name: "t", Behavior: 2, Commands: commands, Queries: []string{"get"}, Fields: []string{"N"}}})
}

func TestBuildsSurviveASnapshot(t *testing.T) {
	f := newFixtureUnder(t, feature.Release6, 4)
	if version := snapshotOf(t, f.m)[0]; version != 13 {
		t.Errorf("without builds the snapshot has format %d, and release 2 reads 13", version)
	}
	f.must(&SetBuild{ID: 1, Boot: 11, Build: buildWith("add")})
	f.must(&SetBuild{ID: 2, Boot: 12, Build: buildWith("add")})
	if !f.m.Builds().AllLike(buildWith("add")) || f.m.Builds().AllLike(buildWith("add", "take")) {
		t.Error("two equal builds are not found to be alike, or another one is")
	}
	f.must(&SetBuild{ID: 4, Boot: 14, Build: buildWith("take", "add")})
	restored := copyOf(t, f.m)
	if !bytes.Equal(snapshotOf(t, f.m), snapshotOf(t, restored)) {
		t.Error("the copy has another snapshot")
	}
	for _, m := range []*Machine{f.m, restored} {
		one, _ := m.Builds().Of(1)
		two, _ := m.Builds().Of(2)
		_, third := m.Builds().Of(3)
		four, _ := m.Builds().Of(4)
		if one.Build != two.Build || one.Since != two.Since || four.Since <= two.Since || third || four.Boot != 14 || four.Name != "n4" || !four.Equal(buildWith("add", "take")) || m.Builds().AllLike(one.Build) {
			t.Errorf("builds: %+v, %+v, %t, %+v", one, two, third, four)
		}
		if n, _ := m.Node(4); !n.Types.Has("t") || n.Types.Has("other") {
			t.Errorf("node 4 knows the types %q", n.Types)
		}
	}
	f.must(&ForgetNode{ID: 4})
	if !f.m.Builds().AllLike(buildWith("add")) {
		t.Error("the build of a forgotten node still counts")
	}
}

// The proposal of a process that has ended may arrive after the next one has published its build.
func TestAnEarlierStartPublishesNothing(t *testing.T) {
	f := newFixture(t, 0)
	f.must(&RegisterNode{ID: 1, Name: "n", Weight: 1, Start: ident.Start{Number: 5, Value: 1}})
	f.must(&SetBuild{ID: 1, Start: 5, Boot: 5, Build: buildWith("old")})
	f.must(&SetBuild{ID: 1, Start: 4, Boot: 4, Build: buildWith("old", "new")})
	if p, _ := f.m.Builds().Of(1); p.Boot != 5 || p.Type("t").HasCommand("new") {
		t.Errorf("the node has %+v", p)
	}
	f.refused(&SetBuild{ID: 2, Build: buildWith()}, ErrNoNode)
	for _, b := range []*appversion.Build{nil, buildWith(strings.Repeat("x", MaxBuild)), appversion.New(1, []appversion.Type{{Name: "a\x00b"}})} {
		if _, err := Encode(&SetBuild{ID: 1, Build: b}); !errors.Is(err, group.ErrInvalidArgument) {
			t.Errorf("a bad build: %v", err)
		}
	}
}
