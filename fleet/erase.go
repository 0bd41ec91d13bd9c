package fleet

import (
	"context"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
)

const (
	// erasePoll is how often Erase asks for the progress, and eraseFailures how often in a row that may fail.
	erasePoll     = 500 * time.Millisecond
	eraseFailures = 20
)

// Erase returns when nothing that was deleted or overwritten before the call is left in any file of any node's data folder. The fleet serves
// meanwhile. It may take minutes, so Config.CallTimeout limits only each request. Calls that overlap share their work.
//
// It does not reach backups, archives, the blocks of the device, or what is still live, such as the answers of keys and sessions, undelivered
// messages, change streams and history; see [Node.DropHistory]. docs/operations/erase.md has the list.
//
// The error is ErrEraseIncomplete if a node is down or cannot go on. Then, and if ctx ends, the erase continues by itself: see
// [Node.EraseProgress].
func (n *Node) Erase(ctx context.Context) error {
	number, err := adminNode{n}.RequestErase(ctx)
	if err != nil {
		return err
	}
	for wait, failures := (httpapi.EraseWait{Number: number}), 0; failures < eraseFailures; failures++ {
		if err = n.exec.Await(ctx, erasePoll); err != nil {
			break
		}
		var p view.Erase
		if p, err = n.EraseProgress(ctx); err != nil {
			continue
		}
		failures = 0
		if over, why := wait.Check(p); why != "" {
			return fmt.Errorf("%w: %s", ErrEraseIncomplete, why)
		} else if over {
			return nil
		}
	}
	return fmt.Errorf("fleet: wait for erase %d, which goes on: %w", number, err)
}

// DropHistory deletes the history of all objects whose names begin with a prefix, or of all objects for "". Their past can then no longer be read or
// restored, and they keep history again from now on. Call [Node.Erase] afterwards to remove the bytes from the disks.
//
// It needs an active node, and loads each object. If one fails or ctx ends, the others may have dropped theirs: call it again.
func (n *Node) DropHistory(ctx context.Context, prefix string) error {
	if _, err := n.undoer.Drop(ctx, prefix); err != nil {
		return fmt.Errorf("fleet: drop history: %w", err)
	}
	return nil
}

// EraseProgress returns up to when the fleet has erased, and how far each node is with an erase that is not complete.
func (n *Node) EraseProgress(ctx context.Context) (view.Erase, error) {
	return api.Ask(ctx, n.questions, api.EraseProgress, api.About{})
}

func (n adminNode) RequestErase(ctx context.Context) (uint64, error) {
	ctx, cancel := n.router.WithTimeout(ctx)
	defer cancel()
	number, err := n.eraser.Request(ctx)
	if err != nil {
		return 0, fmt.Errorf("fleet: erase: %w", err)
	}
	return number, nil
}
