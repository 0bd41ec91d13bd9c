package wire

import (
	"cmp"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// PeerStatus describes the outgoing connections to one node.
type PeerStatus struct {
	Node      ident.NodeID
	Consensus LinkStatus
	Calls     LinkStatus
}

// LinkStatus describes one outgoing connection.
type LinkStatus struct {
	Used      bool      // false if nothing was ever sent
	Connected bool      // handshake done, not lost
	Heard     time.Time // when something arrived, within a quarter of a second
	Queued    int       // bytes that wait or are being written
	Pending   int       // calls without an answer
	Tries     int       // dials that failed since the last handshake
	Err       error     // why it is not connected, nil if it was not tried yet or is not in use
}

// Peers returns the status of all nodes to which something was sent, ordered by NodeID.
func (t *Transport) Peers() []PeerStatus {
	peers := *t.peers.Load()
	out := make([]PeerStatus, 0, len(peers))
	for _, p := range peers {
		out = append(out, PeerStatus{
			Node:      p.node,
			Consensus: p.links[Consensus-1].Load().status(),
			Calls:     p.links[Calls-1].Load().status(),
		})
	}
	slices.SortFunc(out, func(a, b PeerStatus) int { return cmp.Compare(a.Node, b.Node) })
	return out
}

func (l *link) status() LinkStatus {
	if l == nil {
		return LinkStatus{}
	}
	l.out.mu.Lock()
	defer l.out.mu.Unlock()
	return LinkStatus{
		Used:      true,
		Connected: l.boot != 0,
		Heard:     l.out.activity.heardAt,
		Queued:    l.out.waiting + l.out.inflight,
		Pending:   l.calls.active,
		Tries:     l.tries,
		Err:       l.last,
	}
}
