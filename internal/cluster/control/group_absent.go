package control

import (
	"context"
	"errors"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// FirstPresent returns "" if there was one moment during the call at which none of some names had a living group.
// Otherwise it returns one of the names.
//
// A group is created or woken only after the catalog has recorded that. So it is enough to find each name absent, and
// then to see that the catalog has no later group or life for any of them, at one index.
func (ctl *Groups) FirstPresent(ctx context.Context, names []string) (present string, err error) {
	if len(names) == 0 {
		return "", nil
	}
	_, err = ctl.Router.Retry(ctx, func(ctx context.Context) (_ []byte, err error) {
		present, err = ctl.firstPresent(ctx, names)
		return nil, err
	})
	return present, err
}

// A lastLife is what the group of a name has said about itself. It is zero if the name has no group.
type lastLife struct {
	group ident.GroupID
	life  uint64
}

func (ctl *Groups) firstPresent(ctx context.Context, names []string) (string, error) {
	lives, before := make([]lastLife, len(names)), ctl.Catalog.Load()
	err := ctl.Exec.Each(len(names), len(names), func(i int) error {
		reply, err := ctl.Router.Locate(ctx, names[i]) // it catches up before it reports no group
		if err == nil && reply.Group != 0 {
			lives[i].group = reply.Group
			lives[i].life, err = ctl.askLife(ctx, &catalog.Group{ID: reply.Group, Name: names[i]})
		}
		if errors.Is(err, group.ErrNoGroup) {
			return nil
		}
		return err
	})
	whole := ctl.Catalog.Load()
	var c catalog.Records = whole
	asked := slices.ContainsFunc(lives, func(l lastLife) bool { return l.group != 0 })
	if err == nil && (asked || whole == nil || whole != before) {
		c, err = ctl.Router.Records(ctx, catalog.Wanted{Names: names})
	}
	if err != nil {
		return "", err
	}
	for i, g := range c.FindAll(names) {
		switch last := lives[i]; {
		case g == nil:
		case g.ID != last.group || last.life%2 == 0:
			return names[i], nil
		case g.Life > last.life:
			if !g.Lingers() { // the node that has begun to wake it may have stopped, and the caller would keep finding it absent
				_ = ctl.wake(ctx, g, g.Life)
			}
			return names[i], nil
		}
	}
	return "", nil
}
