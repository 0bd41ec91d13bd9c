package rsm

import (
	"bytes"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
)

// A wrappingType gives the machines of a type a wrapper.
type wrappingType struct{ group.Type }

func (w wrappingType) NewMachine() group.Machine { return struct{ group.Machine }{w.Type.NewMachine()} }

func TestOnlySomeObjectsHaveABareState(t *testing.T) {
	define := func() *group.Definition[int] { return group.DefineObject("n", func() *int { return new(int) }) }
	plain, withMeta := define(), define()
	group.Query0(plain, "get", func(n *int) (int, error) { return *n, nil })
	group.Query0WithMeta(withMeta, "get", func(_ group.Meta, n *int) (int, error) { return *n, nil })
	bare := []byte{9, 2, 0, 0, 0, 1, 7}
	for name, test := range map[string]struct {
		of     group.Type
		bare   []byte
		sealed uint64
		limit  int
		has    bool
	}{
		"plain":     {plain, bare, 0, len(bare), true},
		"too large": {plain, bare, 0, len(bare) - 1, false},
		"blank":     {plain, bare[:bareHead], 0, len(bare), false},
		"sealed":    {plain, bare, 1, len(bare), false},
		"with Meta": {withMeta, bare, 0, len(bare), false},
		"wrapped":   {wrappingType{plain}, bare, 0, len(bare), false},
	} {
		var s State
		s.Init(program.Identity{Type: test.of}, group.Config{}, 5, 0)
		s.RestoreBare(test.bare)
		s.Sealed = test.sealed
		if s.Rules != 9 || s.Behavior != 2 {
			t.Errorf("%s: the rules are %d, and the behavior is %d", name, s.Rules, s.Behavior)
		}
		if got := s.AppendBare(nil, test.limit); test.has && !bytes.Equal(got, bare) || !test.has && got != nil {
			t.Errorf("%s: the bare state is %x", name, got)
		}
	}
}
