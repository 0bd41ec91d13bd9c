package control

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// MachineState is the state of a group's machine, as it restores it.
type MachineState struct {
	Type  string
	Index uint64
	Bytes []byte
}

// ReadMachine returns the first limit bytes of the state of a group's machine, with everything that was acknowledged before the call.
// Unlike ReadState, it finds the group by its name, as a query does, and so works on a node without the catalog. Before it reads, it
// calls allow with the type of the group.
func (ctl *States) ReadMachine(ctx context.Context, name string, limit int64, allow func(typeName string) error) (s MachineState, err error) {
	err = ctl.Router.AtLeader(ctx, name, func(attempt context.Context, route cache.Route) error {
		if err := allow(route.Type); err != nil {
			return err
		}
		// Wait like a query, also for the decision of a transaction, and give up a node that hangs as soon. One that answers gets more
		// time, since it may have to write a snapshot.
		var err error
		if route.Leader == ctl.ID {
			_, err = ctl.Calls.ReadIndex(attempt, route.Group)
		} else {
			_, err = ctl.Client.Ask(attempt, route.Leader, rpc.AppendGroup(nil, rpc.OpReadIndex, route.Group, nil))
		}
		if err != nil {
			return err
		}
		if c := ctl.Catalog.View(); c != nil {
			g, ok := c.GroupByID(route.Group)
			mayLinger := ok && g.Lingers() || !ok && c.Partial()
			if mayLinger && errors.Is(ctl.ConfirmAlive(attempt, name, route.Group), group.ErrNoGroup) {
				return fmt.Errorf("group %q has ended: %w", name, group.ErrNoGroup)
			}
		}
		err = ctl.read(ctx, route.Leader, readRequest{Group: route.Group}, func(h StateHead, state io.Reader) error {
			if h.Sealed != 0 { // it may be an archive, and another group may have the name
				return fmt.Errorf("group %q: %w", name, protocol.ErrRemoved)
			}
			if AwaitsRestore(ctl.Catalog.View(), route.Group, false) {
				return fmt.Errorf("group %q waits until its restore is complete: %w", name, protocol.ErrRemoved)
			}
			machine, err := rsm.MachineState(state)
			if err == nil {
				s = MachineState{Type: route.Type, Index: h.Index}
				s.Bytes, err = io.ReadAll(io.LimitReader(machine, limit))
			}
			return err
		})
		if errors.Is(err, catalog.ErrRefused) && ctx.Err() == nil { // errHasEnded
			return fmt.Errorf("group %q: %w", name, protocol.ErrEnded)
		}
		return err
	})
	return s, err
}

// ConfigRequest asks for the configuration of a group.
type ConfigRequest struct{ Name string }

// GroupConfig returns the configuration that the catalog has recorded for a group, with all updates that have returned.
func (ctl *Configs) GroupConfig(ctx context.Context, name string) (group.Config, error) {
	b, err := ctl.encodedConfig(ctx, name)
	if err != nil {
		return group.Config{}, err
	}
	return rsm.DecodeConfig(b)
}

func (ctl *Deps) encodedConfig(ctx context.Context, name string) ([]byte, error) {
	return ctl.Router.AtCatalog(ctx, rpc.EncodeRequest(rpc.OpForward, Request{Config: &ConfigRequest{name}}), true, rpc.ServeTimeout)
}

func (ctl *Configs) serveConfig(ctx context.Context, r *ConfigRequest) ([]byte, error) {
	if ctl.Catalog.Load() == nil {
		return nil, fmt.Errorf("node %s: %w", ctl.Name, group.ErrNoMember)
	}
	g, err := ctl.Router.GroupNow(ctx, r.Name)
	if err != nil {
		return nil, err
	}
	return []byte(g.Config), nil
}
