package bootstrap

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/gossip"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// creatingKey is the key of the id of a fleet that this node has begun to create. The id is stored first, so that after
// a crash the node continues to create the same fleet.
const creatingKey = "creating"

const (
	// listenFirst is how long a fresh node listens before it takes part in creating a fleet. A fleet that misses a node
	// tries its address about once a second. So a node that lost its data hears from its fleet in this time.
	listenFirst      = 5 * time.Second
	listenFirstLocal = 2 * time.Second // with Config.Local
	// listenForDNS is added if the join list has host names. They may just have been moved from the nodes of a fleet,
	// which notices that only when its cached answers expire. Go itself caches the hosts file this long.
	listenForDNS = 5 * time.Second
	// voteTimeout limits one round of votes.
	voteTimeout = 2 * time.Second
	// createInstead is how long a node waits for the first node of the list to create the fleet, before it tries
	// itself. The first node may be frozen, or may never be activated.
	createInstead = 10 * time.Second
	// waitInSilence is how long a node looks for a fleet before it logs what it waits for; then it does so every minute.
	waitInSilence = 10 * time.Second
)

// findFleet finds the fleet that this fresh node belongs to, or creates one.
func (b *Bootstrap) findFleet(ctx context.Context) error {
	begun, err := b.Store.Get(creatingKey)
	if err != nil && !errors.Is(err, store.ErrNotFound) {
		return err
	}
	if len(begun) == 8 {
		if b.Peers.Gossip.Self().JoinOnly {
			return fmt.Errorf("fleet: node %s had begun to create a fleet: "+
				"start it without JoinOnly (--join-only) to finish, or with an empty data directory", b.Name)
		}
		return b.create(ident.FleetID(binary.LittleEndian.Uint64(begun)))
	}
	speak := b.Exec.Now().Add(waitInSilence)
	deadline, limited := ctx.Deadline()
	b.skipsDNSWait.Store(limited && deadline.Sub(b.Peers.Started) < 2*listenFirst+listenForDNS)
	for {
		changed := b.Peers.Changed()
		wait, why := b.listensFor(), ErrListening
		fleet, obstacle := b.decide()
		if fleet != 0 {
			return b.adopt(fleet)
		}
		if chosen := b.Voter.chosen.Load(); chosen != nil && obstacle == nil {
			return b.create(chosen.Fleet)
		}
		remedy := "start more of the nodes that the join list names, and check their addresses"
		if obstacle != nil {
			why, remedy = obstacle, obstacle.Remedy
			if wait <= 0 {
				wait = time.Second
			}
		}
		if wait <= 0 {
			if len(b.Join) == 0 {
				return b.create(ident.FleetID(b.NewID()))
			}
			if wait, why = b.createTogether(ctx); why == nil {
				continue // this node was chosen
			}
		}
		now := b.Exec.Now()
		if !now.Before(speak) {
			b.Log.Warn("no fleet was found yet: "+remedy, "join", b.Join, "reason", why)
			speak = now.Add(time.Minute)
		}
		if err := b.Exec.Await(ctx, min(wait, speak.Sub(now)), changed); err != nil {
			return b.noFleet(err, why)
		}
	}
}

var ErrListening = errors.New("it listens for a few seconds whether a fleet misses a node at its address")

// listensFor returns how much longer this fresh node listens; it is negative afterwards. If the system chose the port,
// no fleet can miss a node at this address, and the node does not listen.
func (b *Bootstrap) listensFor() time.Duration {
	if _, port, err := net.SplitHostPort(b.GossipAddr); err == nil && port == "0" {
		return 0
	}
	listen := listenFirst
	if b.Local {
		listen = listenFirstLocal
	}
	if slices.ContainsFunc(b.Join, canMove) && !b.skipsDNSWait.Load() {
		listen += listenForDNS
	}
	return b.reachableSince().Add(listen).Sub(b.Exec.Now())
}

// reachableSince returns when gossip began at its present address. No fleet could find this node before that.
func (b *Bootstrap) reachableSince() time.Time {
	if !b.FindsAddress {
		return b.Peers.Started
	}
	if self, gossips := b.Peers.Gossip.Member(b.ID); gossips {
		return self.Since
	}
	return b.Exec.Now()
}

