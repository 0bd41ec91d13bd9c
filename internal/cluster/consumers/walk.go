package consumers

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/budget"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/upkeep"
)

const (
	// objectsPerSecond limits the visits of the whole fleet. Each may load all replicas of its object.
	objectsPerSecond = 525
	// A step visits up to stepObjects and then records its progress. It visits them all at once, so that they share
	// packets and disk syncs, which leaves more CPU time for calls.
	stepObjects = 300
	// maxMissed is how many objects a visit can leave behind for later. Its record must fit into a setting.
	maxMissed = 64
	// An object has visitTimeout to begin the consumer. Those that were missed are tried again after retryAfter.
	visitTimeout, retryAfter = 3 * time.Second, 10 * time.Second
)

// A walk is what a leader of the catalog keeps in memory about a visit. It can be computed again from the catalog.
type walk struct {
	began   int64 // identifies the visit, together with below
	below   ident.GroupID
	objects []ident.GroupID // in order
	retryAt int64           // monotonic time
	pace    pace
}

// walkOf lists the objects of a visit, unless it has done so before.
func (v *Visitor) walkOf(c *router.Complete, visit *catalog.Visit) *walk {
	if w := v.walks[visit.Consumer]; w != nil && w.began == visit.Began && w.below == visit.Below {
		return w
	}
	w := &walk{began: visit.Began, below: visit.Below}
	for g := range c.EachGroup() {
		needsVisit := g.ID < visit.Older || (g.Loaded && g.ID < visit.Below)
		if needsVisit && g.Type == visit.Consumer.Type && !g.Unused() {
			w.objects = append(w.objects, g.ID)
		}
	}
	slices.Sort(w.objects)
	if v.walks == nil {
		v.walks = make(map[appversion.Consumer]*walk)
	}
	v.walks[visit.Consumer] = w
	return w
}

// after returns the objects with a higher ID than the cursor.
func (w *walk) after(cursor ident.GroupID) []ident.GroupID {
	i, _ := slices.BinarySearch(w.objects, cursor+1)
	return w.objects[i:]
}

// step visits the next objects. If there are none, or too many were missed, it tries the missed ones again.
func (v *Visitor) step(ctx context.Context, old *catalog.Visit) (worked bool, err error) {
	c, err := v.completeCatalog(ctx)
	if err != nil {
		return false, err
	}
	began, next := v.Exec.Monotonic(), *old
	if next.Below == 0 {
		next.Older = c.NextGroup()
		next.Below = next.Older
	} else if v.loaded.extends(c.Machine(), old, began) {
		next.Below = c.NextGroup()
		v.loaded.postpone(next.Consumer, began)
	}
	w := v.walkOf(c, &next)
	batch := w.after(next.Cursor)
	next.Missed = slices.Clone(old.Missed)
	retries := len(old.Missed) == maxMissed || (len(batch) == 0 && len(old.Missed) > 0)
	if retries && began < w.retryAt {
		return false, nil
	} else if retries {
		batch, next.Missed = old.Missed, nil
	} else if len(batch) > 0 {
		batch = batch[:min(len(batch), w.pace.next(v.Backlog(ctx, next.Consumer)))]
		if len(batch) == 0 && next.Below == old.Below {
			return false, nil
		}
	}

	failures := make([]error, len(batch))
	err = v.Router.Health.Budget().Do(ctx, budget.Visits, func() error {
		return v.Exec.Each(len(batch), stepObjects, func(i int) error {
			failures[i] = v.visit(ctx, c, next.Consumer, batch[i])
			return nil
		})
	})
	if err != nil {
		return false, err
	}
	note(&next, batch, failures, v.Router.Clock.Now())
	next.Total = next.Done + len(next.Missed) + len(w.after(next.Cursor))
	if retries && len(next.Missed) == len(old.Missed) {
		w.retryAt = v.Exec.Monotonic() + int64(retryAfter)
	}
	if next.Setting() != old.Setting() {
		err = v.record(ctx, next.Consumer, old, &next)
	}
	share := max(time.Duration(len(batch))*time.Second/objectsPerSecond, w.pace.leastTime())
	if left := share - time.Duration(v.Exec.Monotonic()-began); left > 0 {
		v.Exec.Sleep(ctx, left)
	}
	return true, err
}

