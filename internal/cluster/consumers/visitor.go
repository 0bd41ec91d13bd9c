// Package consumers brings a consumer that a deploy has added to the objects that nobody calls.
//
// An object begins a consumer with its next entry, and from then on delivers its items by itself. So it is enough that
// the catalog's leader visits each object once, after the builds of all nodes have got the consumer. An object that is
// created later begins it with its first command. One that is restored or recovered later is visited too, because its
// state may be older than the consumer.
//
// All progress is in a catalog.Visit, which is changed by compare-and-set. The next leader of the catalog continues
// from there, and a deposed one does no harm. While a node lacks the consumer, as during a rollback, streams may begin
// without it. The visit is therefore void then, and starts over with the next deploy.
//
// A void visit stays until all builds have dropped the consumer or lack its type. That is how the fleet knows, without
// loading an object, that items wait for a consumer which no build has.
//
//	visitor.go  when a visit begins and ends
//	walk.go     going through the objects
//	pace.go     waiting while batches pile up or memory is short
//	loaded.go   noticing the objects that begin with a state
//	status.go   what operators see
package consumers

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/events"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

const (
	// lookEvery is how often a visitor that has nothing to do looks at the catalog, if the fleet has consumers.
	lookEvery = time.Second
	// settleTime lets all nodes hear of the builds before the objects are counted. A leader that has not heard of them
	// would still create streams without the consumer.
	settleTime = 5 * time.Second
)

// A Visitor runs on every node, and works while its node leads the catalog.
type Visitor struct {
	Exec    *scheduler.Scope
	Log     *slog.Logger
	Catalog *catalog.Local
	Router  *router.Router
	Events  *events.Log
	Build   *appversion.Build // of this node. It may be too large to publish its consumers
	// Backlog returns the most batches of a consumer that are pending on one node, and whether any node is short of
	// memory.
	Backlog func(context.Context, appversion.Consumer) (batches int, crowded bool)

	walks  map[appversion.Consumer]*walk
	loaded loadedGroups
}

// Run returns when ctx ends. In a fleet without consumers it only waits for the catalog to change.
func (v *Visitor) Run(ctx context.Context) {
	var builds *appversion.Fleet
	var known []appversion.Consumer
	consumes := v.Build != nil && len(v.Build.Consumers()) > 0
	for {
		changed, pause := v.Catalog.Changed(), time.Duration(0)
		c := v.Catalog.Load()
		if c != nil && c.Builds() != builds {
			builds = c.Builds()
			known = consumersIn(c, v.Build)
		}
		if view := v.Catalog.View(); consumes && view != nil {
			v.Router.Directory.ExpectVisits(catalog.TypesUnderVisit(view))
		}
		if consumes || len(known) > 0 {
			changed, pause = nil, lookEvery
		}
		if c == nil || len(known) == 0 || !v.leads() {
			v.walks = nil
		} else if v.advanceAll(ctx, c, known) && ctx.Err() == nil {
			continue
		}
		if v.Exec.Await(ctx, pause, changed) != nil {
			return
		}
	}
}

func (v *Visitor) leads() bool {
	info, _ := v.Router.Directory.Info(v.Catalog.Group())
	return info.Leader == v.Router.ID && v.Catalog.Current() != nil && v.Router.Versions.FleetHas(feature.ConsumerVisits)
}

// consumersIn returns, in order, the consumers that have a visit or are in a build. own may be nil.
func consumersIn(c *catalog.Machine, own *appversion.Build) []appversion.Consumer {
	all, builds := slices.Collect(maps.Keys(c.Visits())), map[*appversion.Build]bool{own: true}
	for _, n := range c.Nodes() {
		builds[n.Build] = builds[n.Build] || mayHost(c, &n)
	}
	for b, counts := range builds {
		if b != nil && counts {
			all = append(all, b.Consumers()...)
		}
	}
	slices.SortFunc(all, func(a, b appversion.Consumer) int {
		return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.Stream, b.Stream), cmp.Compare(a.Name, b.Name))
	})
	return slices.Compact(all)
}