// canMove reports whether a join address has a name that can be pointed at another machine.
func canMove(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	return host != "localhost" && net.ParseIP(host) == nil
}

// createTogether has the fresh nodes of the list choose the one that creates the fleet, if enough of them are there. It
// returns nil if this node was chosen. Otherwise the error says what is missing, and the duration when to try again at
// the latest.
func (b *Bootstrap) createTogether(ctx context.Context) (time.Duration, error) {
	l := b.Listed()
	switch {
	case !l.Has(b.ID) || len(l.Fresh) < l.Majority():
		return time.Hour, l.Missing(b.ID)
	case l.Fresh[0].Node != b.ID && -b.listensFor() < createInstead:
		return b.listensFor() + createInstead, fmt.Errorf("node %s creates the fleet and has not done so yet", l.Fresh[0].Name)
	}
	return 100*time.Millisecond + time.Duration(b.Rand(int(400*time.Millisecond))), b.choose(ctx, l)
}

// ListedNodes are the nodes at the addresses of Config.Join.
type ListedNodes struct {
	Size    int           // of the list
	Fresh   []gossip.Meta // in no fleet and given the same list, in its order; this node may be one
	unlike  []string      // names of nodes that were given another list
	abstain []string      // names of nodes that expect another fleet, or may only join
	other   []string      // addresses of nodes that run another version
	addr    string        // where this node gossips

	failedVote error // why this node's last vote has chosen nobody, or nil
	hasNames   bool  // the list has host names, which may be those of other machines
}

// Majority is how many of them it takes to create a fleet.
func (l *ListedNodes) Majority() int { return l.Size/2 + 1 }

// Has reports whether a node is one of the fresh nodes.
func (l *ListedNodes) Has(id ident.NodeID) bool {
	return slices.ContainsFunc(l.Fresh, func(m gossip.Meta) bool { return m.Node == id })
}

// Missing returns the reason why a fresh node cannot create a fleet with them.
func (l *ListedNodes) Missing(own ident.NodeID) error {
	switch {
	case len(l.other) > 0 && len(l.Fresh) < l.Majority():
		return fmt.Errorf("another version runs at %s", strings.Join(l.other, ", "))
	case len(l.unlike) > 0:
		return fmt.Errorf("another list of join addresses was given to %s", strings.Join(l.unlike, ", "))
	case len(l.abstain) > 0 && len(l.Fresh) < l.Majority():
		return fmt.Errorf("another fleet name, or --join-only, was given to %s", strings.Join(l.abstain, ", "))
	case !l.Has(own):
		return fmt.Errorf("its own gossip address, %s, is not in its list of join addresses, so it waits for a fleet and creates none", l.addr)
	case len(l.Fresh) >= l.Majority() && l.failedVote != nil:
		return fmt.Errorf("%d of %d listed nodes are there and fresh, which is enough, but their vote has failed: %w",
			len(l.Fresh), l.Size, l.failedVote)
	case len(l.Fresh) >= l.Majority():
		return fmt.Errorf("%d of %d listed nodes are there and fresh, which is enough: one of them creates the fleet within seconds", len(l.Fresh), l.Size)
	}
	return fmt.Errorf("%d of %d listed nodes are there and fresh, it takes %d to create a fleet", len(l.Fresh), l.Size, l.Majority())
}

