package rowload

import "github.com/raftfleet/raftfleet/group"

// State is that of a Ring.
type State struct{ Steps int }

// A Ring is a type of objects that have just a Table. Both operations return the number of steps so far.
type Ring struct {
	Type  *group.Definition[State]
	Turn  *group.Operation[State, int, int] // makes so many steps
	Check *group.Operation0[State, int]
}

// NewRing defines the type, whose objects are created on first use.
func NewRing(replicas, keys, rowBytes int) Ring {
	d := group.DefineObject("ring", func() *State { return new(State) }).OnDemand(group.OnDemand{Replicas: replicas})
	t := New(d, keys, rowBytes)
	return Ring{
		Type: d,
		Turn: group.CommandWithMeta(d, "turn", func(m group.Meta, s *State, steps int) (int, error) {
			for range steps {
				if err := t.Step(m, &s.Steps); err != nil {
					return 0, err
				}
			}
			return s.Steps, nil
		}),
		Check: group.Query0WithMeta(d, "check", func(m group.Meta, s *State) (int, error) { return s.Steps, t.Check(m, s.Steps) }),
	}
}
