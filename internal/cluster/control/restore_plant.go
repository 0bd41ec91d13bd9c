package control

import (
	"context"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/replica/engine/resting"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// A PlantRequest gives a node the first states of its members in one batch.
type PlantRequest struct {
	States []resting.FirstState
	Newest ident.GroupID // the highest one among them
}

// A plantedGroup is a small group of a backup on its way through a batch.
type plantedGroup struct {
	AddRequest
	state []byte // as the backup has it
	// finish is called once, with true if the group serves. Otherwise it adds the group by itself.
	finish func(served bool) error

	id     ident.GroupID // 0 until the catalog has the group
	nodes  []ident.NodeID
	copies int // how many nodes have synced its first state
	served bool
}

// register places groups, and adds them to the catalog in phase Loading. It returns those that the catalog has taken.
func (ctl *Restores) register(ctx context.Context, batch []*plantedGroup) (b *plantedBatch, err error) {
	ctx, cancel := ctl.Exec.WithTimeout(ctx, rpc.ServeTimeout)
	defer cancel()
	whole, err := ctl.Router.CompleteCatalog(ctx)
	if err != nil {
		return nil, err
	}
	c, replicas := whole.Machine(), 0
	for _, g := range batch {
		replicas = max(replicas, g.Replicas)
	}
	ctl.groups.awaitNodes(ctx, c, replicas)
	p := ctl.groups.newPlacer(c)
	p.recovers = true
	load := &catalog.LoadGroups{Groups: make([]catalog.AddGroup, 0, len(batch))}
	var placed []*plantedGroup
	for _, g := range batch {
		add := catalog.AddGroup{
			Name: g.Name, Type: g.Type, Replicas: g.Replicas, Labels: g.Labels, Config: g.Config, Load: true,
			Recovered: g.Recovered, Home: ctl.groups.firstHome(g.Name, g.Type, g.Labels, ""),
		}
		add.Members, add.Preferred, err = p.place(g.Name, g.Type, g.Replicas, g.Labels, add.Home)
		if err != nil && g.Labels.Require != "" { // as in placeGroup
			add.Members, add.Preferred, err = p.place(g.Name, g.Type, g.Replicas, catalog.Labels{}, add.Home)
		}
		if err == nil {
			g.nodes, load.Groups, placed = add.Members, append(load.Groups, add), append(placed, g)
		}
	}
	result, err := ctl.Router.ProposeTo(ctx, c.ID(), load)
	if err != nil {
		return nil, err
	}
	loaded, err := load.Result(result)
	if err != nil {
		return nil, err
	}
	ctl.groups.announceCommit(ctx) // the nodes wait for the records, and the next batch is placed after this one
	b = &plantedBatch{Restores: ctl, of: c.ID(), created: loaded.Created}
	for i, id := range loaded.IDs {
		if placed[i].id = id; id != 0 {
			b.all = append(b.all, placed[i])
		}
	}
	return b, nil
}

// A plantedBatch has the groups that one command has added to a catalog, in the order of their IDs.
type plantedBatch struct {
	*Restores
	of      ident.GroupID // the catalog
	created int64
	all     []*plantedGroup
}

// plant gives the groups their first states. It lets those serve that a majority has synced and whose keys are
// reserved, and drops the others. After an error, some of them may serve all the same.
func (b *plantedBatch) plant(ctx context.Context) error {
	if len(b.all) == 0 {
		return nil
	}
	b.send(ctx)
	var records []*catalog.Group
	var states [][]byte
	for _, g := range b.all {
		if g.hasMajority() {
			spec, rare := &catalog.Spec{Type: g.Type}, &catalog.Rare{Recovered: g.Recovered}
			records = append(records, &catalog.Group{ID: g.id, Name: g.Name, Spec: spec, Rare: rare})
			states = append(states, g.state)
		}
	}
	left := b.groups.Indexes.ReserveBatch(ctx, records, b.all[0].Keys, states)
	finish := new(catalog.ServeGroups)
	for _, g := range b.all {
		if g.hasMajority() && !left[g.Name] {
			finish.Serve = append(finish.Serve, g.id)
		} else {
			finish.Drop = append(finish.Drop, g.id)
		}
	}
	served, err := b.serve(ctx, finish)
	if err != nil { // if this fails too, the planner or the next attempt drops them
		ending, cancel := b.Exec.WithTimeout(context.WithoutCancel(ctx), rpc.AskTimeout)
		defer cancel()
		_, _ = b.serve(ending, &catalog.ServeGroups{Drop: slices.Concat(finish.Serve, finish.Drop)})
	}
	for _, g := range b.all {
		_, g.served = slices.BinarySearch(served, g.id)
	}
	return err
}

func (g *plantedGroup) hasMajority() bool { return 2*g.copies > len(g.nodes) }

// send sends each node its states, and counts the copies.
func (b *plantedBatch) send(ctx context.Context) {
	requests, byID := make(map[ident.NodeID]*PlantRequest), make(map[ident.GroupID]*plantedGroup, len(b.all))
	bytes := 0
	for _, g := range b.all {
		spec := engine.Spec{Group: g.id, Name: g.Name, Config: g.Config, Created: b.created}
		first, ok := resting.NewFirstState(&spec, b.groups.types[g.Type], g.state)
		if !ok {
			continue
		}
		byID[g.id], bytes = g, bytes+len(first.Body)
		for _, node := range g.nodes {
			if requests[node] == nil {
				requests[node] = new(PlantRequest)
			}
			requests[node].States, requests[node].Newest = append(requests[node].States, first), g.id
		}
	}
	if b.groups.states.pace(ctx, bytes) != nil {
		return
	}
	nodes := slices.Sorted(maps.Keys(requests))
	planted := make([][]ident.GroupID, len(nodes))
	_ = b.Exec.Each(len(nodes), len(nodes), func(i int) (err error) {
		request := rpc.EncodeRequest(rpc.OpPlant, requests[nodes[i]])
		planted[i], err = rpc.Decoded[[]ident.GroupID](b.Client.AskFor(ctx, nodes[i], request, rpc.ServeTimeout))
		if err != nil {
			b.Log.Debug("a node has not confirmed a batch of restored groups", "peer", nodes[i], "error", err)
		}
		return nil
	})
	for _, id := range slices.Concat(planted...) {
		if g := byID[id]; g != nil {
			g.copies++
		}
	}
}

func (b *plantedBatch) serve(ctx context.Context, command *catalog.ServeGroups) ([]ident.GroupID, error) {
	ctx, cancel := b.Exec.WithTimeout(ctx, rpc.ServeTimeout)
	defer cancel()
	result, err := b.Router.ProposeTo(ctx, b.of, command)
	if err != nil {
		return nil, err
	}
	return command.Result(result)
}