// Remedy says what to do about that reason.
func (l *ListedNodes) Remedy(own ident.NodeID) string {
	switch {
	case len(l.other) > 0 && len(l.Fresh) < l.Majority():
		return "run the same version on all nodes; stop a fleet of release 1 and convert it with fleetd migrate"
	case len(l.unlike) > 0:
		return "give all nodes the same --join"
	case len(l.abstain) > 0 && len(l.Fresh) < l.Majority():
		return "to create a fleet, start the listed nodes with the same --fleet and without --join-only"
	case !l.Has(own):
		return "start the listed nodes; if this one should create the fleet with them, add " + l.addr +
			" to --join on all of them, or set --advertise-gossip if they reach it at another address"
	case len(l.Fresh) >= l.Majority() && l.failedVote != nil:
		return "if this lasts, check that the nodes reach each other's --listen or --advertise-listen addresses, " +
			"that their certificates name those addresses, and that the MTU is right"
	case len(l.Fresh) >= l.Majority():
		return "ask again in a few seconds"
	case l.hasNames && isLoopback(l.addr):
		return "start the other listed nodes with the same --join and gossip keys; if they are on other machines, " +
			"set --gossip and --listen to addresses that they can reach, because this node is at " + l.addr
	}
	return "start the other listed nodes with the same --join, and check that they listen at the addresses " +
		"that the list resolves to, and that all have the same gossip keys"
}

func isLoopback(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	return net.ParseIP(host).IsLoopback()
}

// Listed returns the nodes that gossip found at the join addresses.
func (b *Bootstrap) Listed() *ListedNodes {
	seeds := b.Peers.Gossip.Seeds()
	l := &ListedNodes{Size: len(seeds), addr: b.Peers.Gossip.Addr(), hasNames: slices.ContainsFunc(b.Join, canMove)}
	if failed := b.failedVote.Load(); failed != nil {
		l.failedVote = *failed
	}
	own := b.Peers.Gossip.Self()
	for _, s := range seeds {
		if slices.ContainsFunc(l.Fresh, func(m gossip.Meta) bool { return m.Node == s.Node }) {
			continue // listed twice, by name and by address
		}
		m, _ := b.Peers.Gossip.Member(s.Node)
		switch {
		case s.Node == b.ID:
			l.Fresh = append(l.Fresh, own)
		case errors.Is(s.Err, gossip.ErrVersion):
			l.other = append(l.other, s.Addr)
		case !m.Alive || m.Fleet != 0:
		case m.JoinOnly || m.FleetName != own.FleetName:
			l.abstain = append(l.abstain, m.Name)
		case m.List == own.List:
			l.Fresh = append(l.Fresh, m.Meta)
		default:
			l.unlike = append(l.unlike, m.Name)
		}
	}
	return l
}

// ListID returns a hash of a list of join addresses, the same for any order; 0 for an empty list.
func ListID(join []string) uint64 {
	if len(join) == 0 {
		return 0
	}
	h := fnv.New64a()
	for _, addr := range slices.Compact(slices.Sorted(slices.Values(join))) {
		h.Write([]byte(addr + "\n"))
	}
	return max(h.Sum64(), 1)
}

func (b *Bootstrap) noFleet(err, why error) error {
	if why != nil {
		err = fmt.Errorf("%w; %w", err, why)
	}
	return fmt.Errorf("fleet: node %s looked for a fleet at %s: %w: %w", b.Name, strings.Join(b.Join, ", "), ErrNoFleet, err)
}

// choose has the fresh nodes choose which of them creates the fleet, and tells that node. It returns nil only if this
// node was chosen. After an error it may be called again.
func (b *Bootstrap) choose(ctx context.Context, l *ListedNodes) error {
	p, err := b.Voter.propose(creation{ident.FleetID(b.NewID()), b.ID}, l.Majority())
	if err != nil {
		return err
	}
	list := electorate(b.Peers.Gossip.Self())
	for request, more := p.next(); more; request, more = p.next() {
		request.List = list
		b.collectVotes(ctx, l.Fresh, request, p)
	}
	b.Voter.hear(p.highest)
	value, err := p.outcome()
	b.failedVote.Store(new(err))
	if err != nil {
		return err
	}
	request := VoteRequest{Step: stepChosen, List: list, Value: value}
	if value.Creator == b.ID {
		_, err = b.ServeVote(request)
		return err
	}
	for _, m := range l.Fresh {
		if m.Node == value.Creator {
			asking, cancel := b.Exec.WithTimeout(ctx, voteTimeout)
			_, err := b.askForVote(asking, m, request)
			cancel()
			if err != nil {
				return fmt.Errorf("node %s was chosen to create the fleet: %w", m.Name, err)
			}
			return fmt.Errorf("node %s was chosen to create the fleet and has not yet", m.Name)
		}
	}
	return fmt.Errorf("node %s was chosen to create the fleet and is not there: start it again; if it is lost, start all fresh nodes anew with empty data folders", value.Creator)
}

