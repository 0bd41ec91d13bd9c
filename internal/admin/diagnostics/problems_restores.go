package diagnostics

import (
	"slices"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// addBackups describes the continuous backup and the incomplete restores.
func (in *Inspector) addBackups(s *view.Status, c *catalog.Machine) {
	var problems []view.Problem
	s.ContinuousBackup, problems = in.ContinuousBackup()
	s.Problems = append(s.Problems, problems...)
	for _, r := range c.Restores().Incomplete() {
		s.IncompleteRestores = append(s.IncompleteRestores,
			view.IncompleteRestore{Backup: r.BackupID(), Names: r.Names, Prefix: r.Prefix, Type: r.Type})
	}
}

// RestoreProblems names the restores that hold something back. Only the leader of the catalog does, so that each is named once.
func (in *Inspector) RestoreProblems() (problems []view.Problem) {
	c := in.Catalog.Load()
	if c == nil || !in.Reconciler.Leads(in.Catalog.Group()) {
		return nil
	}
	for _, r := range c.Restores() {
		p := view.Problem{
			Kind: "restore_incomplete", Thing: r.BackupID(),
			Reason: "the restore of backup " + r.Backup + " is not complete, so its groups do not serve",
			Remedy: "wait for it, or repeat fleetctl backup restore if it was interrupted; to continue without the missing groups use fleetctl backup accept",
		}
		if r.Complete {
			p.Kind, p.Reason = "effects_paused", "the effects of the groups from backup "+r.Backup+" are paused"
			if r.Backup != r.BackupID() {
				p.Reason = "the groups whose effects were paused in backup " + r.BackupID() + " are still paused"
			}
			p.Remedy = "unless this is a rehearsal: fleetctl backup resume-effects"
		}
		named := slices.ContainsFunc(problems, func(o view.Problem) bool { return o.Reason == p.Reason })
		if !named && (!r.Complete || c.HasRestored(r)) {
			problems = append(problems, p)
		}
	}
	return problems
}
