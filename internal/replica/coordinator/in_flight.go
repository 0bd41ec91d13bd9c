package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

const (
	// hotCalls is how many transactions of one node must meet in an object at a time to make it their coordinator although its name comes first.
	hotCalls = 3
	// directTries limits the tries of a direct transaction that gives up to avoid a deadlock.
	directTries = 3
)

// A DirectPoster is a Poster whose transactions can be direct.
type DirectPoster interface {
	// InFlight returns nil until all nodes know direct transactions.
	InFlight() *InFlight
}

// InFlight counts the transactions of two groups that a node's callers wait for, by group. The zero value is ready for use.
type InFlight struct {
	mu     sync.Mutex
	counts map[string]int
}

// add changes the counts of two groups, and reports whether clearly more transactions meet in the first.
func (f *InFlight) add(names []string, n int) (firstIsHot bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.counts == nil {
		f.counts = make(map[string]int)
	}
	for _, name := range names {
		if f.counts[name] += n; f.counts[name] == 0 {
			delete(f.counts, name)
		}
	}
	first := f.counts[names[0]]
	return first >= hotCalls && first > 2*f.counts[names[1]]
}

// transactDirectly sends a RequestBegin of two groups as a RequestDirect. It returns the coordinator and its result, or "" if certainly nothing was
// done and the caller must send the RequestBegin. The coordinator is usually the last name, so that locks are awaited in the order of names.
func transactDirectly(ctx context.Context, p Poster, r protocol.Request, steps typedef.Steps, names []string) (string, group.Result[protocol.Answer]) {
	var inFlight *InFlight
	if direct, ok := p.(DirectPoster); ok && len(names) == 2 {
		inFlight = direct.InFlight()
	}
	if inFlight == nil {
		return "", group.Result[protocol.Answer]{}
	}
	participant, coordinator := names[0], names[1]
	if inFlight.add(names, 1) {
		participant, coordinator = coordinator, participant
	}
	defer inFlight.add(names, -1)
	typeOf := func(name string) string {
		return steps[slices.IndexFunc(steps, func(s typedef.Step) bool { return s.Group == name })].Type
	}
	r.Kind, r.Reply, r.Type = protocol.RequestDirect, participant, typeOf(participant)
	for range directTries {
		result := p.Post(ctx, Address{Name: coordinator, Type: typeOf(coordinator)}, r)[0]
		switch err := result.Err; {
		case err == nil && result.Value.Status == protocol.StatusBusy:
			continue
		case err == nil && result.Value.Status == protocol.StatusAborted:
			result.Err = fmt.Errorf("an object has not run its steps in time: %w", group.ErrAborted)
			return names[1], result
		case err == nil && result.Value.Status == protocol.StatusDone,
			group.OutcomeOf(err) == group.Unknown,
			errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
			return coordinator, result
		}
		break
	}
	return "", group.Result[protocol.Answer]{}
}
