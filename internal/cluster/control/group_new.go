package control

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/placement"
)

// NewGroup is a group that a program or an operator adds.
type NewGroup struct {
	AddRequest
	State io.Reader // for the machine; nil: none
}

// Add adds a group, and returns when it serves.
func (ctl *Groups) Add(ctx context.Context, name string, r *NewGroup) error {
	fail := func(err error) error { return fmt.Errorf("fleet: add group %q: %w", name, err) }
	if err := CheckGroupName(name); err != nil {
		return fail(err)
	}
	if err := ctl.complete(r); err != nil {
		return fail(err)
	}
	r.Name, r.Zone = name, ctl.creatorZone()
	if err := ctl.addWith(ctx, r); err != nil {
		return fail(err)
	}
	ctx, cancel := ctl.Router.WithTimeout(ctx)
	defer cancel()
	if _, err := ctl.Router.AwaitServing(ctx, name); err != nil {
		return fmt.Errorf("fleet: group %q was added, but does not serve yet: %w", name, err)
	}
	return nil
}

// addWith adds a group with the state that it begins with, if there is one.
func (ctl *Groups) addWith(ctx context.Context, r *NewGroup) error {
	if r.State != nil {
		state := bufio.NewReader(r.State)
		if _, err := state.Peek(1); err != io.EOF {
			r.MadeHere = true
			return ctl.AddWithState(ctx, r.AddRequest, rsm.NewStream(state))
		}
	}
	if r.Restore {
		return ctl.Do(ctx, Request{Add: &r.AddRequest})
	}
	ctx, cancel := ctl.Router.WithTimeout(ctx)
	defer cancel()
	r.MadeHere = true
	add := func() error {
		_, err := ctl.addRecord(ctx, &r.AddRequest)
		return err
	}
	return ctl.addOrReuse(ctx, ReuseRequest{AddRequest: r.AddRequest, Blank: true}, add, newState(ctl.types[r.Type]))
}

// AwaitExisting returns when a group of a type serves.
func (ctl *Groups) AwaitExisting(ctx context.Context, name string, t group.Type) error {
	ctx, cancel := ctl.Router.WithTimeout(ctx)
	defer cancel()
	found, err := ctl.Router.LocateNow(ctx, name)
	if err != nil {
		return fmt.Errorf("fleet: ensure group %q: %w", name, err)
	}
	if found.Lingers {
		return group.ErrNoGroup
	}
	if found.Type != t.TypeName() {
		return fmt.Errorf("fleet: ensure group %q of type %q: there is one of type %q: %w", name, t.TypeName(), found.Type, group.ErrWrongType)
	}
	leader, err := ctl.Router.AwaitServing(ctx, name)
	if err != nil {
		return err
	}
	return ctl.ConfirmAlive(ctx, name, leader.Group) // the catalog may not know that it has ended
}

// AddMany adds groups that begin when they are first used, and returns how many are new.
func (ctl *Groups) AddMany(ctx context.Context, names iter.Seq[string], r *NewGroup) (added int, err error) {
	typeName, replicas := r.Type, r.Replicas
	if err := ctl.complete(r); err != nil {
		return 0, err
	}
	if r.Restore || r.State != nil {
		return 0, fmt.Errorf("many groups cannot begin with a state: add them one by one: %w", group.ErrInvalidArgument)
	}
	add := &catalog.AddGroups{Type: typeName, Replicas: replicas, Labels: r.Labels, Config: r.Config}
	if limited, ok := ctl.types[typeName].NewMachine().(interface{ MaxGroups() int }); ok {
		add.MaxOfType = limited.MaxGroups()
	}
	var others []string // the first names that groups of other types have
	flush := func() error {
		if len(add.Names) == 0 {
			return nil
		}
		again, err := ctl.addAgain(ctx, add, r)
		if added += again; err != nil {
			return err
		}
		result, err := ctl.Router.Propose(ctx, add)
		if err != nil {
			return err
		}
		more, wrong, err := add.Result(result)
		if err != nil {
			return err
		}
		added, others = added+more, append(others, wrong...)
		if ctl.worksWhileLeading(typeName) {
			err = ctl.BeginAll(ctx, add.Names)
		}
		add.Names = add.Names[:0]
		return err
	}
	for name := range names {
		if err = CheckGroupName(name); err != nil {
			break
		}
		if add.Names = append(add.Names, name); len(add.Names) == catalog.MaxAdded {
			if err = flush(); err != nil {
				break
			}
		}
	}
	if err == nil {
		err = flush()
	}
	if added > 0 {
		ctl.Events.Add(view.Event{Kind: "groups_added", Detail: fmt.Sprintf("%d groups of type %s, %d replicas each", added, typeName, replicas)})
	}
	if err == nil && len(others) > 0 {
		err = fmt.Errorf("groups of other types have %d of the names, the first is %q; the others are added: %w", len(others), others[0], group.ErrWrongType)
	}
	return added, err
}

