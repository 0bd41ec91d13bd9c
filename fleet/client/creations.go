package client

import (
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// creatorTurn is how long one node gets the requests that may create a group.
const creatorTurn = time.Second

// A creator is the node to which a client sends the requests that may create a group. A node creates groups in
// batches, and each batch costs every node of the fleet some syncs. So these requests go to one node at a time.
type creator struct {
	mu    sync.Mutex
	node  ident.NodeID
	until time.Time
}

// current returns the node whose turn it is, or 0 if any node may begin one.
func (c *creator) current() ident.NodeID {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Now().After(c.until) {
		c.node = 0
	}
	return c.node
}

// use notes which node got a request. If that is another one, as after a failure, its turn begins.
func (c *creator) use(node ident.NodeID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if node != c.node {
		c.node, c.until = node, time.Now().Add(creatorTurn)
	}
}
