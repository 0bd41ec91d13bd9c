package control

import (
	"maps"
	"slices"
	"sync"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// A node that answers neither at the start nor at the end of a backup is usually down, but it may have run in between. Such a hidden process can
// only harm the backup if an entry that it has proposed, or a request of its groups, gets into it. An entry must come in a message of Raft or in a
// state, directly or through other nodes. So each node that knows of the backup is a witness: it records from which processes it gets any. It
// also records each process that sends it a request, or that it connects to. A node that is down completes no handshake.

// A process is one start of a node.
type process struct {
	Node ident.NodeID
	Boot uint64
}

type witness struct {
	mu     sync.Mutex
	number uint64 // of the cut
	heard  map[process]bool

	long      uint64 // the number of the long cut, which goes on after newer ones have begun
	heardLong map[process]bool
}

// continueFor keeps recording for a long cut, or for none if number is 0.
func (w *witness) continueFor(number uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.long, w.heardLong = number, make(map[process]bool)
	if w.number == number {
		maps.Copy(w.heardLong, w.heard)
	}
}

// Heard must be called before this node uses the Raft messages, a request or a state of another one, and when it connects to one. It costs nothing
// unless a backup runs.
func (ctl *Cuts) Heard(from ident.NodeID, boot uint64) {
	number := ctl.Clock.Cut()
	if number%2 == 0 {
		return
	}
	w := &ctl.witness
	w.mu.Lock()
	defer w.mu.Unlock()
	if number > w.number {
		w.number, w.heard = number, make(map[process]bool)
	}
	w.heard[process{from, boot}] = true
	if w.long != 0 {
		w.heardLong[process{from, boot}] = true
	}
}

// since returns the processes that were heard during a cut, in any order.
func (w *witness) since(number uint64) []process {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.long == number {
		return slices.Collect(maps.Keys(w.heardLong))
	}
	if w.number != number {
		return nil
	}
	return slices.Collect(maps.Keys(w.heard))
}

// hiddenNodes returns those of the nodes with members on which a hidden process may have run and reached the backup. first and last are the
// reports from its start and its end.
func hiddenNodes(hosts []ident.NodeID, first, last cutReports) (hidden []ident.NodeID) {
	heard := make(map[ident.NodeID]bool) // from a process that has made no report
	for _, r := range last {
		for _, p := range r.Heard {
			heard[p.Node] = heard[p.Node] || p.Boot != first[p.Node].Boot && p.Boot != last[p.Node].Boot
		}
	}
	var gaps, blind []ident.NodeID // the blind have run, and cannot say all that they have heard
	for _, node := range hosts {
		a, began := first[node]
		b, ended := last[node]
		steady := began && ended && a.Boot == b.Boot
		restartedOnce := a.Start != 0 && b.Start == a.Start+1
		if !steady && !restartedOnce {
			gaps = append(gaps, node)
		}
		if witnessed := steady && b.Witness; !witnessed && (began || ended) {
			blind = append(blind, node)
		}
	}
	for _, node := range gaps {
		// Two processes of one node do not run at the same time, so one cannot have heard the other.
		if heard[node] || slices.ContainsFunc(blind, func(other ident.NodeID) bool { return other != node }) {
			hidden = append(hidden, node)
		}
	}
	return hidden
}
