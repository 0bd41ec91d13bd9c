package mutants

const (
	recordsAreLikeCores = "./consensus -run ^TestRandomSchedules$"
	foldsAreLikeLoads   = "./internal/testing/replay -run ^TestHazard293_"
)

// recordRuleMutants are bugs in the rules by which a member follows, votes and folds its log without being loaded.
var recordRuleMutants = []Mutant{
	{
		Name: "record-votes-without-a-sync", Hazard: 9, File: "consensus/record.go",
		Level: BySearch, Scope: "elections",
		Old:      "s.Installs || next.Term != r.State.Term || next.Vote != r.State.Vote",
		New:      "s.Installs || next.Term != r.State.Term && next.Vote == 0",
		CaughtBy: "./internal/testing/explore -run ^TestExhaustive$/^elections$",
	},
	{
		Name: "record-acknowledges-without-a-sync", Hazard: 293, File: "consensus/record.go",
		Level: BySearch, Scope: "replication",
		Old:      "s.Sync = len(s.Entries) > 0 || ",
		New:      "s.Sync = ",
		CaughtBy: "./internal/testing/explore -run ^TestExhaustive$/^replication$",
	},
	{
		Name: "record-votes-twice-in-a-term", Hazard: 293, File: "consensus/record.go",
		Level: BySearch, Scope: "all-messages",
		Old:      "r.State.Vote == 0 || r.State.Vote == m.From",
		New:      "m.Term == r.State.Term",
		CaughtBy: "./internal/testing/explore -run ^TestExhaustive$/^all-messages$",
	},
	{
		Name: "record-votes-for-an-older-log", Hazard: 293, File: "consensus/record.go",
		Level:    ByCore,
		Old:      " && atLeastAsNew(m.Index, m.LogTerm, r.Last, r.LastTerm)",
		New:      "",
		CaughtBy: recordsAreLikeCores,
	},
	{
		Name: "record-votes-despite-a-promise", Hazard: 293, File: "consensus/record.go",
		Level:    ByCore,
		Old:      "free && r.PromiseTicks == 0 && ",
		New:      "free && ",
		CaughtBy: recordsAreLikeCores,
	},
	{
		Name: "record-votes-despite-its-leader", Hazard: 293, File: "consensus/record.go",
		Level: BySearch, Scope: "pre-vote",
		Old:      "if r.Leader != 0 && !handedOver || ",
		New:      "if r.Leader != 0 && !handedOver && m.Term == r.State.Term || ",
		CaughtBy: "./consensus -run ^TestHazard293_",
	},
	{
		Name: "record-appends-behind-another-log", Hazard: 293, File: "consensus/record.go",
		Level: BySearch, Scope: "figure-8",
		Old:      "if !r.shares(m.Index, m.LogTerm) {",
		New:      "if m.Index > r.Last {",
		CaughtBy: "./internal/testing/explore -run ^TestExhaustive$/^figure-8$",
	},
	{
		Name: "record-commits-beyond-the-message", Hazard: 12, File: "consensus/record.go",
		Level:    ByCore,
		Old:      "min(m.Commit, end))",
		New:      "m.Commit)",
		CaughtBy: recordsAreLikeCores,
	},
	{
		Name: "record-commits-an-entry-that-is-not-shared", Hazard: 12, File: "consensus/record.go",
		Level: ByTest, Why: "a correct leader's heartbeat commits only what the follower has acknowledged",
		Old:      "commits && !r.shares(m.Commit, m.LogTerm)",
		New:      "commits && m.Commit > r.Last",
		CaughtBy: "./consensus -run ^TestHazard293_",
	},
	{
		Name: "record-hides-a-diverged-log", Hazard: 293, File: "consensus/record.go",
		Level: ByTest, Why: "most members must be rolled back, and elect a leader for a term that had one",
		Old:      "term == r.LastTerm && (index == r.Last || index < r.Last && term == r.State.Term)",
		New:      "index == r.Last && term == r.LastTerm || index < r.Last && r.LastTerm == r.State.Term",
		CaughtBy: "./consensus -run ^TestHazard293_",
	},
	{
		Name: "fold-skips-an-empty-entry", Hazard: 293, File: "internal/state/rsm/fold.go",
		Level: ByTest, Why: "seeds seldom run for long enough to fold a tail and load the result",
		Old:      "s.Pass(s.Index + 1)",
		New:      "continue",
		CaughtBy: foldsAreLikeLoads,
	},
	{
		Name: "fold-forgets-the-rows", Hazard: 293, File: "internal/state/rsm/fold.go",
		Level: ByTest, Why: "seeds seldom run for long enough to fold a tail and load the result",
		Old:      "s.Object = object.Restored(data, store)",
		New:      "_ = store\n\ts.Object = object.Restored(data, nil)",
		CaughtBy: foldsAreLikeLoads,
	},
	{
		Name: "fold-applies-any-entry", Hazard: 294, File: "internal/state/rsm/fold.go",
		Level: ByTest, Why: "only a member that was unloaded on a full disk has such an entry in its tail",
		Old:      "case !logentry.IsOrdinary(entry):",
		New:      "case !logentry.IsOrdinary(entry) && len(entry) < 2:",
		CaughtBy: "./internal/state/rsm -run ^TestHazard294_",
	},
}