func (v *Visitor) completeCatalog(ctx context.Context) (*router.Complete, error) {
	ctx, cancel := v.Router.WithTimeout(ctx)
	defer cancel()
	return v.Router.CompleteCatalog(ctx)
}

// note adds the outcomes of a batch to a visit. It stops before the first failure for which there is no room.
func note(visit *catalog.Visit, batch []ident.GroupID, failures []error, now time.Time) {
	for i, id := range batch {
		switch {
		case failures[i] == nil:
			visit.Done++
		case len(visit.Missed) == maxMissed:
			return
		case len(visit.Missed) == 0:
			visit.Failure = printable(failures[i].Error())
			fallthrough
		default:
			visit.Missed = append(visit.Missed, id)
		}
		visit.Cursor = max(visit.Cursor, id)
		if len(visit.Missed) > 0 && visit.FailingSince == 0 {
			visit.FailingSince = now.UnixNano()
		}
	}
	if len(visit.Missed) == 0 {
		visit.Failure, visit.FailingSince = "", 0
	}
}

// printable returns the beginning of a text, without the characters that a setting cannot have.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if !strconv.IsPrint(r) {
			return ' '
		}
		return r
	}, quote.Shorten(text, 200))
}

var (
	errNotServing = errors.New("it is being restored, recovered or removed")
	errNotBegun   = errors.New("it does not begin the consumer; it may be in a rewind, or a disk may be full")
	errQueryFails = errors.New("it cannot read its stream")
)

// visit returns nil when an object has begun a consumer, or has no need to.
func (v *Visitor) visit(ctx context.Context, c *router.Complete, consumer appversion.Consumer, id ident.GroupID) error {
	g, exists := c.GroupByID(id)
	switch {
	case !exists, g.Phase == catalog.Archived, g.LostItsName() && v.Router.Retired.Has(id):
		return nil
	case g.Phase != catalog.Serving:
		return errNotServing
	}
	ctx, cancel := v.Exec.WithTimeout(ctx, visitTimeout)
	defer cancel()
	query := upkeep.VisitQuery(consumer.Stream, consumer.Name)
	ofType := func(o calloption.Options) calloption.Options {
		o.Type = consumer.Type
		return o
	}
	// The first query makes the leader propose an entry, and a later one sees that the entry is committed. Under load,
	// followers know that after about 40 ms, and asking sooner only costs more queries.
	for pause := 40 * time.Millisecond; ; pause *= 2 {
		answer, err := v.Router.Query(ctx, v.Exec.Now(), g.Name, query, ofType)
		lacks, index := upkeep.ReadVisit(answer)
		_, ofObject := errors.AsType[*group.MachineError](err)
		switch {
		case errors.Is(err, group.ErrNoGroup), errors.Is(err, group.ErrWrongType): // it has ended meanwhile
			return nil
		case ofObject: // its text is not for everybody who may see the status
			return errQueryFails
		case err != nil || !lacks:
			return err
		case !v.Exec.Sleep(ctx, pause):
			return errNotBegun
		case begunHere(ctx, v.Router.Calls, id, query, index):
			return nil
		}
	}
}

// members are those of this node, see engine.Calls.
type members interface {
	HasApplied(g ident.GroupID, index uint64) bool
	QueryAt(ctx context.Context, g ident.GroupID, index uint64, q typedef.Query) ([]byte, error)
}

// begunHere reports whether this node has a member that has begun the consumer after an index at which the group lacked
// it. That saves a round of heartbeats. An older state proves nothing: it may not even have the stream.
func begunHere(ctx context.Context, here members, id ident.GroupID, query []byte, lackedAt uint64) bool {
	if lackedAt == 0 || !here.HasApplied(id, lackedAt+1) { // 0 is from a malformed answer
		return false
	}
	answer, err := here.QueryAt(ctx, id, lackedAt+1, typedef.ReadQuery(query))
	lacks, _ := upkeep.ReadVisit(answer)
	return err == nil && !lacks
}
