package control

import (
	"context"
	"errors"
	"io"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/rsm/backupcut"
)

// cutTimeout is how long a node gets to hear of a cut. One that does not answer hears of it with the next heartbeat of any node that knows.
// See checkCut for the time until then.
const cutTimeout = 2 * time.Second

// A backup counts as interrupted if no node runs one at so many checks in a row.
const (
	cutChecks     = 4
	cutCheckPause = 5 * time.Second
)

// Cuts gives backups their consistency points, and finds out whether a process has served groups without knowing of one.
type Cuts struct {
	*Deps
	start   uint64       // counts the processes of the node
	backups atomic.Int32 // that run here
	watched atomic.Bool  // see WatchCut
	stamps  stamps
	witness witness
	long    keptCut
}

// A cut is the start of a backup.
type cut struct {
	number  uint64
	told    map[ident.NodeID]bool // the nodes that have confirmed it
	reports cutReports            // of these nodes
	hosts   []ident.NodeID        // the nodes that had members
	began   int64                 // monotonic time, before anything was read
}

// beginCut gives the nodes the number of a new backup, see backupcut.AtCut. The backup must look at the catalog and at the groups only after that. It calls
// end when it has read them.
func (ctl *Cuts) beginCut(ctx context.Context, t *turn) (_ cut, end func()) {
	ctl.backups.Add(1)
	if t.within != (LongCut{}) || t.kept {
		ctl.tellLong(ctx, t.within)
	}
	var number uint64
	var told map[ident.NodeID]bool
	for round := 0; round == 0 || round == 1 && ctl.Clock.Cut() > number; round++ { // another node may know a higher one
		number = max(uint64(ctl.Clock.Now().UnixNano()), ctl.Clock.Cut()+1) | 1
		told = ctl.tellCut(ctx, number)
	}
	reports := ctl.surveyCut(ctx, number, slices.Sorted(maps.Keys(told)))
	for node := range reports {
		told[node] = true
	}
	t.cut.Store(number)
	return cut{number, told, reports, ctl.hostingNodes(), ctl.Exec.Monotonic()}, func() {
		t.cut.Store(0)
		if t.within == (LongCut{}) {
			ctl.Clock.RaiseCut(number + 1)
		}
		if ctl.long.current().Number == number {
			ctl.tellLong(context.WithoutCancel(ctx), LongCut{})
		}
		ctl.backups.Add(-1)
	}
}

// tellCut returns the nodes that have answered, and this one.
func (ctl *Cuts) tellCut(ctx context.Context, number uint64) map[ident.NodeID]bool {
	ctl.Clock.RaiseCut(number)
	told := map[ident.NodeID]bool{ctl.ID: true}
	rpc.AskAll(ctx, ctl.Client, ctl.Peers.Active(), rpc.EncodeRequest(rpc.OpCut, number), cutTimeout, func(node ident.NodeID, known uint64, err error) {
		ctl.Clock.RaiseCut(known)
		if err == nil {
			told[node] = true
		}
	})
	return told
}

// WatchCut ends the cut of a backup whose node has stopped. The leader of the catalog calls it often: unlike other nodes, it cannot be cut off
// from most of the fleet. It does not wait. If the backup runs after all, it reports the groups that it lacks.
func (ctl *Cuts) WatchCut() {
	number := ctl.Clock.Cut()
	if number%2 == 0 || ctl.watched.Swap(true) {
		return
	}
	ctl.Exec.Background(func(ctx context.Context) {
		defer ctl.watched.Store(false)
		for range cutChecks {
			if !ctl.Exec.Sleep(ctx, cutCheckPause) || ctl.Clock.Cut() != number || ctl.mayBackUp(ctx) {
				return
			}
		}
		if info, _ := ctl.Directory.Info(ctl.Catalog.Group()); info.Leader == ctl.ID {
			ctl.Log.Warn("a backup was interrupted; groups no longer keep their state for it")
			ctl.tellCut(ctx, number+1)
		}
	})
}

// mayBackUp reports whether a node runs a backup.
func (ctl *Cuts) mayBackUp(ctx context.Context) bool {
	may := ctl.backups.Load() > 0
	rpc.AskAll(ctx, ctl.Client, ctl.Peers.Active(), []byte{byte(rpc.OpBacksUp)}, cutTimeout, func(_ ident.NodeID, runs bool, _ error) {
		may = may || runs
	})
	return may
}

// atCut returns a source that reads the states of a cut.
func (s *states) atCut(number uint64) backup.Source {
	s.cut = number
	return func(ctx context.Context, g *backup.Group, use func(io.Reader) error) error {
		if g.PatchFrom != "" {
			return s.readPatch(ctx, g, use)
		}
		id, lost := g.ID, false
		err := s.read(ctx, g, func(present io.Reader) error {
			paced := &pacedState{ctx: ctx, ctl: s.States, state: present}
			state, saved, newest, err := backupcut.AtCut(paced, number)
			if s.Clock.RaiseCut(newest); err != nil {
				lost = lost || errors.Is(err, backupcut.ErrCutOvertaken)
				return err
			}
			if saved {
				g.Index = 0 // the group had another state at that index
			} else if state, err = backupcut.Strip(state); err != nil {
				return err
			}
			return use(state)
		})
		if err == nil {
			s.withoutCut.Delete(id)
		} else if lost {
			s.withoutCut.Store(id, true)
		} else if errors.Is(err, backup.ErrGone) {
			s.metGone.Store(true)
		}
		return err
	}
}

// fuzzy returns a source that needs no cut, and reads each state as it is.
func (s *states) fuzzy() backup.Source { return s.atCut(math.MaxUint64) }

// lostCut reports whether a group is missing because its members have not kept their state for the cut.
func (s *states) lostCut() bool {
	for range s.withoutCut.Range {
		return true
	}
	return false
}
