package control

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// Configs reads and changes the configurations of groups.
type Configs struct {
	*Deps
	groups      *Groups
	configuring sync.Mutex // see replicateConfig
}

// A configuration is in the catalog and in the log of its group. The catalog orders the changes, by compare-and-set. The group's leader
// proposes that, and then replicates whatever the catalog has by then. So a slow request never takes the group back to an older configuration.

// UpdateRequest replaces the configuration of a group.
type UpdateRequest struct {
	Name   string
	Config []byte
	// With Compares, the configuration must still be Was.
	Compares bool   `msgpack:",omitempty"`
	Was      []byte `msgpack:",omitempty"`
	// Group is set on the way to the leader of that group.
	Group ident.GroupID `msgpack:",omitempty"`
}

// configMoved answers an UpdateRequest that came too late. The answer is empty otherwise.
var configMoved = []byte{1}

// ChangeConfig lets change edit the configuration of a group, and stores the result. If another change came between, it begins again.
func (ctl *Configs) ChangeConfig(ctx context.Context, name string, change func(*group.Config) error) error {
	for {
		was, err := ctl.encodedConfig(ctx, name)
		if err != nil {
			return err
		}
		c, err := rsm.DecodeConfig(was)
		if err == nil {
			err = change(&c)
		}
		if err == nil {
			err = c.Validate()
		}
		if err != nil {
			return err
		}
		r := Request{Update: &UpdateRequest{Name: name, Config: rsm.EncodeConfig(c), Compares: true, Was: was}}
		if moved, err := ctl.Router.AtCatalog(ctx, rpc.EncodeRequest(rpc.OpForward, r), true, rpc.ServeTimeout); err != nil || len(moved) == 0 {
			return err
		}
	}
}

// updateGroup serves an UpdateRequest.
func (ctl *Configs) updateGroup(ctx context.Context, r UpdateRequest) (moved []byte, err error) {
	if r.Group != 0 {
		return ctl.updateAsLeader(ctx, r)
	}
	if ctl.Catalog.Load() == nil {
		return nil, fmt.Errorf("node %s: %w", ctl.Name, group.ErrNoMember)
	}
	g, err := ctl.Router.GroupNow(ctx, r.Name)
	if err == nil && g.Unused() {
		if err = ctl.groups.Begin(ctx, r.Name); err == nil {
			g, err = ctl.Router.GroupNow(ctx, r.Name)
		}
	}
	if err != nil {
		return nil, err
	}
	if r.Compares && ctl.Versions.Assumes(feature.ComparedConfigs) {
		r.Group = g.ID
		return ctl.askLeaderWith(ctx, g, rpc.EncodeRequest(rpc.OpForward, Request{Update: &r}))
	}
	// Under the rules of release 3 the catalog cannot compare and set, so this only narrows the time in which a change is overwritten.
	if r.Compares && g.Config != string(r.Was) {
		return configMoved, nil
	}
	if _, err := ctl.askLeader(ctx, g, rpc.OpConfigure, r.Config); err != nil {
		return nil, err
	}
	_, err = ctl.Router.Propose(ctx, &catalog.UpdateGroup{Name: r.Name, Config: r.Config, IfID: g.ID})
	return nil, err
}

func (ctl *Configs) updateAsLeader(ctx context.Context, r UpdateRequest) (moved []byte, err error) {
	was, err := rsm.DecodeConfig(r.Was)
	if err != nil {
		return nil, err
	}
	next, err := rsm.DecodeConfig(r.Config)
	if err == nil {
		err = durable.CheckLeaseChange(r.Name, was.WithDefaults(), next.WithDefaults(),
			ctl.Versions.FleetHas(feature.LeaseChanges))
	}
	if err == nil {
		_, err = ctl.Calls.Committed(ctx, r.Group) // the catalog must not record what a group without a quorum cannot take
	}
	if err != nil {
		return nil, err
	}
	led, _ := ctl.Directory.Info(r.Group)
	_, err = ctl.Router.Propose(ctx, &catalog.SwapConfig{UpdateGroup: catalog.UpdateGroup{Name: r.Name, Config: r.Config, IfID: r.Group}, Was: r.Was})
	if errors.Is(err, catalog.ErrConfigMoved) {
		return configMoved, nil
	}
	if err != nil {
		return nil, err
	}
	if err := ctl.Router.CatchUp(ctx); err != nil {
		return nil, fmt.Errorf("%w: %w", rpc.ErrNobodyToAsk, err)
	}
	return nil, ctl.Exec.Outcome(ctx, func(done func(error)) { ctl.replicateConfig(r.Group, led.Term, done) })
}

// replicateConfig proposes the configuration that this node's copy of the catalog has for a group. The copy was brought up to date while
// the group was in the given term, so it has all that earlier leaders have proposed.
func (ctl *Configs) replicateConfig(id ident.GroupID, term uint64, done func(error)) {
	ctl.configuring.Lock() // what is read later is proposed later
	defer ctl.configuring.Unlock()
	c := ctl.Catalog.CurrentView()
	if now, _ := ctl.Directory.Info(id); c == nil || now.Term != term || now.Leader != ctl.ID {
		done(fmt.Errorf("the leader has changed during the update: %w", rpc.ErrNobodyToAsk))
		return
	}
	g, ok := c.GroupByID(id)
	if !ok {
		done(fmt.Errorf("the group was removed during the update: %w", group.ErrNoGroup))
		return
	}
	config, err := rsm.DecodeConfig([]byte(g.Config))
	if err != nil {
		done(err)
		return
	}
	ctl.Calls.Configure(id, config, done)
}
