package calls_test

import (
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

// warns checks how many objects the dry run of a rewind counts and names for the results of their effects.
func (c *checkout) warns(to time.Time, undone, dropped int) {
	c.Helper()
	p, err := testbed.Undoer(c.node).Plan(c.Context(), view.RewindOptions{Type: "order", To: to})
	noErrors(c.T, err)
	name := []string{"o"}
	if p.UndoneResults != undone || !slices.Equal(p.WithUndoneResults, name[:undone]) {
		c.Errorf("%d objects have undone results, want %d: %q", p.UndoneResults, undone, p.WithUndoneResults)
	}
	if p.DroppedResults != dropped || !slices.Equal(p.WithDroppedResults, name[:dropped]) {
		c.Errorf("%d objects have dropped results, want %d: %q", p.DroppedResults, dropped, p.WithDroppedResults)
	}
}

func (c *checkout) hasDropped(want int) {
	c.Helper()
	if got := sumOfMetric(c.T, c.registries, "raftfleet_effect_results_dropped_total"); got != want {
		c.Errorf("%d results were dropped, want %d", got, want)
	}
}

func TestADryRunWarnsOfResultsThatItUndoes(t *testing.T) {
	withCheckout(t, func(c *checkout) {
		before := c.moment()
		c.orders("ann")
		replaced := c.moment()
		c.warns(replaced, 0, 0)
		c.orders("bob")
		pending := c.moment()
		c.warns(replaced, 1, 0)
		c.warns(pending, 0, 0)
		close(c.open)
		time.Sleep(time.Minute)
		c.has("ann, bob, bob paid", "ann, bob")
		c.warns(pending, 1, 0)
		c.warns(before, 0, 0)
		c.warns(c.moment(), 0, 0)
		c.hasDropped(0)
	})
}

func TestAResultThatARewindDropsIsReported(t *testing.T) {
	withCheckout(t, func(c *checkout) {
		before := c.moment()
		c.orders("ann")
		alive := c.moment()
		c.warns(before, 0, 1)
		c.rewinds(before)
		c.warns(alive, 0, 0)
		c.settle("ann")
		c.hasDropped(1)
		c.warns(alive, 1, 0)
	})
}

func TestTheResultForAnEndedObjectIsReported(t *testing.T) {
	withCheckout(t, func(c *checkout) {
		c.orders("ann")
		alive := c.moment()
		c.ends()
		c.warns(alive, 0, 0)
		c.settle("ann")
		c.hasDropped(1)
		c.warns(alive, 1, 0)
	})
}
