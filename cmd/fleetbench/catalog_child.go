package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/raftfleet/raftfleet/fleet/view"
)

// FleetStatus returns what fleetctl status shows.
func (c *child) FleetStatus(_ bool, s *view.Status) (err error) {
	*s, err = c.node.Status(c.ctx)
	return err
}

// GiveUp forgets a node without force, so it stays listed until its replicas are replaced.
func (c *child) GiveUp(node string, _ *bool) error { return c.node.Forget(c.ctx, node, false) }

// Visits selects groups for CheckVisits.
type Visits struct {
	Used   int // the groups below this number have had one visit, and the others none
	Groups []int
}

// CheckVisits queries some groups, and fails if one has the wrong state.
func (c *child) CheckVisits(v Visits, _ *bool) error {
	return forEach(len(v.Groups), func(i int) error {
		name, want := visitorsName(v.Groups[i]), 0
		if v.Groups[i] < v.Used {
			want = 1
		}
		got, err := visitsQuery.Call(c.ctx, c.node, name)
		if err == nil && got != want {
			return fmt.Errorf("%s has had %d visits instead of %d", name, got, want)
		}
		return err
	})
}

// BackUpFile writes a backup of the fleet.
func (c *child) BackUpFile(path string, _ *bool) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	_, err = c.node.Backup(c.ctx, f, view.BackupOptions{})
	return errors.Join(err, f.Close())
}

// RestoreFile restores what BackUpFile has written.
func (c *child) RestoreFile(path string, _ *bool) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = c.node.Restore(c.ctx, f, view.RestoreOptions{})
	return err
}
