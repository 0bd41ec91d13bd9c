package bootstrap

import (
	"context"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// publishRetry is the pause after an attempt to publish the build, and between two looks at the rules of a fleet that is being upgraded.
const publishRetry = time.Second

// KeepBuild runs until ctx ends. It publishes the build of this process whenever the catalog has that of another one, or none.
func (b *Bootstrap) KeepBuild(ctx context.Context) {
	for {
		changed, wait := b.Catalog.Changed(), time.Duration(0)
		switch c := b.Catalog.CurrentView(); {
		case c == nil:
		case !b.takesBuilds(c):
			wait = publishRetry
		case b.mustPublish(c):
			if b.publish(ctx, c); b.mustPublish(c) && !b.Exec.Sleep(ctx, publishRetry/10) {
				return
			}
			wait = publishRetry
		}
		if b.Exec.Await(ctx, wait, changed) != nil {
			return
		}
	}
}

// takesBuilds reports whether the programs of all nodes know catalog.SetBuild. A recovered catalog begins with the first rules.
func (b *Bootstrap) takesBuilds(c catalog.View) bool {
	return !c.Builds().Empty() || feature.Builds.In(feature.Version(b.Versions.RulesOf(c.ID())))
}

// mustPublish reports whether the catalog can take the build of this process, and lacks it.
func (b *Bootstrap) mustPublish(c catalog.View) bool {
	own, _ := b.Starts.Own()
	me, listed := c.Node(b.ID)
	return b.Build != nil && listed && me.Member != 0 && me.Start.Number <= own.Number && (me.Build == nil || me.Boot != b.Boot) && b.takesBuilds(c)
}

func (b *Bootstrap) publish(ctx context.Context, c catalog.View) {
	ctx, cancel := b.Exec.WithTimeout(ctx, rpc.ServeTimeout)
	defer cancel()
	own, _ := b.Starts.Own()
	if _, err := b.Router.ProposeTo(ctx, c.ID(), &catalog.SetBuild{ID: b.ID, Start: own.Number, Boot: b.Boot, Build: b.Build}); err != nil {
		b.Log.Debug("the build is not published yet", "error", err)
		return
	}
	b.Router.CatchUpBriefly(ctx) // so that all nodes hear of it at once
}
