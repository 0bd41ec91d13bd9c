package undo

import (
	"context"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// freePause is the time between two objects that give up their history, in which the first one's space can come back.
const freePause = 2 * time.Second

// freeSpace has objects drop their history while this node's disk is short, the largest first. A busy object does that by itself, but the history of an
// idle one would make the commands of others fail.
func (u *Undoer) freeSpace(ctx context.Context) {
	asked := make(map[ident.GroupID]bool)
	for {
		changed, wait := u.Router.Catalog.Changed(), time.Duration(0)
		if c := u.Router.Catalog.View(); c != nil && len(c.Histories()) > 0 {
			crowding := u.Maintenance.CrowdingGroups()
			if changed, wait = nil, freePause; len(crowding) == 0 {
				clear(asked)
			}
			for _, id := range slices.DeleteFunc(crowding, func(id ident.GroupID) bool { return asked[id] }) {
				if g, exists := c.GroupByID(id); exists && c.History(g.Type).Kept() {
					a, err := u.ask(ctx, g, protocol.HistoryRequest(protocol.HistoryFree, history.Rewind{}))
					if asked[id] = err == nil && a.Status == protocol.StatusDone; asked[id] {
						break
					}
				}
			}
		}
		if u.Exec.Await(ctx, wait, changed) != nil {
			return
		}
	}
}
