package control

import (
	"bytes"
	"context"
	"encoding/binary"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/bufpool"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
)

// Most states are small, and a stream for each would cost far more than the state. So a backup first asks a node for
// many of them in one request. This file has the node's side, and backup_batch.go has that of the backup.

const (
	// smallBytes is about the size of the largest state in an answer.
	smallBytes = 64 << 10
	// smallAnswer is the size from which the parallel answers to one backup take no further states. The answers to calls
	// wait behind them.
	smallAnswer = 512 << 10
	// parallelSmall is how many reads of one request wait for a disk or for a busy member.
	parallelSmall = 8
	// smallTimeout limits one such read, and also the time in which a request begins them.
	smallTimeout = time.Second
)

// SmallRequest asks a node for the states of some of its members, as they belong into the backup with a cut.
//
//	answer = boot (position index body)*
//
// Numbers are varints, and position refers to Groups. The index is 0 for a state that was saved for the cut. The body
// is empty if the node cannot provide the state. An answer that is full or late leaves out groups, but never all.
type SmallRequest struct {
	Cut    uint64
	Groups packedGroups
	Least  []uint64 // for each group, the index that the member must have applied
	Share  int      // how many requests share smallAnswer, if they are more than one
	// NoSessions is set for a series, which compares few hashes. See applier.SmallRead.
	NoSessions bool
}

func (r *SmallRequest) read() applier.SmallRead {
	return applier.SmallRead{Cut: r.Cut, Limit: smallBytes, NoSessions: r.NoSessions}
}

// serveSmall returns an answer in a buffer, which the caller releases.
func (ctl *States) serveSmall(ctx context.Context, r *SmallRequest) (*bufpool.Buffer, error) {
	if len(r.Groups) > backup.BatchSize || len(r.Groups) != len(r.Least) {
		return nil, rpc.ErrMalformedRequest
	}
	a := &smallAnswerer{States: ctl, request: r, limit: max(smallAnswer/max(r.Share, 1), smallBytes)}
	a.out = bufpool.New(a.limit + 2*smallBytes)
	a.out.Bytes = binary.AppendUvarint(a.out.Bytes, ctl.Boot)
	a.addWaiting(ctx, a.addIdle())
	return a.out, nil
}

// answerSmall is serveSmall for another node.
func (ctl *States) answerSmall(ctx context.Context, r *SmallRequest) ([]byte, error) {
	answer, err := ctl.serveSmall(ctx, r)
	if err != nil {
		return nil, err
	}
	defer answer.Release()
	return bytes.Clone(answer.Bytes), nil
}

// A smallAnswerer makes the answer to one request.
type smallAnswerer struct {
	*States
	request *SmallRequest
	limit   int
	mu      sync.Mutex
	out     *bufpool.Buffer
}

// addIdle adds the states that need no waiting, and returns the positions of the others.
func (a *smallAnswerer) addIdle() (waiting []int) {
	var scratch bytes.Buffer
	for at, g := range a.request.Groups {
		if a.full() {
			break
		}
		if a.Retired.Has(g) {
			a.add(at, applier.SmallState{})
		} else if s, done := a.Snapshots.ReadIdle(&scratch, g, a.request.read()); done {
			a.add(at, s)
		} else {
			waiting = append(waiting, at)
		}
	}
	return waiting
}

// addWaiting reads in waves, because members that are behind or busy leave the room that was estimated for them.
func (a *smallAnswerer) addWaiting(ctx context.Context, waiting []int) {
	until := a.Exec.Monotonic() + int64(smallTimeout)
	for len(waiting) > 0 && !a.full() {
		count := a.fitting(waiting)
		a.addWave(ctx, waiting[:count], until)
		if waiting = waiting[count:]; a.Exec.Monotonic() > until {
			return
		}
	}
}

// addWave reads states in parallel. Only the first read may begin after the monotonic time until.
func (a *smallAnswerer) addWave(ctx context.Context, waiting []int, until int64) {
	_ = a.Exec.Each(len(waiting), parallelSmall, func(i int) error {
		if a.full() || (i > 0 && a.Exec.Monotonic() > until) {
			return nil
		}
		ctx, cancel := a.Exec.WithTimeout(ctx, smallTimeout) // a call of the object may hang
		defer cancel()
		s, err := a.Snapshots.ReadSmall(ctx, a.request.Groups[waiting[i]], a.request.read())
		if err != nil {
			s = applier.SmallState{}
		}
		a.add(waiting[i], s)
		return nil
	})
}

// fitting estimates how many of some states fill the answer. It would be wasteful to read more of them in parallel.
func (a *smallAnswerer) fitting(waiting []int) int {
	room := int64(a.limit - len(a.out.Bytes))
	for i, at := range waiting {
		if room <= 0 {
			return i
		}
		if size, _ := a.Directory.Size(a.request.Groups[at]); size <= smallBytes {
			room -= size
		}
	}
	return len(waiting)
}

func (a *smallAnswerer) full() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.out.Bytes) >= a.limit
}

func (a *smallAnswerer) add(at int, s applier.SmallState) {
	if s.Saved { // it has all that came before the cut, even if the member is behind
		s.Index = 0
	} else if s.Index < a.request.Least[at] {
		s = applier.SmallState{}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.out.Bytes) < a.limit { // parallel reads may have filled it
		a.out.Bytes = binfmt.AppendBytes(binfmt.AppendNumbers(a.out.Bytes, uint64(at), s.Index), s.Body)
	}
}

// parseSmall reads the answer to a request for so many groups. The states are parts of b.
func parseSmall(b []byte, groups int) (boot uint64, states []backup.SmallState, _ error) {
	r, seen := binfmt.Reader{Rest: b}, make([]bool, groups)
	boot, states = r.Uvarint(), make([]backup.SmallState, 0, groups)
	for len(r.Rest) > 0 && !r.Failed {
		at := r.Uvarint()
		if at >= uint64(groups) || seen[at] {
			return 0, nil, rpc.ErrMalformedRequest
		}
		seen[at], states = true, append(states, backup.SmallState{At: int(at), Index: r.Uvarint(), Body: r.Next()})
	}
	if r.Failed || len(states) == 0 {
		return 0, nil, rpc.ErrMalformedRequest
	}
	return boot, states, nil
}
