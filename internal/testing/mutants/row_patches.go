package mutants

// inRowPatches returns a bug of increments that have only the changed rows. test is the package that catches it.
func inRowPatches(name, file, old, new, test string) Mutant {
	return Mutant{
		Name: name, Hazard: 491, File: file, Old: old, New: new, Level: ByTest, CaughtBy: test + " -run ^TestHazard491_",
		Why: "the tables of the model are too small for patches",
	}
}

var rowPatchMutants = []Mutant{
	inRowPatches("keys-of-rows-on-disk-are-not-noted", "internal/data/rows/layer.go",
		"r.notes.set(space, key)", "_ = r", "./internal/data/rows"),
	inRowPatches("dropped-space-is-not-noted", "internal/data/rows/memory.go",
		"m.notes.drop(space)", "_ = m", "./internal/data/rows"),
	inRowPatches("patch-deletes-unread-rows", "internal/data/rows/keys.go",
		"err := of.Err(); err != nil", "err := of.Err(); err != nil && false", "./internal/data/rows"),
	inRowPatches("changed-keys-outlast-a-snapshot", "internal/replica/engine/changedkeys/changedkeys.go",
		"own == nil || own.sum != e.before", "own == nil", "./internal/replica/engine/changedkeys"),
	inRowPatches("merge-trusts-the-patches", "internal/state/rsm/rowpatch/rowpatch.go",
		"m.rows.Total() != m.want", "false", "./internal/state/rsm/rowpatch"),
	inRowPatches("damaged-patch-is-skipped", "internal/cluster/backup/row_patch.go",
		"c.rows[e.ID].last == c.present", "true", "./internal/cluster/backup"),
	inRowPatches("patch-has-rows-from-after-the-cut", "internal/state/rsm/large.go",
		"s.Cut.Number() >= number", "false", "./fleet"),
	inRowPatches("base-has-two-versions-of-the-rows", "internal/replica/engine/large_state.go",
		"err == nil && large.State != nil", "err == nil && large.State != nil && false", "./fleet"),
	inRowPatches("erase-keeps-changed-keys", "internal/replica/engine/erasure/eraser.go",
		"defer e.host.Forget(g)", "_ = e", "./fleet"),
}
