package effects

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

func TestEffectsThatWaitForEachOtherDoNotAddUpTheirBackoffs(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		var g *fakeGroup
		mended := make(chan struct{})
		g = n.group(func(ctx context.Context, e *timers.Effect) error {
			if g.HasBefore(e) {
				return OutOfTurn("it waits")
			}
			if a := typedef.AttemptOf(ctx); a.Number != 1 {
				t.Errorf("effect %d begins with attempt %d", e.Number, a.Number)
			}
			<-mended
			return nil
		})
		for number := range uint64(5) {
			e := &timers.Effect{Group: g.id, Number: number + 1, Action: "export"}
			g.all.Store(e.Number, e)
			g.Apply(g, &rsm.Output{Started: []*timers.Effect{e}})
		}
		time.Sleep(time.Hour)
		before := g.Len()
		close(mended)
		if synctest.Wait(); before != 5 || g.Len() != 0 {
			t.Errorf("%d of %d are left", g.Len(), before)
		}
	})
}
