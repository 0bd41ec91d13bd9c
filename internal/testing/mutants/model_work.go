package mutants

// foundInWork returns a bug that the model of background work finds with one theme.
func foundInWork(name string, hazard int, file, old, new, theme string) Mutant {
	search := "./internal/testing/model -run ^TestHazard486_Work$ -theme " + theme + " -seeds 100"
	return Mutant{
		Name: name, Hazard: hazard, File: file, Old: old, New: new, Level: ByModel, Scope: search, CaughtBy: search,
	}
}

const (
	identityFile = "internal/state/rsm/lifecycle/identity.go"
	joinFile     = "internal/state/rsm/schedule/section.go"
	actorFile    = "internal/replica/engine/applier/effects.go"
)

// workMutants are bugs that lose, hide or repeat the work that an object has accepted.
var workMutants = []Mutant{
	foundInWork("work-failed-timer-vanishes", 481, "internal/state/rsm/schedule/stage.go",
		"case keeps && d.State.Timers.CanKeep(t):", "case false:", "timers"),
	foundInWork("work-failing-timer-is-not-reported", 481, "internal/state/timers/failed.go",
		"t.Failure.Count >= failingAfter", "t.Failure.Count >= 100*failingAfter", "timers"),
	foundInWork("work-start-forgets-failed-timers", 481, "internal/replica/engine/applier/due.go",
		"t != nil && mark.Index != 0 {", "t != nil && false {", "timers"),
	foundInWork("work-timer-is-lost-in-silence", 481, "internal/replica/engine/applier/report.go",
		"if a.node.OnTimersLost != nil {", "if false {", "timers"),

	foundInWork("work-stays-with-the-name", 482, "internal/state/rsm/timeline/rewind.go",
		"if change.To == change.From {", "if true {", "rewinds"),
	foundInWork("work-emptied-object-keeps-its-identity", 482, identityFile,
		"if !existed || then ==", "if then ==", "rewinds"),
	foundInWork("work-revived-object-is-its-successor", 482, identityFile,
		"then = former[i].Object", "_ = former[i]", "rewinds"),
	foundInWork("work-revived-object-loses-its-results", 482, identityFile,
		"then = former[i].Object", "then = max(former[i].Object, timers.NoObject)", "rewinds"),
	foundInWork("work-revived-object-gets-the-next-stream", 482, "internal/data/tables/succession.go",
		"case ofChanges && !s.Emptied, last ==", "case !s.Emptied, last ==", "rewinds"),
	foundInWork("work-reply-reaches-another-object", 482, "internal/state/rsm/messages/asker.go",
		"r.Asker != 0 && r.Asker != tagOf(w)", "false", "rewinds"),
	foundInWork("work-revived-object-replaces-its-last-batch", 486, "internal/data/tables/consumer.go",
		"return !c.Keyed && pending(c.Name, stream)", "return false", "rewinds"),
	foundInWork("work-restored-object-loses-its-result", 482, joinFile,
		"if isPendingIn(next, e) {", "if false {", "restores"),
	foundInWork("work-restored-object-loses-its-reply", 482, joinFile,
		"if !feature.Identities.In(rules) {", "if true {", "restores"),

	foundInWork("work-result-over-the-command-limit-repeats", 486, actorFile,
		"return errors.Is(failure, group.ErrCommandTooLarge)", "return false", "results"),
	foundInWork("work-result-over-the-state-limit-repeats", 486, actorFile,
		"return len(command) > limit", "return len(command) > 100*limit", "results"),

	foundInWork("work-new-consumer-skips-idle-objects", 484, "internal/cluster/consumers/visitor.go",
		"s.present && len(s.lacking) == 0", "s.present && len(s.lacking) < 0", "deploys"),
	foundInWork("work-new-consumer-skips-restored-objects", 484, "internal/cluster/consumers/walk.go",
		"g.ID < visit.Older || (g.Loaded && g.ID < visit.Below)", "g.ID < visit.Older", "restores"),
	foundInWork("work-timer-waits-on-a-canary", 486, "internal/replica/engine/evaluate.go",
		"} else if e.timerOffer != nil {", "} else if false {", "deploys"),
	foundInWork("work-payment-repeats-during-a-handover", 486, actorFile,
		"tries < handoverTries &&", "tries < 0 &&", "deploys"),
	foundInWork("work-leadership-returns-to-a-canary", 486, "internal/data/appversion/serve.go",
		"!next.hasTablesOf(now) || !v.mayWriteRows(next, now)", "!next.hasTablesOf(now)", "deploys"),
	foundInWork("work-results-ignore-a-rename", 486, "internal/data/codec/former.go",
		"if len(declaring) == 0 {", "if len(declaring) >= 0 {", "deploys"),
	foundInWork("work-result-loses-a-renamed-field", 486, "group/result_codec.go",
		"case meta.command().Strict || meta.has(feature.FormerNames):", "case meta.has(feature.FormerNames) && false:",
		"deploys"),
	foundInWork("work-large-result-loses-a-renamed-field", 486, "internal/data/codec/former.go",
		"e.refused[name] || (f.omitted", "e.refused != nil || (f.omitted", "deploys"),
	foundInWork("work-stored-value-loses-a-renamed-field", 486, "group/atomically.go",
		"format = format.Inheriting(key.of.storedCodecs())", "_ = key.of", "deploys"),
}
