package control

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// BeginRequest gives groups their members that nobody has used yet.
type BeginRequest struct {
	Names []string
	// Create, if set, has the groups added that do not exist. It has no Name.
	Create *AddRequest `msgpack:",omitempty"`
	// Zone is that of the node whose calls begin the groups, see creatorZone.
	Zone string `msgpack:",omitempty"`
}

// BeginReply says what became of a BeginRequest.
type BeginReply struct {
	// Refused has the answers of rpc.AnswerFor for groups that no node can host now, or that must not be created.
	Refused map[string][]byte `msgpack:",omitempty"`
	// Begun are the groups that began by this request.
	Begun []ident.GroupID `msgpack:",omitempty"`
	// Created are the names of those that Create has added.
	Created []string `msgpack:",omitempty"`
}

const (
	// parallelBeginnings is how many batches of groups this node begins at the same time. Names that come meanwhile wait for the
	// next batch, so the catalog gets few and large commands when it is busy.
	parallelBeginnings = 2
	maxBeginnings      = 512 // groups of one batch
	maxWaitingBatches  = 32
	parallelCreations  = 16 // when the catalog refuses a batch

	// Most of the cost of a new group is that of the syncs and messages that it shares with its batch, also later with
	// its first command. So once a batch has largeBatch names, no other runs beside it, and the next one grows meanwhile.
	largeBatch = 4

	startWait, startPoll = 50 * time.Millisecond, time.Millisecond // see awaitMembers
)

// beginnings are the groups that begin, or are created, because this node uses them. The zero value is ready for use.
type beginnings struct {
	mu      sync.Mutex
	waiting []*beginning
	running int  // goroutines of beginQueued
	large   bool // the last batch had at least largeBatch names
}

type beginning struct {
	create  *AddRequest
	errs    map[string]error // by name; valid when done is closed
	created []string         // likewise
	done    chan struct{}
}

// Begin gives a group its members that nobody has used yet. It returns nil if the group has members already, or does not exist.
func (ctl *Groups) Begin(ctx context.Context, name string) error {
	_, err := ctl.begin(ctx, name, nil)
	return err
}

func (ctl *Groups) begin(ctx context.Context, name string, create *AddRequest) (created bool, err error) {
	b, err := ctl.joinBeginning(name, create)
	if err != nil {
		return false, err
	}
	if _, err := scheduler.Await(ctx, ctl.Exec, b.done); err != nil {
		return false, fmt.Errorf("the catalog has not given the group its first members yet: %w", err)
	}
	return slices.Contains(b.created, name), b.errs[name]
}

