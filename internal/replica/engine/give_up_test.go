package engine

import (
	"context"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

func TestAnEffectGivesUpOnlyAfterTheUpgrade(t *testing.T) {
	inBubble(t, testAnEffectGivesUpOnlyAfterTheUpgrade)
}

func testAnEffectGivesUpOnlyAfterTheUpgrade(t *testing.T) {
	typ := group.Define("quitter", func() *int { return new(int) })
	lost := group.Command0(typ, "lost", func(n *int) (int, error) { *n++; return *n, nil })
	mail := group.Effect(typ, "mail", func(context.Context, group.Caller, string, int) error { return lost.GiveUp() })
	group.Command0WithMeta(typ, "start", func(m group.Meta, _ *int) (int, error) { return 0, mail.Do(m, "", 0) })
	c := newCluster(t, 1, typ)
	c.stop(1)
	c.rules = map[ident.NodeID]uint8{1: feature.Release3}
	c.start(1)
	c.add(ident.Catalog, "quitter", quick, 1)
	c.add(g1, "quitter", quick, 1)
	c.command(g1, behavingCommand("start"))
	c.eventually("the attempt fails", func() bool {
		return strings.Contains(c.logged.String(), "give up into lost: that needs a release after 3")
	})
	c.stop(1)
	c.rules = nil
	c.start(1)
	c.command(g1, behavingCommand("lost"))
	c.eventually("the effect is gone", func() bool { return c.host(1).member(g1).applier.Leadership.Effects().Len() == 0 })
	if n := c.command(g1, behavingCommand("lost"))[0]; n != 3 {
		t.Errorf("two calls and one effect have run the command %d times", n)
	}
}
