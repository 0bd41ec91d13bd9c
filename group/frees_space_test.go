package group_test

import (
	"testing"

	. "github.com/raftfleet/raftfleet/group"
)

type spaceFreer interface{ FreesSpace(command []byte) bool }

func TestOnlyDeclaredCommandsFreeSpace(t *testing.T) {
	d := Define("shelf", func() *[]int { return new([]int) })
	nothing := func(*[]int, int) (None, error) { return None{}, nil }
	Command(d, "add", nothing)
	Command(d, "clear", nothing).FreesSpace()
	for _, typ := range []Type{d, WithHooks(d, Hooks{})} {
		for name, want := range map[string]bool{"add": false, "clear": true, "unknown": false, "": false} {
			if got := typ.(spaceFreer).FreesSpace(append(appendOperation(nil, name), 1)); got != want {
				t.Errorf("%T, %q: %v", typ, name, got)
			}
		}
	}
}