// BeginAll is Begin for many groups.
func (ctl *Groups) BeginAll(ctx context.Context, names []string) error {
	for some := range slices.Chunk(names, maxBeginnings) {
		limited, cancel := ctl.Router.WithTimeout(ctx)
		_, err := ctl.Router.Retry(limited, func(ctx context.Context) ([]byte, error) {
			_, refused, err := ctl.beginNow(ctx, BeginRequest{Names: some})
			for _, name := range some {
				err = cmp.Or(err, refused[name])
			}
			return nil, err
		})
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

// joinBeginning adds a group to the last batch that can take it.
func (ctl *Groups) joinBeginning(name string, create *AddRequest) (*beginning, error) {
	all := &ctl.beginnings
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, b := range slices.Backward(all.waiting) {
		if _, has := b.errs[name]; (has || len(b.errs) < maxBeginnings) && b.create.alike(create) {
			b.errs[name] = nil
			return b, nil
		}
	}
	if n := len(all.waiting); n == maxWaitingBatches {
		return nil, fmt.Errorf("begin group %q: %d others wait for the catalog: %w", name, n*maxBeginnings, group.ErrOverloaded)
	}
	if all.running < all.parallel(len(all.waiting)+1) {
		if !ctl.Exec.Background(ctl.beginQueued) {
			return nil, rpc.ErrClosed
		}
		all.running++
	}
	b := &beginning{create: create, errs: map[string]error{name: nil}, done: make(chan struct{})}
	all.waiting = append(all.waiting, b)
	return b, nil
}

// beginQueued begins one batch after the other, and ends when none waits.
func (ctl *Groups) beginQueued(ctx context.Context) {
	for b := ctl.beginnings.take(); b != nil; b = ctl.beginnings.take() {
		ctl.beginWaiting(ctx, b)
	}
}

// parallel returns how many batches may run while so many wait. The caller holds all.mu.
func (all *beginnings) parallel(waiting int) int {
	if all.large && waiting <= 1 {
		return 1
	}
	return parallelBeginnings
}

// take returns the first batch that waits. If it returns nil, the goroutine that asks must end.
func (all *beginnings) take() (next *beginning) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if len(all.waiting) == 0 || all.running > all.parallel(len(all.waiting)) {
		all.running--
		return nil
	}
	next, all.waiting = all.waiting[0], all.waiting[1:]
	all.large = len(next.errs) >= largeBatch
	return next
}

// alike reports whether two requests that create groups on first use differ at most in the name.
func (r *AddRequest) alike(o *AddRequest) bool {
	if r == nil || o == nil {
		return r == o
	}
	return r.Type == o.Type && r.Replicas == o.Replicas && r.Labels == o.Labels && bytes.Equal(r.Config, o.Config) && r.MaxOfType == o.MaxOfType && r.MaxLingering == o.MaxLingering
}

func (ctl *Groups) beginWaiting(ctx context.Context, b *beginning) {
	names := slices.Sorted(maps.Keys(b.errs)) // sorted for the simulator
	created, refused, err := ctl.beginNow(ctx, BeginRequest{Names: names, Create: b.create, Zone: ctl.creatorZone()})
	if b.created = created; err != nil && ctx.Err() != nil {
		err = rpc.ErrClosed
	}
	for _, name := range names {
		b.errs[name] = cmp.Or(err, refused[name])
	}
	close(b.done)
}

// beginNow begins groups. refused has the errors of those that cannot begin. They keep no others from it.
func (ctl *Groups) beginNow(ctx context.Context, r BeginRequest) (created []string, refused map[string]error, err error) {
	limited, cancel := ctl.Exec.WithTimeout(ctx, rpc.ServeTimeout)
	defer cancel()
	b, err := ctl.Router.AtCatalog(limited, rpc.EncodeRequest(rpc.OpForward, Request{Begin: &r}), true, rpc.ServeTimeout)
	// The callers may have more time. A timeout within the request can end a moment before that of limited.
	if err != nil && ctx.Err() == nil && (limited.Err() != nil || errors.Is(err, context.DeadlineExceeded)) {
		return nil, nil, fmt.Errorf("begin %d groups, such as %q: %w (%v)", len(r.Names), r.Names[0], rpc.ErrNoAnswer, err)
	}
	reply, err := rpc.Decoded[BeginReply](b, err)
	refused = make(map[string]error, len(reply.Refused))
	for name, answer := range reply.Refused {
		_, refused[name] = rpc.ReadAnswer(0, name, answer)
	}
	return reply.Created, refused, err
}

// beginGroups chooses the members of groups that nobody has used yet, from the nodes that are alive now. One command of the catalog
// gives them to the groups. It skips groups that have members by then, so they never get others.
func (ctl *Groups) beginGroups(ctx context.Context, r *BeginRequest) (reply BeginReply, err error) {
	for tries := 1; ; tries++ {
		c, err := ctl.Router.CompleteCatalog(ctx)
		if err != nil {
			return reply, err
		}
		begin, refused := ctl.placeUnused(ctx, c.Machine(), r)
		reply.Refused = refused
		if len(begin.Groups) == 0 {
			return reply, nil
		}
		result, err := ctl.Router.ProposeTo(ctx, c.ID(), begin)
		if err == nil {
			reply.Begun, err = begin.Result(result)
			ctl.announceCommit(ctx)
			if r.Create != nil {
				reply.Created = ctl.tellCreated(c.Machine(), reply.Begun)
			}
			ctl.awaitMembers(ctx, c.Machine(), reply.Begun)
		}
		var no *catalog.Refusal
		switch {
		case errors.Is(err, catalog.ErrNoNode) && tries < 3: // a node was forgotten meanwhile
		case errors.As(err, &no) && no.Sentinel == catalog.ErrRefused && tries < 3: // a restore or a rewind has begun meanwhile
		case errors.As(err, &no) && r.Create != nil:
			r.Names = slices.DeleteFunc(r.Names, func(name string) bool { return refused[name] != nil })
			reply.Created, reply.Refused = ctl.createEach(ctx, r)
			maps.Copy(reply.Refused, refused)
			return reply, nil
		default:
			return reply, err
		}
	}
}

// announceCommit makes the catalog's leader tell all nodes at once what is committed, and catches up. Otherwise some
// nodes would start the members of new groups only after the next heartbeat. A read on the leader's own node is not
// enough, since it asks only a majority.
func (ctl *Groups) announceCommit(ctx context.Context) {
	tellAll := func() { ctl.Calls.GrantToFollower(ctl.Catalog.Group(), func(engine.ReadGrant, error) {}) }
	tellAll() // on any other node, the catch-up does this
	ctl.Router.CatchUpBriefly(ctx)
	tellAll() // a follower hears of a commit only once it has acknowledged the entry
}

// awaitMembers waits briefly until this node has started its members of new groups. The other nodes take about as long, so most first
// commands then find their leader at once. And the next batch grows while the nodes are busy with this one.
func (ctl *Groups) awaitMembers(ctx context.Context, c *catalog.Machine, begun []ident.GroupID) {
	for _, id := range slices.Backward(begun) {
		if g, ok := c.GroupByID(id); !ok || !slices.Contains(g.TargetNodes(), ctl.ID) {
			continue
		}
		for waited := time.Duration(0); waited < startWait; waited += startPoll {
			if _, started := ctl.Directory.Info(id); started || !ctl.Exec.Sleep(ctx, startPoll) {
				break
			}
		}
		return // members start in the order of their groups
	}
}

// createEach creates groups by a command for each, when the catalog has refused to create all of them together.
func (ctl *Groups) createEach(ctx context.Context, r *BeginRequest) (created []string, refused map[string][]byte) {
	errs := make([]error, len(r.Names))
	_ = ctl.Exec.Each(len(errs), parallelCreations, func(i int) error {
		one := *r.Create
		one.Name = r.Names[i]
		_, errs[i] = ctl.addGroup(ctx, &one)
		return nil
	})
	refused = make(map[string][]byte)
	for i, err := range errs {
		if err == nil {
			created = append(created, r.Names[i])
		} else if !errors.Is(err, catalog.ErrGroupExists) {
			refused[r.Names[i]] = rpc.AnswerFor(err)
		}
	}
	return created, refused
}

// tellCreated adds an event for each group that its first command has created, and returns their names.
func (ctl *Groups) tellCreated(c *catalog.Machine, begun []ident.GroupID) (names []string) {
	for _, id := range begun {
		if g, ok := c.GroupByID(id); ok {
			ctl.Events.Add(view.Event{Kind: "group_added", Group: g.Name, Detail: fmt.Sprintf("type %s, %d replicas, by its first command", g.Type, len(g.Target))})
			names = append(names, g.Name)
		}
	}
	return names
}

func (ctl *Groups) placeUnused(ctx context.Context, c *catalog.Machine, r *BeginRequest) (begin *catalog.BeginGroups, refused map[string][]byte) {
	begin, refused = new(catalog.BeginGroups), make(map[string][]byte)
	if a := r.Create; a != nil {
		begin.Type, begin.Replicas, begin.Labels, begin.Config, begin.MaxOfType = a.Type, a.Replicas, a.Labels, a.Config, a.MaxOfType
	}
	var noRoom error
	isNew := func(name string) bool { _, exists := c.Find(name); return !exists }
	if r.Create != nil && roomToEnd(c, r.Create) != nil && slices.ContainsFunc(r.Names, isNew) {
		noRoom = ctl.makeRoom(ctx, c, r.Create)
	}
	var p *placer
	for _, name := range r.Names {
		replicas, labels, typeName := begin.Replicas, begin.Labels, begin.Type
		if g, ok := c.Find(name); ok {
			replicas, labels, typeName = g.Replicas, g.Labels, g.Type
			if !g.Unused() {
				continue
			}
		} else if r.Create == nil {
			continue
		} else if noRoom != nil {
			refused[name] = rpc.AnswerFor(noRoom)
			continue
		}
		if err := awaitRestore(c, name, typeName); err != nil {
			refused[name] = rpc.AnswerFor(err)
			continue
		}
		if err := awaitRewind(c, name, typeName); err != nil {
			refused[name] = rpc.AnswerFor(err)
			continue
		}
		if p == nil {
			ctl.awaitNodes(ctx, c, replicas)
			p = ctl.newPlacer(c).sparing(ctl.Health.RefusesLoads)
		}
		home := ctl.firstHome(name, typeName, labels, r.Zone)
		members, preferred, err := p.place(name, typeName, replicas, labels, home)
		if err != nil {
			refused[name] = rpc.AnswerFor(fmt.Errorf("begin group %q: %w", name, err))
			continue
		}
		begin.Groups = append(begin.Groups, catalog.Begin{Name: name, Members: members, Preferred: preferred, Home: home})
	}
	return begin, refused
}
