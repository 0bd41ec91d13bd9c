package mutants

const (
	recordsLoop      = "internal/replica/engine/records/loop.go"
	recordsFold      = "internal/replica/engine/records/fold.go"
	simulatedRecords = "./internal/testing/sim -run ^TestHazard293_"
)

// recordMutants are bugs in the work that members do without being loaded.
var recordMutants = []Mutant{
	{
		Name: "record-acknowledges-too-early", Hazard: 293, File: recordsLoop,
		Old:      "l.Driver.Await(Write{w, l.step})",
		New:      "if l.step.Next.Last > l.step.was.Last { l.finish(g, &l.step) }\nl.Driver.Await(Write{w, l.step})",
		CaughtBy: simulatedRecords,
	},
	{
		Name: "record-answers-a-vote-before-it-is-durable", Hazard: 293, File: recordsLoop,
		Old:      "case l.step.Sync:",
		New:      "case l.step.Sync && l.step.Reply.Kind != consensus.MsgVoteReply:",
		CaughtBy: simulatedRecords,
	},
	{
		Name: "record-answers-a-query-without-a-quorum", Hazard: 293, File: "internal/replica/engine/records/polls.go",
		Old: "p.done(false) })", New: "p.done(true) })",
		CaughtBy: "./internal/replica/engine -run ^TestHazard293_",
	},
	{
		Name: "record-answers-a-query-without-its-tail", Hazard: 293, File: "internal/replica/engine/read_record.go",
		Old: "a.LoadCopy(small, u.Index)", New: "a.LoadCopy(small, small.Index)",
		CaughtBy: simulatedRecords,
	},
	{
		Name: "record-answers-from-an-earlier-cached-state", Hazard: 293, File: "internal/replica/engine/residency/states.go",
		Level: ByTest, Why: "a leader replaces its cached state whenever it leaves, unless its node has stopped churning",
		Old: "s != nil && s.version() == v", New: "s != nil",
		CaughtBy: "./internal/replica/engine -run ^TestHazard293_",
	},
	{
		Name: "record-caches-a-state-without-its-end", Hazard: 293, File: "internal/replica/engine/residency/states.go",
		Old: "copy(s[slotHeader:], state)", New: "copy(s[slotHeader:], state[:len(state)-1]) + 1",
		CaughtBy: simulatedRecords,
	},
	{
		Name: "poll-counts-an-earlier-round", Hazard: 293, File: "consensus/poll.go",
		Level: ByTest, Why: "the late answer must arrive during the next poll, after another member was elected",
		Old: "m.Context != p.Round", New: "m.Context > p.Round",
		CaughtBy: "./consensus -run ^TestHazard293_",
	},
	{
		Name: "record-forgets-the-vote-of-its-core", Hazard: 293, File: "internal/replica/engine/unload.go",
		Old: "Vote: m.core.HardState().Vote, LastTerm", New: "LastTerm",
		CaughtBy: simulatedRecords,
	},
	{
		Name: "start-forgets-the-vote-of-a-record", Hazard: 293, File: "internal/replica/engine/resting/resume.go",
		Old: "Vote: consensus.MemberID(logged.State.Vote), ", New: "",
		CaughtBy: simulatedRecords,
	},
	{
		Name: "record-forgets-its-log", Hazard: 293, File: recordsLoop,
		Old: "c.Unlogged = false", New: "c.Unlogged = true",
		CaughtBy: simulatedRecords,
	},
	foundByModel("record-begins-its-log-again", recordsLoop,
		"if s.beginsLog {", "if s.Sync {", "Simulator", "moves,faults"),
	{
		Name: "record-commits-what-it-stores", Hazard: 293, File: "internal/replica/engine/residency/step.go",
		Old: "r.State.Commit, uint8(r.Last-r.State.Commit), r.Round", New: "r.Last, 0, r.Round",
		CaughtBy: simulatedRecords,
	},
	{
		Name: "fold-forgets-the-vote", Hazard: 217, File: recordsFold,
		Old: "logged.State.Term, logged.State.Vote, mark", New: "logged.State.Term, 0, mark",
		CaughtBy: simulatedRecords,
	},
	{
		Name: "fold-deletes-the-log-without-a-snapshot", Hazard: 217, File: "internal/replica/engine/records/rewrite.go",
		Old: "range n.Disk.CommitAll(snapshots)", New: "range make([]error, len(snapshots))",
		CaughtBy: simulatedRecords,
	},
	{
		Name: "fold-keeps-the-term-of-its-snapshot", Hazard: 217, File: recordsFold,
		Old: "u.Index, tail.Term, int64", New: "u.Index, s.Term, int64",
		CaughtBy: simulatedRecords,
	},
	{
		Name: "fold-drops-the-last-entry", Hazard: 217, File: recordsFold,
		Old:      "s = small.Snapshot",
		New:      "s = small.Snapshot\nclear(tail.Entries[max(len(tail.Entries)-1, 0):])",
		CaughtBy: simulatedRecords,
	},
	{
		Name: "record-logs-no-vote", Hazard: 293, File: recordsLoop,
		Old:      "s.writes = s.Sync || ",
		New:      "s.writes = len(s.Entries) > 0 || s.Sync && c.Unlogged || s.Reply.Kind != consensus.MsgVoteReply &&",
		CaughtBy: simulatedRecords,
	},
	{
		Name: "record-begins-its-log-in-a-wrong-term", Hazard: 293, File: recordsLoop,
		Old: "batch.Reset(key, s.was.Last, s.was.LastTerm,", New: "batch.Reset(key, s.was.Last, s.was.State.Term,",
		CaughtBy: simulatedRecords,
	},
	{
		Name: "load-overtakes-a-fold", Hazard: 217, File: "internal/replica/engine/residency/load.go",
		Old: "f.Stage == OnDisk || f.Stage == Writing;", New: "f.Stage <= Folding;",
		Level: ByTest, Why: "a simulated store commits within the step that folds",
		CaughtBy: "./internal/replica/engine -run ^TestHazard217_ALoad",
	},
	{
		Name: "record-misses-an-earlier-timer", Hazard: 294, File: recordsLoop,
		Old: "residency.NoWork, o.At,", New: "residency.NoWork, d.Due,",
		Level: ByTest, Why: "simulated objects have no timer that is far enough away for them to be unloaded",
		CaughtBy: "./internal/replica/engine -run ^TestHazard294_RecordsLearn",
	},
	{
		Name: "log-lacks-the-due-time", Hazard: 294, File: "internal/replica/engine/records/outlook.go",
		Old: "Due: o.Mark.Timer, ", New: "",
		Level: ByTest, Why: "simulated objects have no timer that is far enough away for them to be unloaded",
		CaughtBy: "./internal/replica/engine -run ^TestHazard294_ALeaderLogs",
	},
	{
		Name: "record-forgets-a-pending-effect", Hazard: 294, File: "internal/replica/engine/outlook.go",
		Old: "case m.hasWork():", New: "case false:",
		Level: ByTest, Why: "the simulator calls all groups in the end, which elects their leaders",
		CaughtBy: "./internal/replica/engine -run ^TestHazard294_RecordsTakeOver",
	},
}
