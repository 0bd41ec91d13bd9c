package calls_test

import (
	"errors"
	"io/fs"
	"net"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

func TestAQueryWhoseErrorPanicsFailsOnlyItsCall(t *testing.T) {
	t.Parallel()
	broken := map[string]error{"Error": (*fs.PathError)(nil), "Unwrap": (*net.OpError)(nil)}
	for kind, define := range map[string]func(string, func() *int) *group.Definition[int]{"object": group.DefineObject[int], "state machine": group.Define[int]} {
		t.Run(kind, func(t *testing.T) {
			d := define("thing", func() *int { return new(int) }).OnDemand(group.OnDemand{Replicas: 1})
			touch := group.Command0(d, "touch", func(*int) (int, error) { return 0, nil })
			read := group.Query(d, "read", func(_ *int, method string) (int, error) { return 0, broken[method] })
			node := fleettest.Start(t, 1, d).Node(0)
			if _, err := touch.Call(t.Context(), node, "used"); err != nil {
				t.Fatal(err)
			}
			for method := range broken {
				for _, name := range []string{"used", "missing"} {
					if _, err := read.Call(t.Context(), node, name, method); !errors.Is(err, group.ErrPanicked) {
						t.Errorf("%s panics in a query of the %s group: %v", method, name, err)
					}
					for _, err := range read.Watch(t.Context(), node, name, method) {
						if !errors.Is(err, group.ErrPanicked) {
							t.Errorf("%s panics in a watch of the %s group: %v", method, name, err)
						}
						break
					}
				}
			}
			if _, err := touch.Call(t.Context(), node, "used"); err != nil {
				t.Error(err)
			}
		})
	}
}
