// Package ports hands out addresses for nodes that tests and the demo start, stop and start again.
//
// A port that the system chose may belong to another socket a moment later. These are taken from below the range that
// the system uses for outgoing connections and for port 0, and no two processes on a machine hand out the same one.
package ports

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
)

const (
	firstPort = 15000
	lastPort  = 32000
	blockSize = 50
)

var errNoPort = errors.New("no free port was found on 127.0.0.1")

// block is the range of ports that this process hands out now. A range belongs to the process that listens at its first
// port; owned keeps those listeners open until the process ends.
var block struct {
	sync.Mutex
	next, end int
	owned     []net.Listener
}

// Free returns a free address of the loopback interface, for TCP and UDP. It never returns the same address twice.
func Free() (string, error) {
	block.Lock()
	defer block.Unlock()
	var last error
	for range 1000 {
		if block.next == block.end {
			first := firstPort + blockSize*rand.IntN((lastPort-firstPort)/blockSize)
			owner, err := net.Listen("tcp", address(first))
			if err != nil {
				last = err
				continue
			}
			block.next, block.end = first+1, first+blockSize
			block.owned = append(block.owned, owner)
		}
		addr := address(block.next)
		block.next++
		if last = tryListen(addr); last == nil {
			return addr, nil
		}
	}
	return "", fmt.Errorf("%w between %d and %d: %w", errNoPort, firstPort, lastPort, last)
}

// ForTest returns a free address, or ends the test t.
func ForTest(t interface {
	Helper()
	Fatal(args ...any)
}) string {
	t.Helper()
	addr, err := Free()
	if err != nil {
		t.Fatal(err)
	}
	return addr
}

func address(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }

func tryListen(addr string) error {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	defer l.Close()
	p, err := net.ListenPacket("udp", addr)
	if err != nil {
		return err
	}
	return p.Close()
}
