package calls_test

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

// wrappingType embeds the interface, so it has none of the other methods of a definition.
type wrappingType struct {
	group.Type
	wrap func(group.Machine) group.Machine
}

func (w wrappingType) NewMachine() group.Machine { return w.wrap(w.Type.NewMachine()) }

type openMachine struct{ group.Machine }

func (m openMachine) Unwrap() group.Machine { return m.Machine }

func openly(m group.Machine) group.Machine { return openMachine{m} }

// prefixMachine has commands of its own.
type prefixMachine struct{ group.Machine }

func (m prefixMachine) Apply(meta group.Meta, command []byte) ([]byte, error) {
	return m.Machine.Apply(meta, bytes.TrimPrefix(command, []byte("\x03v1:")))
}

type hidingMachine struct{ inner group.Machine }

func (m hidingMachine) Apply(meta group.Meta, b []byte) ([]byte, error) {
	return m.inner.Apply(meta, b)
}
func (m hidingMachine) Query(b []byte) ([]byte, error)           { return m.inner.Query(b) }
func (m hidingMachine) Snapshot() (func(io.Writer) error, error) { return m.inner.Snapshot() }
func (m hidingMachine) Restore(r io.Reader) error                { return m.inner.Restore(r) }

func TestAWrappedTypeKeepsItsDefinition(t *testing.T) {
	t.Parallel()
	type seat struct{ Number, Changes int }
	for how, wrap := range map[string]func(group.Type) group.Type{
		"Unwrap": func(d group.Type) group.Type { return wrappingType{d, openly} },
		"embedded machine": func(d group.Type) group.Type {
			return &wrappingType{d, func(m group.Machine) group.Machine { return prefixMachine{m} }}
		},
		"hooks outside": func(d group.Type) group.Type { return group.WithHooks(wrappingType{d, openly}, group.Hooks{}) },
		"RawType": func(d group.Type) group.Type {
			return group.RawType("seat", func() group.Machine { return openly(d.NewMachine()) })
		},
	} {
		d := group.DefineObject("seat", func() *seat { return new(seat) }).OnDemand(group.OnDemand{})
		d.KeepKeys(30*24*time.Hour, 0)
		group.GlobalStateIndex(d, "number", func(s seat) int { return s.Number }).Unique()
		take := group.Command(d, "take", func(s *seat, number int) (int, error) {
			s.Number, s.Changes = number, s.Changes+1
			return s.Changes, nil
		})
		check := func(t *testing.T, c group.Caller, advance func(time.Duration)) {
			ctx := t.Context()
			gives(t, 1)(take.Call(ctx, c, "a", 1, group.WithKey("k")))
			if _, err := take.Call(ctx, c, "b", 1); !errors.Is(err, group.ErrDuplicate) {
				t.Errorf("a second object with the unique key: %v", err)
			}
			noErrors(t, group.Transact(ctx, c, take.On("a", 2), take.On("c", 3)))
			advance(48 * time.Hour)
			gives(t, 1)(take.Call(ctx, c, "a", 1, group.WithKey("k")))
		}
		t.Run(how, func(t *testing.T) {
			alone := grouptest.NewFleet(t, wrap(d))
			check(t, alone, alone.Advance)
			fleettest.Synctest(t, func(t *testing.T) {
				f := fleettest.Start(t, 1, wrap(d))
				check(t, f.Node(0), f.Advance)
			})
		})
	}
}

func TestAWrappedTypeKeepsItsHooksAndItsOwnCommands(t *testing.T) {
	t.Parallel()
	d := group.Define("tick", func() *int { return new(int) })
	tick := group.Command0(d, "tick", func(n *int) (int, error) { *n++; return *n, nil })
	var last atomic.Pointer[[]byte]
	hooked := group.WithHooks(d, group.Hooks{OnCommand: func(_ string, _ group.Meta, command, _ []byte, _ error) {
		last.Store(new(bytes.Clone(command)))
	}})
	typ := wrappingType{hooked, func(m group.Machine) group.Machine { return prefixMachine{m} }}
	fleettest.Synctest(t, func(t *testing.T) {
		n, ctx := fleettest.Start(t, 3, typ).Node(0), t.Context()
		noErrors(t, n.AddConsensusGroup(ctx, "g", 3, typ))
		_, err := group.CallJSON(ctx, n, typ, "g", "tick", nil, false)
		noErrors(t, err)
		testbed.Eventually(t, "the hook has run", func() bool { return last.Load() != nil })
		_, err = n.Command(ctx, "g", append([]byte("\x03v1:"), *last.Load()...))
		noErrors(t, err)
		gives(t, 3)(tick.Call(ctx, n, "g"))
	})
}

func TestANodeWarnsOfAHiddenDefinitionAndStarts(t *testing.T) {
	t.Parallel()
	d := group.Define("tick", func() *int { return new(int) })
	tick := group.Command0(d, "tick", func(n *int) (int, error) { *n++; return *n, nil })
	hiding := wrappingType{d, func(m group.Machine) group.Machine { return &hidingMachine{m} }}
	alias := group.RawType("alias", d.NewMachine)
	fleettest.Synctest(t, func(t *testing.T) {
		var log testbed.SyncBuffer
		cfg := fleet.Config{Types: []group.Type{hiding, alias}, Logger: slog.New(slog.NewTextHandler(&log, nil))}
		n := fleettest.StartWith(t, cfg).Node(0)
		noErrors(t, n.AddConsensusGroup(t.Context(), "g", 1, hiding))
		gives(t, 1)(tick.Call(t.Context(), n, "g"))
		for _, remedy := range []string{"give the wrapper a method Unwrap", "give both the same name"} {
			if strings.Count(log.String(), remedy) != 1 {
				t.Errorf("the log does not say %q once:\n%s", remedy, log.String())
			}
		}
	})
}
