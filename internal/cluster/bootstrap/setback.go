package bootstrap

import (
	"context"
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/replica/engine/damage"
	"github.com/raftfleet/raftfleet/internal/storage/rollback"
)

// RecordStart compares the parts of the data folder, and then records this start in both.
func (b *Bootstrap) RecordStart(ctx context.Context) (err error) {
	if err := b.OpenRestored(); err != nil {
		return err
	}
	if b.Guard, err = rollback.Open(ctx, b.Exec, b.Store, b.Wal, b.Restored != ""); err != nil {
		return fmt.Errorf("fleet: open %s: %w", b.Folder, err)
	}
	if err := b.OpenStarts(b.Guard.LastStarts()); err != nil {
		return err
	}
	own, _ := b.Starts.Own()
	if err := b.Guard.Started(ctx, own); err != nil {
		b.Log.Warn("this start of the node is not in its log yet", "error", err)
	}
	return nil
}

// MarkSetBack stops the members that may have forgotten something, before any of them runs.
func (b *Bootstrap) MarkSetBack() error {
	found := b.Guard.Finding()
	own, _ := b.Starts.Own()
	b.Lifecycle.SetWitness(b.Guard)
	switch {
	case found != rollback.None:
		b.Lifecycle.SetTrust(damage.TrustNone)
	case own.Number > 1:
		b.Lifecycle.SetTrust(damage.TrustNoLead)
	}
	if b.Restored != "" {
		accepted, err := b.Lifecycle.AcceptSetBack(b.Exec)
		if accepted > 0 {
			b.Log.Warn("members whose data went back in time go on with it, because the folder counts as restored", "members", accepted)
		}
		return err
	}
	if found <= rollback.Unrecorded {
		return nil
	}
	marked, err := b.Lifecycle.MarkSetBack(b.Exec, found == rollback.Log)
	if err != nil {
		return err
	}
	b.Log.Error("a part of the data folder went back in time; the members that may have forgotten something are rebuilt from their groups",
		"dir", b.Folder, "reason", found.String(), "members", marked)
	b.Events.Add(view.Event{Kind: "folder_set_back", Node: b.Name, Detail: found.String() + ": members that may have forgotten something are rebuilt"})
	return b.Guard.Set(rollback.Unrecorded)
}

// AllRecorded is called when every member that the catalog listed for this node before its start has a record.
func (b *Bootstrap) AllRecorded() error {
	if b.Guard.Finding() != rollback.None {
		if err := errors.Join(b.Lifecycle.DeleteOrphans(), b.Guard.Set(rollback.None)); err != nil {
			return err
		}
	}
	b.Lifecycle.SetTrust(damage.TrustNew)
	return nil
}
