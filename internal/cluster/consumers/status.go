package consumers

import (
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// Describe returns the consumers that some build has, and that may not have reached all objects yet.
func Describe(c *catalog.Machine) (all []view.NewConsumer) {
	visits, names := c.Visits(), c.Names()
	for _, consumer := range consumersIn(c, nil) {
		visit, builds := visits[consumer], poll(c, consumer)
		if !builds.present || (visit.Finished() && builds.everywhere()) {
			continue
		}
		v := view.NewConsumer{Type: consumer.Type, Stream: consumer.Stream, Name: consumer.Name}
		for _, n := range builds.lacking {
			v.Lacking = append(v.Lacking, names.Of(n.ID))
		}
		slices.Sort(v.Lacking)
		if visit != nil && builds.everywhere() {
			describeVisit(&v, c, visit)
		}
		all = append(all, v)
	}
	return all
}

// Removed returns the consumers that all builds once had, and that none has now, although they were not dropped.
func Removed(c *catalog.Machine) []appversion.Consumer {
	return slices.DeleteFunc(consumersIn(c, nil), func(consumer appversion.Consumer) bool {
		builds := poll(c, consumer)
		return builds.present || !builds.needed
	})
}

func describeVisit(v *view.NewConsumer, c *catalog.Machine, visit *catalog.Visit) {
	v.Done, v.Total, v.Missed = visit.Done, visit.Total, len(visit.Missed)
	if v.Missed == 0 {
		return
	}
	v.Failure, v.FailingSince = visit.Failure, time.Unix(0, visit.FailingSince).UTC()
	if g, exists := c.GroupByID(visit.Missed[0]); exists {
		v.Failure = fmt.Sprintf("object %q: %s", g.Name, visit.Failure)
	}
}
