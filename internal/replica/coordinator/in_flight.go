package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// A DirectPoster is a Poster whose transactions can be direct.
type DirectPoster interface {
	// InFlight returns nil until all nodes know direct transactions.
	InFlight() *InFlight
}

// hotCalls is how many transactions must meet in a group before it counts as busy.
const hotCalls = 8

// If a node's transactions have at most fewGroups groups, and those of one pair run at the same time, the last name coordinates each pair. Series
// are long then, and reservations would only keep them waiting. That lasts for meetingLasts transactions.
const fewGroups, meetingLasts = 4, 64

// recentTransactions is how many transactions still count for their groups after they have ended. So a node that sends one at a time also
// notices the group that all of them share.
const recentTransactions = 8

// InFlight counts the transactions that a node's callers wait for, by group. The zero value is ready for use.
type InFlight struct {
	mu     sync.Mutex
	counts map[string]int
	recent [recentTransactions][]string
	next   int // in recent

	pairs [][]string // that are in flight, and began among few groups
	met   int        // for how many more transactions a meeting counts
}

// begin counts a transaction, and returns its coordinator, which is the only group that it does not lock. That is the last name, which needs no
// reservation, unless another group is clearly busier.
func (f *InFlight) begin(names []string) (coordinator string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.counts == nil {
		f.counts = make(map[string]int)
	}
	most := 0
	for _, name := range slices.Backward(names) {
		count := f.counts[name] + 1
		if f.counts[name] = count; most == 0 {
			coordinator, most = name, max(3*count/2, hotCalls-1)
		} else if count > most {
			coordinator, most = name, count
		}
	}
	if len(names) == 2 && len(f.counts) <= fewGroups && f.pairsMeet(names) {
		return names[1]
	}
	return coordinator
}

// pairsMeet notes a transaction of two groups, and reports whether such transactions have recently met others of their pair.
func (f *InFlight) pairsMeet(names []string) bool {
	f.met = max(f.met-1, 0)
	if f.indexOfPair(names) >= 0 {
		f.met = meetingLasts
	} else {
		f.pairs = append(f.pairs, names)
	}
	return f.met > 0
}

func (f *InFlight) indexOfPair(names []string) int {
	return slices.IndexFunc(f.pairs, func(pair []string) bool { return slices.Equal(pair, names) })
}

// end must follow each begin.
func (f *InFlight) end(names []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if i := f.indexOfPair(names); i >= 0 {
		f.pairs = slices.Delete(f.pairs, i, i+1)
	}
	for _, name := range f.recent[f.next] {
		if f.counts[name]--; f.counts[name] == 0 {
			delete(f.counts, name)
		}
	}
	f.recent[f.next], f.next = names, (f.next+1)%len(f.recent)
}

// transactDirectly sends a RequestBegin as a RequestDirect. It returns the result and the group that it is about, or "" if certainly nothing was
// done and the caller must send the RequestBegin.
func transactDirectly(
	ctx context.Context, p Poster, begin *protocol.Begin, steps typedef.Steps, names []string,
) (string, group.Result[protocol.Answer]) {
	var inFlight *InFlight
	if direct, ok := p.(DirectPoster); ok && len(names) > 1 && !steps.NeedsOrder() {
		inFlight = direct.InFlight()
	}
	if inFlight == nil {
		return "", group.Result[protocol.Answer]{}
	}
	coordinator := inFlight.begin(names)
	defer inFlight.end(names)
	r := protocol.DirectBegin{Key: begin.Key, First: names[0], Steps: begin.Steps}
	to := Address{Name: coordinator, Type: typeOf(steps, coordinator)}
	result := p.Post(ctx, to, r.Request())[0]
	if result.Err == nil && result.Value.Status == protocol.StatusBusy { // it has run after one that was aborted
		r.Alone = true
		result = p.Post(ctx, to, r.Request())[0]
	}
	switch err := result.Err; {
	case err == nil && result.Value.Status == protocol.StatusAborted:
		result.Err = fmt.Errorf("an object has not run its steps in time: %w", group.ErrAborted)
		return cmp.Or(string(result.Value.Body), coordinator), result
	case err == nil && result.Value.Status == protocol.StatusDone,
		group.OutcomeOf(err) == group.Unknown,
		errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return coordinator, result
	}
	return "", group.Result[protocol.Answer]{}
}

func typeOf(steps typedef.Steps, name string) string { return firstStepOf(steps, name).Type }

func firstStepOf(steps typedef.Steps, name string) *typedef.Step {
	return &steps[slices.IndexFunc(steps, func(s typedef.Step) bool { return s.Group == name })]
}
