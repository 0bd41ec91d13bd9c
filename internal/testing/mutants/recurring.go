package mutants

const notSimulated = "the simulated applications have no tokens, list no timers, let none recur, and never give up"

const failingTimers = "timers,errors,longwaits"

// recurringMutants are bugs of recurring, failed and listed timers, of effects that give up, and of the names of
// tokens.
var recurringMutants = []Mutant{
	{
		Name: "timers-of-other-commands-are-listed", Hazard: 58, File: "internal/state/timers/list.go", Level: ByTest,
		Old: "if timer.Operation == operation {", New: "if timer.Operation <= operation {",
		Why: notSimulated, CaughtBy: "./group/grouptest -run ^TestCommandsListTheirTimers",
	},
	{
		Name: "failed-timer-is-dropped", Hazard: 481, File: "internal/state/rsm/schedule/stage.go", Level: ByModel,
		Old: "case keeps && d.State.Timers.CanKeep(t):", New: "case keeps && !d.State.Timers.CanKeep(t):",
		Scope: inModel("Grouptest", failingTimers), CaughtBy: inModel("Grouptest", failingTimers),
	},
	{
		Name: "next-leader-reports-no-loss", Hazard: 481, File: "internal/replica/engine/applier/report.go", Level: ByTest,
		Old: "t.leads || t.Batch != nil", New: "t.Batch != nil",
		Why:      "no leader of the model fails just as it loses a timer",
		CaughtBy: "./internal/replica/engine -run ^TestHazard481_TheNextLeaderReportsALossThatItCommits",
	},
	{
		Name: "timer-is-on-two-pages", Hazard: 58, File: "internal/state/timers/list.go", Level: ByTest,
		Old: "compareSlots(timer, after) <= 0", New: "compareSlots(timer, after) < 0",
		Why: notSimulated, CaughtBy: "./internal/state/timers -run ^TestPagesHaveEachTimerOnce",
	},
	{
		Name: "recurring-timer-drifts", Hazard: 58, File: "internal/state/timers/recurring.go", Level: ByTest,
		Old: "wait := t.Phase - now%t.Every", New: "wait := t.Every",
		Why: notSimulated, CaughtBy: "./internal/state/rsm -run ^TestARecurringTimerKeepsItsTimes",
	},
	{
		Name: "recurring-timer-catches-up", Hazard: 58, File: "internal/state/timers/recurring.go", Level: ByTest,
		Old: "wait := t.Phase - now%t.Every", New: "now = t.At\n\twait := t.Phase - now%t.Every",
		Why: notSimulated, CaughtBy: "./internal/state/rsm -run ^TestARecurringTimerKeepsItsTimes",
	},
	{
		Name: "snapshot-without-the-age-of-effects", Hazard: 59, File: "internal/state/rsm/schedule/section.go", Level: ByTest,
		Old: "AppendVarint(dst, e.Since)", New: "AppendVarint(dst, 0)",
		Why: notSimulated, CaughtBy: "./internal/state/rsm -run ^TestOnlyAPendingEffectGivesUp",
	},
	{
		Name: "effect-gives-up-twice", Hazard: 59, File: "internal/state/rsm/schedule/serve.go", Level: ByTest,
		Old: "\td.CancelEffect(effect.Action, effect.Key)\n", New: "",
		Why: notSimulated, CaughtBy: "./internal/state/rsm -run ^TestOnlyAPendingEffectGivesUp",
	},
	{
		Name: "effect-gives-up-into-the-next-group", Hazard: 60, File: "internal/state/rsm/schedule/serve.go", Level: ByTest,
		Old: "!s.Effects.IsAttached(effect)", New: "!s.Effects.IsAttached(effect) && effect.Key == \"-\"",
		Why: notSimulated, CaughtBy: "./group/grouptest -run ^TestAnEffectGivesUp",
	},
	{
		Name: "step-claims-a-token", Hazard: 261, File: "internal/state/rsm/transaction/steps.go", Level: ByTest,
		Old: "if !steps.SetToken(r.Token) {", New: "if steps[0].Token != \"\" || !steps.SetToken(r.Token) {",
		Why: notSimulated, CaughtBy: "./internal/state/rsm -run ^TestATokenCountsOnly",
	},
}
