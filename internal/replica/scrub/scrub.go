// Package scrub regularly reads all that the members of a node have on disk. So damage is found while the other members of a group
// can still repair it, and not when they are lost too.
package scrub

import (
	"cmp"
	"context"
	"encoding/binary"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/budget"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/replica/engine/damage"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

const (
	// bytesPerSecond limits how fast a scrub reads. Each read counts as at least leastBytes, a page of the disk.
	bytesPerSecond = 16 << 20
	leastBytes     = 4 << 10
	// leastPause is the shortest time that a scrub sleeps to keep to its rate.
	leastPause = 20 * time.Millisecond

	// lastKey is the key of two times in the store, each in ns since 1970 in 8 bytes: from when the interval counts, and when the
	// last scrub ended, 0 if none has.
	lastKey = "scrubbed"
)

// Scrubber scrubs one node. Set all exported fields before the first call.
type Scrubber struct {
	Every       time.Duration // from the end of a scrub to the next one; negative: only when asked
	Exec        *scheduler.Scope
	Maintenance *engine.Maintenance
	Directory   *engine.Directory
	Store       store.Store
	Log         *slog.Logger

	asked  scheduler.Signal
	mu     sync.Mutex
	wanted bool
	status view.Scrub
	found  int // damaged members, in all scrubs of this process
}

// Start begins a scrub. If one runs, another one follows it.
func (s *Scrubber) Start() {
	s.update(func() { s.wanted, s.status.Running = true, true })
	s.asked.Raise()
}

// Status describes the scrub that runs, or the last one, and says how many damaged members all scrubs of this process have found.
func (s *Scrubber) Status() (last view.Scrub, found int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status, s.found
}

func (s *Scrubber) update(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

// Run scrubs when it is due or asked for, until ctx ends.
func (s *Scrubber) Run(ctx context.Context) {
	wait := s.untilDue()
	for {
		asked, wanted := s.asked.Wait(), false
		s.update(func() { wanted = s.wanted })
		if !wanted && s.Exec.Await(ctx, wait, asked) != nil || s.scrub(ctx) != nil {
			return
		}
		wait = max(s.Every, 0)
	}
}

// untilDue returns the time until the first regular scrub of this process, 0 for never. Restarts do not put it off.
func (s *Scrubber) untilDue() time.Duration {
	if s.Every < 0 {
		return 0
	}
	b, err := s.Store.Get(lastKey)
	if err != nil || len(b) != 16 {
		s.save(0)
		return s.Every
	}
	if ended := int64(binary.LittleEndian.Uint64(b[8:])); ended != 0 {
		s.update(func() { s.status.Ended = time.Unix(0, ended).UTC() })
	}
	passed := s.Exec.Now().Sub(time.Unix(0, int64(binary.LittleEndian.Uint64(b))))
	return min(s.Every, max(s.Every-passed, time.Minute)) // a node that has just started has more urgent work
}

func (s *Scrubber) save(ended int64) {
	b := binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, uint64(s.Exec.Now().UnixNano())), uint64(ended))
	if err := s.Store.Put(lastKey, b); err != nil {
		s.Log.Warn("the time of the last scrub is not saved", "error", err)
	}
}

// scrub reads all members once. It returns an error if ctx has ended.
func (s *Scrubber) scrub(ctx context.Context) error {
	s.update(func() { s.wanted, s.status = false, view.Scrub{Running: true, Ended: s.status.Ended} })
	members := s.Directory.Hosted()
	slices.SortFunc(members, func(a, b engine.Hosted) int { return cmp.Compare(a.Group, b.Group) }) // as they are in the store
	s.update(func() { s.status.Members = len(members) })
	var owed time.Duration
	pace, began := s.Maintenance.Budget(), s.Exec.Monotonic()
	read := func(bytes int) error {
		s.update(func() { s.status.Bytes += int64(bytes) })
		if owed += time.Duration(max(bytes, leastBytes)) * time.Second / bytesPerSecond; owed >= leastPause {
			pace.Charge(budget.Scrubs, began)
			s.Exec.Sleep(ctx, max(owed, pace.Delay(budget.Scrubs)))
			owed, began = 0, s.Exec.Monotonic()
		}
		return ctx.Err()
	}
	for _, m := range members {
		g := m.Group
		err := s.Maintenance.Scrub(g, read)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		s.update(func() {
			switch s.status.Checked++; {
			case damage.Is(err):
				s.status.Damaged++
				s.found++
			case err != nil:
				s.status.Unreadable++
			}
		})
		if err != nil {
			info, _ := s.Directory.Info(g)
			s.Log.Error("a scrub cannot read the data of a member", "group", info.Name, "error", err)
		}
	}
	err := s.Maintenance.ScrubLog(read)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		s.Log.Error("a scrub cannot read the log", "error", err)
		s.update(func() { // it counts as one member, unless it may have been counted with them
			switch damaged := damage.Is(err); {
			case damaged && s.status.Damaged == 0:
				s.status.Damaged++
				s.found++
			case !damaged && s.status.Unreadable == 0:
				s.status.Unreadable++
			}
		})
	}
	now := s.Exec.Now()
	s.save(now.UnixNano())
	s.update(func() { s.status.Running, s.status.Ended = s.wanted, now.UTC() })
	return nil
}