// collectVotes asks all fresh nodes at once, including this one, and counts their votes until there are enough.
func (b *Bootstrap) collectVotes(ctx context.Context, fresh []gossip.Meta, request VoteRequest, p *proposal) {
	ctx, enough := b.Exec.WithTimeout(ctx, voteTimeout)
	defer enough()
	var mu sync.Mutex
	_ = b.Exec.Each(len(fresh), len(fresh), func(i int) error {
		reply, err := b.askForVote(ctx, fresh[i], request)
		mu.Lock()
		defer mu.Unlock()
		switch {
		case err != nil && !p.enough():
			p.problem = err
		case err == nil:
			if p.count(fresh[i].Node, reply); p.enough() {
				enough()
			}
		}
		return nil
	})
}

func (b *Bootstrap) askForVote(ctx context.Context, m gossip.Meta, request VoteRequest) (voteReply, error) {
	if m.Node == b.ID {
		return b.ServeVote(request)
	}
	// Nodes without a fleet keep no connections to each other, so each request opens one.
	answer, from, err := b.Wire.CallAddr(ctx, m.Wire, rpc.EncodeRequest(rpc.OpCreateVote, request))
	if err != nil {
		return voteReply{}, err
	}
	if from != m.Node {
		return voteReply{}, fmt.Errorf("node %s answers at %s, node %s was asked", from, m.Wire, m.Node)
	}
	return rpc.Decoded[voteReply](rpc.ReadAnswer(m.Node, "", answer))
}

// ServeVote answers a request for a vote, from another node or from this one.
func (b *Bootstrap) ServeVote(r VoteRequest) (voteReply, error) {
	if fleet := b.Store.Identity().Fleet; fleet != 0 {
		return voteReply{}, fmt.Errorf("node %s is of fleet %s already: %w", b.Name, fleet, catalog.ErrRefused)
	}
	if r.List != electorate(b.Peers.Gossip.Self()) {
		return voteReply{}, fmt.Errorf("node %s was given another list of join addresses or another fleet name: "+
			"give all the same: %w", b.Name, catalog.ErrRefused)
	}
	if r.Step == stepChosen {
		if r.Value.Creator == b.ID {
			b.Voter.chosen.Store(&r.Value)
			b.Peers.Changes.Raise() // wakes Activate
		}
		return voteReply{}, nil
	}
	if b.listensFor() > 0 {
		return voteReply{}, fmt.Errorf("node %s gives no vote yet: %w: %w", b.Name, ErrListening, catalog.ErrRefused)
	}
	if obstacle := b.Obstacle(); obstacle != nil {
		return voteReply{}, fmt.Errorf("node %s gives no vote: %w: %w", b.Name, obstacle, catalog.ErrRefused)
	}
	return b.Voter.vote(r)
}

// create creates a fleet: it starts the catalog with this node as its only voter.
func (b *Bootstrap) create(fleet ident.FleetID) error {
	if err := b.Store.Put(creatingKey, binary.LittleEndian.AppendUint64(nil, uint64(fleet))); err != nil {
		return err
	}
	const first ident.MemberID = 1
	err := b.Lifecycle.Start(engine.Spec{
		Group: ident.Catalog, Member: first, Name: catalog.GroupName, Type: catalog.TypeName,
		Config: rsm.EncodeConfig(catalog.GroupConfig), InitialVoters: []engine.Peer{{Member: first, Node: b.ID}},
	})
	if err != nil {
		return fmt.Errorf("fleet: create a fleet: %w", err)
	}
	if err := b.adopt(fleet); err != nil {
		return err
	}
	b.Log.Info("created a fleet", "fleet", fleet)
	b.Events.Add(view.Event{Kind: "fleet_created", Node: b.Name, Detail: "created fleet " + fleet.String()})
	return nil
}
