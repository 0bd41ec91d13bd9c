package control

import (
	"cmp"
	"context"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/cluster/backup/series"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// SeriesFleet describes the fleet for the writer of continuous backups.
func (ctl *Backups) SeriesFleet() series.Fleet {
	c := ctl.Catalog.View()
	if c == nil {
		return series.Fleet{}
	}
	self, known := c.Node(ctl.ID)
	return series.Fleet{
		History: backup.History{Fleet: ctl.Peers.Gossip.Self().Fleet, Restored: c.Restored()}, Catalog: c.ID(),
		Setting: c.Settings()[series.SettingKey], Upgraded: ctl.Versions.FleetHas(feature.ContinuousBackups),
		Active: known && self.State == placement.Active, Holder: !c.Partial(),
		Unfit: ctl.unfit(c),
	}
}

// unfit says why a backup would have only a part of the fleet, or only a part of an operator's change.
func (ctl *Backups) unfit(c catalog.View) string {
	switch restores := c.Restores().Incomplete(); {
	case len(restores) > 0:
		return "the restore of backup " + restores[0].BackupID() + " is not complete"
	case c.Rewind().Stage != catalog.RewindOver:
		return "a rewind is running"
	case c.ID() != ctl.Catalog.Group() || len(ctl.Awaited(c)) > 0:
		return "the recovered catalog may still lack groups"
	}
	return ""
}

// Gone reports whether a node is down or out of service.
func (ctl *Backups) Gone(id ident.NodeID) bool {
	c := ctl.Catalog.View()
	if c == nil {
		return true
	}
	node, known := c.Node(id)
	inService := known && node.State != placement.Inactive && node.State != placement.Dead
	return !inService || (id != ctl.ID && !ctl.Peers.Hears(id))
}

// SwapWriter changes the record of the writer, unless another node has changed it.
func (ctl *Backups) SwapWriter(ctx context.Context, old, next string) error {
	ctx, cancel := ctl.Router.WithTimeout(ctx)
	defer cancel()
	_, err := ctl.Router.Propose(ctx, &catalog.SwapSetting{Key: series.SettingKey, Old: old, New: next})
	return cmp.Or(err, ctl.Router.CatchUp(ctx))
}