// addAgain adds those of many groups whose names have a group that lingers, and returns how many. They need members at once.
func (ctl *Groups) addAgain(ctx context.Context, add *catalog.AddGroups, r *NewGroup) (added int, err error) {
	ctl.Router.CatchUpBriefly(ctx)
	whole := ctl.Catalog.Load()
	var c catalog.Records = whole
	if ctl.Catalog.Subscribes() {
		c, err = ctl.Router.Records(ctx, catalog.Wanted{Names: add.Names})
	} else if whole == nil || whole.NumLingering("") == 0 {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	for _, name := range add.Names {
		if g, ok := c.Group(name); ok && g.Lingers() {
			one := *r
			one.Name, one.MaxOfType = name, add.MaxOfType
			if err := ctl.addWith(ctx, &one); err == nil {
				added++
			} else if !errors.Is(err, catalog.ErrGroupExists) {
				return added, err
			}
		}
	}
	return added, nil
}

// worksWhileLeading reports whether the groups of a type do something without being called.
func (ctl *Groups) worksWhileLeading(typeName string) bool {
	hooked, ok := ctl.types[typeName].(interface{ GroupHooks() *group.Hooks })
	return ok && hooked.GroupHooks() != nil && hooked.GroupHooks().WhileLeading != nil
}

// complete checks what groups have in common that are about to be added, and fills in the default configuration.
func (ctl *Groups) complete(r *NewGroup) error {
	if r.Replicas != 0 || !r.Restore {
		if err := checkReplicas(r.Replicas); err != nil {
			return err
		}
	}
	if _, ok := ctl.types[r.Type]; !ok || r.Type == globalindex.ShardType {
		return UnknownType(ctl.Name, ctl.types, r.Type)
	}
	if r.AllowDuplicates && !r.Restore {
		return fmt.Errorf("duplicates can be allowed only for the restore of an archive: %w", group.ErrInvalidArgument)
	}
	if r.Restore && r.State != nil {
		return fmt.Errorf("there are an initial state and an archive to restore: give one of them: %w", group.ErrInvalidArgument)
	}
	if err := r.Labels.Check(); err != nil {
		return err
	}
	if r.Config == nil && !r.Restore { // an archive has its own
		r.Config = rsm.EncodeConfig(defaultsOf(ctl.types[r.Type], ctl.defaults))
	}
	_, err := rsm.DecodeConfig(r.Config)
	return err
}

// defaultsOf returns the configuration of a type's new groups: the node's defaults, with the lease that the type has chosen.
func defaultsOf(t group.Type, defaults group.Config) group.Config {
	if t != nil && t.TypeName() == globalindex.ShardType { // the program's limit is for its own commands
		defaults.MaxCommandBytes = 0
	}
	if d := typedef.Of(t); d != nil {
		defaults.LeaseDrift = cmp.Or(d.Lease(), defaults.LeaseDrift)
	}
	return defaults
}

// Create creates the group of a command, see group.OnDemand.
func (ctl *Groups) Create(ctx context.Context, name, typeName string, o *calloption.OnDemand) (bool, error) {
	r, err := ctl.creation(name, typeName, o)
	if err != nil {
		return false, err
	}
	return ctl.begin(ctx, name, &r)
}

// Revive is Create for a name whose group lingers. Without an error, the caller must try the name again.
func (ctl *Groups) Revive(ctx context.Context, name, typeName string, o *calloption.OnDemand) (bool, error) {
	r, err := ctl.creation(name, typeName, o)
	if err != nil {
		return false, err
	}
	if !ctl.Versions.Assumes(feature.Lives) {
		return false, nil
	}
	r.Name, r.MadeHere = name, true
	err = ctl.reuse(ctx, ReuseRequest{AddRequest: r, Wake: true}, newState(ctl.types[typeName]))
	if errors.Is(err, catalog.ErrGroupExists) || errors.Is(err, group.ErrNoGroup) {
		return false, nil
	}
	return err == nil, err
}

// creation returns the request for a group that a command creates. It has no Name.
func (ctl *Groups) creation(name, typeName string, o *calloption.OnDemand) (r AddRequest, err error) {
	if err := CheckGroupName(name); err != nil && (typeName != globalindex.ShardType || !globalindex.IsShardName(name)) {
		return r, err
	}
	if _, ok := ctl.types[typeName]; !ok {
		return r, UnknownType(ctl.Name, ctl.types, typeName)
	}
	return AddRequest{
		Type: typeName, Replicas: o.Replicas, MaxOfType: o.MaxGroups, MaxLingering: o.MaxLingering, Zone: ctl.creatorZone(),
		Config: rsm.EncodeConfig(defaultsOf(ctl.types[typeName], ctl.defaults)),
		Labels: LabelsOf(&group.Placement{Require: o.Require, PreferLeader: o.PreferLeader}),
	}, nil
}

// CheckGroupName refuses a name that no group of a program can have.
func CheckGroupName(name string) error {
	if globalindex.IsShardName(name) {
		return fmt.Errorf("names that begin with %s/ belong to the shards of global indexes: choose another: %w", globalindex.ShardType, group.ErrInvalidArgument)
	}
	if name == catalog.GroupName {
		return fmt.Errorf("the name stands for the fleet's own state: choose another: %w", group.ErrInvalidArgument)
	}
	if err := ident.CheckName(name, ident.MaxNameBytes); err != nil {
		return fmt.Errorf("%w: %w", err, group.ErrInvalidArgument)
	}
	return nil
}

func checkReplicas(replicas int) error {
	if replicas < 1 || replicas > 9 {
		return fmt.Errorf("%d replicas: give 1 to 9, best an odd number: %w", replicas, group.ErrInvalidArgument)
	}
	return nil
}

// LabelsOf returns a placement as the catalog records it.
func LabelsOf(p *group.Placement) catalog.Labels {
	return catalog.Labels{Require: placement.LabelsOf(p.Require), PreferLeader: placement.LabelsOf(p.PreferLeader)}
}

// UnknownType returns the error of a node that lacks a type. It lists the types that the node has.
func UnknownType(node string, types map[string]group.Type, name string) error {
	known := slices.DeleteFunc(slices.Sorted(maps.Keys(types)), func(name string) bool { return name == globalindex.ShardType })
	return &unknownTypeError{fmt.Sprintf("node %s knows no type %q, only these: %s; add it to Config.Types on all nodes", node, name, cmp.Or(strings.Join(known, ", "), "none"))}
}

type unknownTypeError struct{ text string }

func (e *unknownTypeError) Error() string { return e.text }
func (e *unknownTypeError) Unwrap() error { return group.ErrUnknownType }

// Remedy is for users of the admin API.
func (e *unknownTypeError) Remedy() string { return "choose one of the types that the node knows" }
