package mutants

const (
	seriesFile = "internal/state/rsm/transaction/series.go"
	directFile = "internal/state/rsm/transaction/direct.go"
	stepsFile  = "internal/state/rsm/transaction/steps.go"
)

// foundByBursts returns a bug that the model finds when many transactions meet in the same objects.
func foundByBursts(name, file, old, new, features string) Mutant {
	return foundByModel("burst-"+name, file, old, new, "Simulator", "bursts,"+features)
}

// seriesMutants are bugs of transactions that share a lock, meet each other's locks, or reuse a key slot.
var seriesMutants = []Mutant{
	foundByBursts("successor-ignores-its-predecessors", stepsFile, "c.commit(&earlier[i])", "_ = earlier[i]", "keys"),
	foundByBursts("commit-drops-the-successors", stepsFile, "c.advance(commit);", "c.advance(false);", "keys"),
	foundByBursts("successor-outlives-its-predecessor", directFile, "if !committed {", "if !committed && false {", "errors"),
	foundByBursts("any-decision-counts-for-the-predecessor", seriesFile, "p.Token == token && token != 0", "token != 0", "keys,errors"),
	foundByBursts("series-goes-on-after-the-end", directFile, "!outcome.Failed && !c.ends)", "!outcome.Failed)", "ending"),
	foundByBursts("series-has-a-key-twice", seriesFile,
		"earlier.ID == head.Transaction() || bytes.HasPrefix(earlier.Key, key.ID[:])",
		"earlier.ID == head.Transaction() || bytes.Equal(earlier.Key, key.ID[:])", "keys"),
	foundByBursts("early-resolve-counts-as-done", "internal/state/rsm/transaction/stage.go",
		"return !slices.Contains(successors, head.Transaction())",
		"return true || !slices.Contains(successors, head.Transaction())", "faults"),
	foundByBursts("read-waits-only-for-the-holder", "internal/replica/engine/applier/published.go",
		"&& !slices.Contains(was.Successors, now.Holder) {", "&& (true || !slices.Contains(was.Successors, now.Holder)) {", "faults"),
	foundByBursts("released-lock-still-votes", "internal/replica/coordinator/poll.go", "if b.Token, b.failed = 0, false; b.mayBeLocked {", "if b.mayBeLocked {", "keys"),
	foundByBursts("failure-of-a-later-participant-wins", directFile, "if !t.Failed || c.Name < t.failedIn {", "if !t.Failed {", "errors"),
	foundByBursts("failure-of-a-later-coordinator-wins", directFile, "if !t.Failed || c.Name < t.failedIn {", "if !t.Failed || c.Name != t.failedIn {", "errors"),
	foundByBursts("earlier-use-of-a-slot-is-applied", "internal/state/rsm/keys/transaction.go",
		"useIn(first.Fingerprint()) < key.Use:", "useIn(first.Fingerprint()) != key.Use:", "transactions"),
	foundByBursts("participant-forgets-the-use-of-a-slot", directFile, "c.Context, key,",
		"c.Context, protocol.Key{ID: key.ID, Brief: key.Brief},", "transactions"),
	foundInThePast("participant-misses-the-commit-time", 341, "internal/state/rsm/transaction/direct_requests.go",
		"} else if outcome.Time != 0 {", "} else if outcome.Time != 0 && len(votes) == 1 {", "bursts"),
}
