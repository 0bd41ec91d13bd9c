package mutants

// The tests of forgotten rejections.
const (
	rejectionsInAGroup = "./internal/state/rsm -run ^TestHazard485_"
	rejectionsOnANode  = "./internal/testing/integration/calls -run ^TestHazard485_"
	oldClients         = "./internal/admin/httpapi -run ^TestHazard485_"
)

// inRejections returns a bug that forgets a key too early or never, or lets a late attempt through afterward.
func inRejections(name, file, old, new, caughtBy string) Mutant {
	return Mutant{
		Name: name, Hazard: 485, File: file, Old: old, New: new, Level: ByTest, CaughtBy: caughtBy,
		Why: "no seed fills MaxLingering",
	}
}

var rejectionMutants = []Mutant{
	inRejections("rejection-is-forgotten-at-once", "internal/state/rsm/rejections.go",
		"c.Now < due {", "c.Now < due && false {", rejectionsInAGroup),
	inRejections("retry-does-not-renew-its-rejection", "internal/state/rsm/keys/keys.go",
		"c.RenewRejections()", "_ = c", rejectionsInAGroup),
	inRejections("ended-object-forgets-its-rejection", "internal/state/rsm/life.go",
		"s.Ledger.Put(ledger.CounterRejected, nil)", "_ = s", rejectionsInAGroup),
	inRejections("rejection-takes-older-keys-along", "internal/state/rsm/ledger/rejections.go",
		"|| !w.HasAnswers(w.Now) {", "|| true {", rejectionsInAGroup),
	inRejections("success-is-forgotten-among-rejections", "internal/state/rsm/ledger/writer.go",
		"w.Remove(CounterRejected)", "_ = w", rejectionsInAGroup),
	inRejections("forgotten-group-counts-as-ended", "internal/state/catalog/command_end.go",
		"g.OnlyRejections && !e.Effects", "false", rejectionsOnANode),
	inRejections("late-attempt-outlives-its-rejection", "fleet/client/call.go",
		"q.Sent = s.stamp.Load()", "q.Sent = 0", rejectionsOnANode),
	inRejections("old-client-is-served", "internal/admin/httpapi/stream.go",
		`r.Header.Get(callstream.SentHeader) == ""`, "false", oldClients),
}