// mayHost is true of a dead node until its replicas are replaced, because their objects still go by its build.
func mayHost(c *catalog.Machine, n *catalog.Node) bool {
	return (n.State != placement.Dead && n.State != placement.Inactive) || c.NumHosted(n.ID) > 0
}

// support says what the builds that have a consumer's type make of the consumer.
type support struct {
	lacking []catalog.Node // whose builds lack it
	present bool           // some build has it, or may have it
	needed  bool           // some build has not dropped it
}

func (s support) everywhere() bool { return s.present && len(s.lacking) == 0 }

func poll(c *catalog.Machine, consumer appversion.Consumer) (s support) {
	for _, n := range c.Nodes() {
		if n.Build == nil || !mayHost(c, &n) {
			continue
		}
		t := n.Build.Type(consumer.Type)
		if t == nil {
			continue
		}
		s.needed = s.needed || !t.Drops(consumer)
		if n.Build.Lacks(consumer) {
			s.lacking = append(s.lacking, n)
		} else {
			s.present = true
		}
	}
	return s
}

// advanceAll takes one step for each consumer, and reports whether any has made progress. Consumers that were added
// together thus reach an object one after another, while it is still in memory.
func (v *Visitor) advanceAll(ctx context.Context, c *catalog.Machine, all []appversion.Consumer) (progress bool) {
	v.loaded.follow(c)
	visits := c.Visits()
	for _, consumer := range all {
		worked, err := v.advance(ctx, c, consumer, visits[consumer])
		if err != nil {
			v.Log.Debug("the visit for a new consumer has failed, and is tried again",
				"type", consumer.Type, "consumer", consumer.Name, "error", err)
		}
		progress = progress || (worked && err == nil)
	}
	return progress
}

// advance takes the next step for a consumer, whose visit may be nil.
func (v *Visitor) advance(
	ctx context.Context, c *catalog.Machine, consumer appversion.Consumer, visit *catalog.Visit,
) (worked bool, err error) {
	builds, now := poll(c, consumer), v.Router.Clock.Now()
	switch {
	case !builds.needed && visit != nil:
		return true, v.record(ctx, consumer, visit, nil)
	case !builds.everywhere() && visit != nil && !visit.Void:
		return true, v.record(ctx, consumer, visit, visit.Voided())
	case !builds.everywhere():
	case visit == nil || visit.Void || visit.Catalog != c.ID(): // a recovered catalog may have lost a rollback
		first := &catalog.Visit{Consumer: consumer, Catalog: c.ID(), Began: now.UnixNano()}
		return true, v.record(ctx, consumer, visit, first)
	case visit.Below == 0 && now.Sub(time.Unix(0, visit.Began)).Abs() < settleTime:
	case !visit.Finished() || v.loaded.extends(c, visit, v.Exec.Monotonic()):
		return v.step(ctx, visit)
	}
	delete(v.walks, consumer)
	return false, nil
}

// record replaces a visit, unless it has changed meanwhile. It returns when this node's catalog has the outcome.
func (v *Visitor) record(ctx context.Context, consumer appversion.Consumer, old, next *catalog.Visit) error {
	ctx, cancel := v.Router.WithTimeout(ctx)
	defer cancel()
	swap := &catalog.SwapSetting{Key: catalog.VisitKey(consumer), Old: old.Setting(), New: next.Setting()}
	_, err := v.Router.Propose(ctx, swap)
	if err == nil && next.Finished() && next.Total > 0 && next.Below == next.Older {
		v.Events.Add(view.Event{Kind: "consumer_ready", Detail: fmt.Sprintf(
			"consumer %s of type %s has reached all %d existing objects", consumer.Name, consumer.Type, next.Total)})
	}
	return cmp.Or(err, v.Router.CatchUp(ctx))
}
