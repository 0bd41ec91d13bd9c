//go:build unix

package localfleet

import (
	"fmt"
	"syscall"
)

// terminate asks the process to stop in order.
func (p *process) terminate() error { return p.signal(syscall.SIGTERM) }

// Pause stops the process with SIGSTOP. Its connections stay open.
func (n *Node) Pause() error { return n.freeze(syscall.SIGSTOP, true) }

// Continue ends a Pause.
func (n *Node) Continue() error { return n.freeze(syscall.SIGCONT, false) }

func (n *Node) freeze(s syscall.Signal, paused bool) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.process == nil {
		return fmt.Errorf("localfleet: node %s was never started", n.Name)
	}
	if err := n.process.signal(s); err != nil {
		return fmt.Errorf("localfleet: send %s to node %s: %w", s, n.Name, err)
	}
	n.paused = paused
	return nil
}
