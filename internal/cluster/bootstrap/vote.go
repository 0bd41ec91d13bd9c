package bootstrap

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// Fresh nodes choose by Paxos which of them creates the fleet, and under which id. The acceptors are the nodes at the
// addresses of Config.Join, which is the same list on all of them, and a choice takes a majority of the list. Two
// majorities share an acceptor, so two fleets are never created, even if nodes crash, are cut off, or answer late.
// Nodes that have joined the fleet do not vote any more. Only a node that loses its data could vote twice; listenFirst
// is there to prevent that.

// acceptorKey is the key of this node's vote, which is stored before it is sent.
const acceptorKey = "creator-vote"

// creation is what is chosen: who creates which fleet.
type creation struct {
	Fleet   ident.FleetID
	Creator ident.NodeID
}

// ballot numbers one attempt to choose a creation. A node uses each ballot once.
type ballot struct {
	Round uint64
	Node  ident.NodeID
}

func (b ballot) compare(c ballot) int {
	return cmp.Or(cmp.Compare(b.Round, c.Round), cmp.Compare(b.Node, c.Node))
}

type step uint8

const (
	stepPrepare step = iota + 1 // promise to take part in no earlier ballot
	stepAccept                  // accept the value
	stepChosen                  // the value is chosen: tell its creator
)

type VoteRequest struct {
	Step   step
	List   uint64 // the proposer's electorate
	Ballot ballot
	Value  creation // not in stepPrepare
}

type voteReply struct {
	Granted bool
	Vote    acceptor // as it is now
}

// acceptor is the vote of a node, as it is stored.
type acceptor struct {
	Promised ballot // earlier ballots are refused
	Accepted ballot // zero: it has accepted nothing
	Value    creation
}

// maxRoundsAhead limits how far a ballot's round may be above the highest one known here. Without a limit, one wrong
// message could use up all rounds, and no node could make a proposal after that.
const maxRoundsAhead = 1 << 32

// cast updates the vote as a request asks, and returns true, if the promised ballot allows it.
func (v *acceptor) cast(r VoteRequest) (granted bool) {
	if r.Ballot.compare(v.Promised) < 0 || r.Ballot.Round-v.Promised.Round > maxRoundsAhead {
		return false
	}
	switch r.Step {
	case stepPrepare:
		v.Promised = r.Ballot
	case stepAccept:
		v.Promised, v.Accepted, v.Value = r.Ballot, r.Ballot, r.Value
	default:
		return false
	}
	return true
}

// Voter votes for this node, and makes its proposals.
type Voter struct {
	Store  store.Store
	mu     sync.Mutex
	seen   uint64                   // the highest known round
	chosen atomic.Pointer[creation] // set when this node was chosen to create the fleet
}

func (b *Voter) read() (v acceptor, err error) {
	raw, err := b.Store.Get(acceptorKey)
	if errors.Is(err, store.ErrNotFound) {
		return v, nil
	}
	if err == nil {
		err = msgpack.Unmarshal(raw, &v)
	}
	if err != nil {
		return v, fmt.Errorf("read this node's vote on who creates the fleet: %w", err)
	}
	return v, nil
}

func (b *Voter) write(v acceptor) error {
	raw, err := msgpack.Marshal(&v)
	if err == nil {
		err = b.Store.Put(acceptorKey, raw)
	}
	if err != nil {
		return fmt.Errorf("record this node's vote on who creates the fleet: %w", err)
	}
	return nil
}

// vote answers a request for a vote.
func (b *Voter) vote(r VoteRequest) (voteReply, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	v, err := b.read()
	if err != nil {
		return voteReply{}, err
	}
	granted := v.cast(r)
	if granted {
		if err := b.write(v); err != nil {
			return voteReply{}, err
		}
	}
	return voteReply{Granted: granted, Vote: v}, nil
}

// propose starts an attempt of this node. Each of its steps needs the given number of votes.
func (b *Voter) propose(own creation, needed int) (*proposal, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	v, err := b.read()
	if err != nil {
		return nil, err
	}
	b.seen = max(b.seen, v.Promised.Round) + 1
	p := &proposal{ballot: ballot{b.seen, own.Creator}, needed: needed, value: own}
	// The ballot is stored before it is sent, so that no ballot is used twice.
	v.Promised = p.ballot
	if err := b.write(v); err != nil {
		return nil, err
	}
	return p, nil
}

// hear records a round that another node knows. The next attempt uses a higher one.
func (b *Voter) hear(round uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if round > b.seen && round-b.seen <= maxRoundsAhead {
		b.seen = round
	}
}

// proposal is one attempt to have a creation chosen. The caller sends its requests and passes it the replies, so it has
// no clock and no network.
type proposal struct {
	ballot   ballot
	needed   int // votes for each step
	value    creation
	accepted ballot // the ballot in which value was accepted; zero if value is the proposer's own
	step     step
	votes    map[ident.NodeID]bool // of this step
	highest  uint64                // the highest round that a voter knows
	problem  error
}

// next returns the next request for the voters, or false if the attempt is over.
func (p *proposal) next() (VoteRequest, bool) {
	if p.step != 0 && !p.enough() || p.step == stepAccept {
		return VoteRequest{}, false
	}
	p.step++
	p.votes = make(map[ident.NodeID]bool)
	r := VoteRequest{Step: p.step, Ballot: p.ballot}
	if p.step == stepAccept {
		r.Value = p.value
	}
	return r, true
}

// count records a voter's reply to the last request.
func (p *proposal) count(from ident.NodeID, r voteReply) {
	p.highest = max(p.highest, r.Vote.Promised.Round)
	if !r.Granted {
		p.problem = fmt.Errorf("node %s gave its vote to node %s", from, r.Vote.Promised.Node)
		return
	}
	p.votes[from] = true
	if p.step == stepPrepare && r.Vote.Accepted.compare(p.accepted) > 0 {
		p.accepted, p.value = r.Vote.Accepted, r.Vote.Value
	}
}

func (p *proposal) enough() bool { return len(p.votes) >= p.needed }

// outcome returns what was chosen, if it was.
func (p *proposal) outcome() (creation, error) {
	if p.step == stepAccept && p.enough() {
		return p.value, nil
	}
	err := fmt.Errorf("%d fresh nodes agree on who creates the fleet, it takes %d", len(p.votes), p.needed)
	if p.problem != nil {
		err = fmt.Errorf("%w; last: %w", err, p.problem)
	}
	return creation{}, err
}
