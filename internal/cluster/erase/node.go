package erase

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/crashloop"
	"github.com/raftfleet/raftfleet/internal/replica/engine/erasure"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

const (
	// doneKey is the key in the store of the last complete erase that this data folder has been through.
	doneKey = "erased"
	// restFactor says how many times as long as it took to replace the files a node waits before it does so again. Writes to node.db wait meanwhile.
	restFactor = 4
)

// follow carries out each erase that the catalog has.
func (e *Eraser) follow(ctx context.Context) {
	var done catalog.Erase
	for ctx.Err() == nil {
		changed, s := e.Catalog.Changed(), e.Erases()
		if s.Begun.Number == 0 || s.Begun == done && !s.Open() { // a recovered catalog may not know that it was complete
			_ = e.Exec.Await(ctx, 0, changed)
		} else if r := (run{Eraser: e, of: s.Begun}); r.complete(ctx) {
			done = s.Begun
			if err := cmp.Or(e.Store.Put(doneKey, []byte(done.String())), e.Maintenance.RemoveEraseMark()); err != nil {
				e.Log.Warn("the end of an erase is not saved, so the next start repeats it", "error", err)
			}
		}
	}
}

// A run is one erase on this node.
type run struct {
	*Eraser
	of    catalog.Erase
	below ident.GroupID // groups from this one on are younger than the erase; 0 until the members are listed

	arrivals      uint64 // of the host, before they were listed last
	listed        memberSet
	left          []member
	catalogMember ident.MemberID // when they were listed last
	replaced      bool           // the files are newer than all that the members have done
	partly        bool           // so are they, but for the log of the catalog
	failure       error          // of the last attempt to replace them
	done          bool
	marked        bool // it has saved that it is done

	progressAt, restUntil int64 // monotonic
}

// complete returns true when this node is done and the erase is complete. It returns false if another erase has begun, or ctx has ended.
func (r *run) complete(ctx context.Context) bool {
	r.progressAt = r.Exec.Monotonic()
	r.publish(0, "")
	for blocked := ""; r.goesOn(ctx); {
		open := r.Erases().Completed != r.of
		if r.done && !open {
			return true
		}
		began, wait := r.Exec.Monotonic(), pause
		if err := r.step(ctx, open); err == nil || !r.stalls() {
			blocked = ""
		} else {
			if blocked == "" && ctx.Err() == nil {
				r.Log.Warn("an erase does not go on; trying again", "erase", r.of.Number, "error", err)
			}
			blocked, wait = err.Error(), max(blockedPause, time.Duration(r.Exec.Monotonic()-began)) // a million members may be left
		}
		r.publish(len(r.left), blocked)
		r.Exec.Sleep(ctx, wait)
	}
	return false
}

func (r *run) goesOn(ctx context.Context) bool { return ctx.Err() == nil && r.Erases().Begun == r.of }

// progressed notes that the members have changed, so the files must be replaced again.
func (r *run) progressed() { r.replaced, r.partly, r.progressAt = false, false, r.Exec.Monotonic() }

func (r *run) stalls() bool { return r.Exec.Monotonic()-r.progressAt > int64(blockedAfter) }

func (r *run) publish(left int, blocked string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report = report{Erase: r.of, Boot: r.Boot, Arrivals: r.arrivals, Done: r.done, Left: left, Blocked: blocked}
}

// step does what is possible now, and returns why the rest is not. Members that arrive after the fleet's erase is complete have nothing old.
func (r *run) step(ctx context.Context, open bool) error {
	lists := r.below == 0 || open && r.arrivals != r.Maintenance.Arrivals()
	if r.done && !lists && !(open && r.marked && r.lostMark()) {
		return nil
	}
	c, err := r.current(ctx) // a start replays old erases, and groups that were removed since
	if err != nil || !r.goesOn(ctx) {
		return err
	}
	if c.Erases().Sweeping {
		r.progressed()
		return nil
	}
	if r.done && !lists { // an erased member was deleted, and the mark with it
		r.saveMark(c)
		return nil
	}
	if r.below == 0 && !c.Erases().Open() {
		if b, _ := r.Store.Get(doneKey); string(b) == r.of.String() {
			r.done = true
			return nil
		}
	}
	if r.below == 0 && r.resumeDone(c) {
		return nil
	}
	if lists {
		r.list(c)
	}
	waits := r.advanceAll(ctx, c)
	if !r.goesOn(ctx) || waits != nil && !r.stalls() { // else it erases what it can
		return waits
	}
	if began := r.Exec.Monotonic(); !r.replaced && began >= r.restUntil {
		r.failure = r.replaceFiles(ctx, c)
		now := r.Exec.Monotonic()
		if r.replaced, r.restUntil = r.failure == nil, now+restFactor*(now-began); r.failure != nil && r.stalls() {
			r.restUntil += int64(time.Minute)
		}
	}
	if waits != nil || !r.replaced {
		return cmp.Or(r.failure, waits)
	}
	// Only now: until its members are rebuilt, a damaged log may have entries that no other node has.
	if err = r.Wal.RemoveDamaged(); err == nil && r.RemoveDamagedRows != nil {
		err = r.RemoveDamagedRows()
	}
	if r.done = err == nil; r.done && open {
		r.saveMark(c)
	}
	return err
}

// list adds the members that it has not seen yet. One that came and went in between has left something in the files too.
func (r *run) list(c catalog.View) {
	r.below = cmp.Or(r.below, c.NextGroup())
	r.Maintenance.CountArrivals(r.below)
	r.arrivals, r.done = r.Maintenance.Arrivals(), false
	r.progressed()
	for _, m := range r.covered(r.below) {
		if m.Group == c.ID() {
			r.catalogMember = m.Member
		} else if !r.listed.has(m) {
			r.listed.add(m)
			r.left = append(r.left, member{group: m.Group, id: m.Member})
		}
	}
	slices.SortStableFunc(r.left, func(a, b member) int { return cmp.Compare(a.group, b.group) }) // as they are in the store
	r.publish(len(r.left), "")
}

// replaceFiles begins with the catalog, which has the name of an ended group until its members are deleted.
func (r *run) replaceFiles(ctx context.Context, c catalog.View) error {
	waits := r.compactCatalog(ctx, c.ID())
	if waits != nil {
		if waits = fmt.Errorf("the catalog: %w", waits); r.partly || !r.stalls() || !errors.Is(waits, erasure.ErrLogNeeded) { // else it erases what it can
			return waits
		}
	}
	err := r.Maintenance.EraseFiles(ctx)
	if err == nil && r.Calls != "" {
		err = crashloop.Erase(r.Calls)
	}
	r.partly = err == nil
	return cmp.Or(err, waits)
}

func (r *run) compactCatalog(ctx context.Context, g ident.GroupID) error {
	if r.Catalog.Subscribes() {
		if r.Directory.NewestCatalog(0) != 0 {
			return errors.New("this node is just getting or deleting its copy")
		}
		return nil
	}
	saved, err := r.Maintenance.SaveFrom(ctx, g, 0, false, new(uint64))
	if err != nil {
		return err
	}
	for began := r.Exec.Monotonic(); ; {
		err := r.Maintenance.CompactTo(ctx, g, saved)
		if err == nil || r.Exec.Monotonic()-began > int64(blockedPause) || !r.Exec.Sleep(ctx, pause) {
			return err
		}
	}
}
