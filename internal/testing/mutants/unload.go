package mutants

// unloadMutants are bugs of members that are unloaded while they sleep.
var unloadMutants = []Mutant{
	{
		Name: "rested-leader-uses-rounds-again", Hazard: 70, File: "consensus/rest.go",
		Level: ByCore,
		Old:   "c.role, c.round, c.lease.over = Leader, r.Round, r.LeaseOver", New: "c.role, c.lease.over = Leader, r.LeaseOver",
		CaughtBy: "./consensus -run ^TestHazard70_",
	},
	{
		Name: "unloaded-log-is-forgotten", Hazard: 70, File: "internal/replica/engine/applier/restore.go",
		Old: "err = a.replay(last)", New: "a.state.Index = last",
		CaughtBy: "./internal/replica/engine -run ^TestHazard70_",
	},
	{
		Name: "unloaded-sessions-are-forgotten", Hazard: 70, File: "internal/replica/engine/applier/restore.go",
		Old:      "err = a.replay(last)",
		New:      "if s := &a.state; s.Machine() != nil {\n\t\t\tmachine := s.Machine()\n\t\t\ts.Init(s.Identity, *s.Config, s.Index, s.Time)\n\t\t\ts.BeginWith(machine)\n\t\t}\n\t\terr = a.replay(last)",
		CaughtBy: "./internal/replica/engine -run ^TestHazard70_",
	},
	{
		Name: "log-deleted-before-a-deferred-snapshot", Hazard: 217, File: "internal/replica/engine/write_back.go",
		Old: "\tm.loop.leave(m, rested, &", New: "\tm.loop.openBatch()\n\tm.loop.batch.Delete(m.walKey())\n\tm.loop.leave(m, rested, &",
		CaughtBy: "./internal/testing/sim -run ^TestHazard217_",
	},
	{
		Name: "unloaded-follower-acknowledges-too-early", Hazard: 293, File: "internal/replica/engine/follow.go",
		Old: "l.writes.appends = append(l.writes.appends, tailWrite{f.Append, from, msg.To})", New: "l.appended(tailWrite{f.Append, from, msg.To}, true)",
		CaughtBy: "./internal/testing/sim -run ^TestHazard293_",
	},
	{
		Name: "unloaded-follower-forgets-its-vote", Hazard: 293, File: "internal/replica/engine/unload.go",
		Old: "= true, m.core.HardState().Vote", New: "= true, 0",
		CaughtBy: "./internal/testing/sim -run ^TestHazard293_",
	},
	{
		Name: "unloaded-follower-forgets-its-log", Hazard: 293, File: "internal/replica/engine/residency/follow.go",
		Old: "func(c *Common) { c.Unlogged = false }", New: "func(c *Common) {}",
		CaughtBy: "./internal/testing/sim -run ^TestHazard293_",
	},
	{
		Name: "unloaded-follower-misses-an-earlier-timer", Hazard: 294, File: "internal/replica/engine/follow.go",
		Old: " && u.Due <= passive.FirstTimer)", New: ")",
		Level: ByTest, Why: "simulated objects have no timer that is far enough away for them to be unloaded",
		CaughtBy: "./internal/replica/engine -run ^TestHazard294_",
	},
	{
		Name: "messages-load-no-member", Hazard: 71, File: "internal/replica/engine/send.go",
		Old: "return err == nil && msg.To == consensus.MemberID(u.Common.Member) && (u.Open > 0 || !u.Rested().Ignores(msg.To, &msg))", New: "_ = msg\n\treturn false && err == nil",
		CaughtBy: "./internal/replica/engine -run ^TestHazard70_",
	},
	{
		// It looks before and after the load, each is enough.
		Name: "loaded-follower-trusts-a-dead-leader", Hazard: 71, File: "internal/replica/engine/reload.go",
		Old: "if info.Leader == 0 {", New: "if false {",
		Also:     []Change{{Old: "if err == nil && h.Directory.infoOf(g, u).Leader == 0 {", New: "if false {"}},
		CaughtBy: "./internal/replica/engine -run ^TestHazard71_",
	},
	{
		Name: "nobody-hears-of-a-leader-that-cannot-be-loaded", Hazard: 71, File: "internal/replica/engine/reload.go",
		Old: "m.succession.led, m.succession.others = info.Term, config.All()", New: "_ = config",
		Level: ByTest, Why: "a simulated member fails only with its disk, and its node is then restarted",
		CaughtBy: "./internal/replica/engine -run ^TestHazard71_",
	},
	{
		Name: "unloaded-members-use-memory-for-ever", Hazard: 77, File: "internal/replica/engine/memory.go",
		Old: "m.running() && m.pace() != liveness.Leaving", New: "m.pace() != liveness.Leaving",
		CaughtBy: "./internal/replica/engine -run ^TestHazard77_",
	},
	{
		Name: "failed-member-says-that-it-leads", Hazard: 71, File: "internal/replica/engine/load.go", Level: ByTest,
		Old: "info.Failed, info.Role, info.Leader, info.Asleep = m.failed, consensus.Follower, 0, false", New: "info.Failed = m.failed",
		Why:      "only the layers above the engine ask a failed member for the leader",
		CaughtBy: "./internal/replica/engine -run ^TestHazard71_AGroupWhoseLeader",
	},
	{
		Name: "unloaded-leader-needs-no-quorum", Hazard: 71, File: "internal/replica/engine/status.go", Level: ByTest,
		Old: "if h.health.peers.Tally(voters).Quorum() {", New: "if true || h.health.peers.Tally(voters).Quorum() {",
		Why:      "only an operator who recovers groups looks at it before somebody calls the group",
		CaughtBy: "./internal/replica/engine -run ^TestHazard71_AnUnloadedLeader",
	},
	{
		Name: "returned-leader-changes-no-members", Hazard: 71, File: "internal/cluster/reconcile/advance.go", Level: ByTest,
		Old: "\t\tr.queue.add(id, r.Exec.Now())\n\t\treturn askNeedless", New: "\t\treturn askNeedless",
		Why:      "the target must change while the quorum of an unloaded leader is gone, and nobody may call the group later",
		CaughtBy: "./internal/cluster/reconcile -run ^TestHazard71_",
	},
	{
		Name: "failed-leader-wakes-the-others-once", Hazard: 71, File: "internal/replica/engine/reload.go", Level: ByTest,
		Old: "\t\tm.loop.call(func() { s.awaitSuccessor(m, min(2*pause, longestWakePause)) })\n", New: "",
		Why:      "both messages must be lost, and nobody may call the group for long",
		CaughtBy: "./internal/replica/engine -run ^TestHazard71_TheOthersHear",
	},
	{
		Name: "failed-members-wake-each-other-every-second", Hazard: 123, File: "internal/replica/engine/reload.go", Level: ByTest,
		Old: "min(2*pause, longestWakePause)", New: "pause",
		Why:      "it only costs time, and only if there are very many such groups",
		CaughtBy: "./internal/replica/engine -run ^TestHazard123_",
	},
	{
		Name: "loaded-member-misses-the-loss-of-its-leader", Hazard: 125, File: "internal/replica/engine/reload.go", Level: ByTest,
		Old: "m.core.ForgetLeader() // its node", New: "// its node",
		Why:      "the node must be lost within the milliseconds of a load, and the simulator calls all groups in the end",
		CaughtBy: "./internal/replica/engine -run ^TestHazard125_",
	},
	{
		Name: "lost-node-wakes-all-its-groups", Hazard: 89, File: "internal/replica/engine/liveness.go", Level: ByTest,
		Old: "m.core.ForgetLeader()", New: "m.core.Wake()",
		Why:      "it costs much time only if there are very many groups",
		CaughtBy: "./internal/replica/engine -run ^TestHazard89_",
	},
	{
		Name: "failed-disk-wakes-all-groups", Hazard: 89, File: "internal/replica/engine/member.go", Level: ByTest,
		Old: "m.role == consensus.Leader && !m.host.failed.Load() {", New: "m.role == consensus.Leader {",
		Why:      "it costs much time only if there are very many groups",
		CaughtBy: "./internal/replica/engine -run ^TestHazard89_AFailedDisk",
	},
	{
		Name: "groups-that-need-a-leader-wake-at-once", Hazard: 89, File: "internal/replica/engine/liveness.go", Level: ByTest,
		Old: "m.loop.setPace(m, liveness.Leaderless)", New: "m.core.Wake()",
		Why:      "it costs much time only if there are very many groups",
		CaughtBy: "./internal/replica/engine -run ^TestHazard89_GroupsThatNeed",
	},
	{
		Name: "group-without-a-quorum-holds-up-elections", Hazard: 109, File: "internal/replica/engine/unload.go", Level: ByTest,
		Old: "return m == nil || m.info.Load().config == nil || !h.health.peers.LacksQuorum(m.info.Load().config)", New: "return m == nil || true",
		Why:      "the simulator has few groups",
		CaughtBy: "./internal/replica/engine -run ^TestHazard109_",
	},
	{
		Name: "call-elects-no-leader-for-a-sleeping-group", Hazard: 89, File: "internal/replica/engine/propose.go",
		Old: "case info.Asleep && info.Leader == 0:", New: "case false:",
		CaughtBy: "./internal/replica/engine -run ^TestHazard89_",
	},
	{
		Name: "former-leader-gets-no-votes", Hazard: 89, File: "consensus/election.go", Level: ByTest,
		Old: "(c.leader != candidate || c.cfg.LeaseNanos > 0)", New: "candidate != 0",
		Why:      "the next call only takes longer",
		CaughtBy: "./internal/replica/engine -run ^TestHazard89_ALeader",
	},
	{
		Name: "sleeping-group-never-campaigns-after-a-lease", Hazard: 89, File: "consensus/election.go", Level: ByTest,
		Old: "\t\tc.wakeUp() // asleep, it", New: "\t\t// asleep, it",
		Why:      "the simulator calls all groups in the end, which wakes them",
		CaughtBy: "./consensus -run ^TestHazard89_",
	},
	{
		Name: "timer-elects-no-leader-for-a-sleeping-group", Hazard: 58, File: "internal/replica/engine/timers.go", Level: ByTest,
		Old: "(m.role == consensus.Leader || m.core.Leader() == 0) && m.hasDue()", New: "m.role == consensus.Leader && m.hasDue()",
		Why:      "the simulator calls all groups in the end, which elects their leaders",
		CaughtBy: "./internal/replica/engine -run ^TestHazard58_ATimerElects",
	},
	{
		Name: "returned-node-wakes-no-group", Hazard: 119, File: "internal/replica/engine/liveness/behind.go",
		Old: "b.look = true\n\tb.mu.Unlock()", New: "b.mu.Unlock()",
		CaughtBy: "./internal/replica/engine -run ^TestHazard119_AGroupSleeps",
	},
	{
		Name: "woken-leader-takes-a-lost-member-for-complete", Hazard: 119, File: "consensus/sleep.go", Level: ByCore,
		Old: "if slices.Contains(behind, c.nodeOf(p)) {", New: "if behind == nil && slices.Contains(behind, c.nodeOf(p)) {",
		CaughtBy: "./consensus -run ^TestRandomSchedules$",
	},
	{
		Name: "only-the-leader-knows-who-is-behind", Hazard: 119, File: "consensus/sleep.go", Level: ByTest,
		Old: "if c.cfg.Gone != nil {", New: "if false {",
		Why:      "the simulator calls all groups without a leader in the end",
		CaughtBy: "./internal/replica/engine -run ^TestHazard119_TheLeader",
	},
	{
		Name: "restart-forgets-who-is-behind", Hazard: 119, File: "internal/replica/engine/apply.go", Level: ByTest,
		Old: "asleep := info.Asleep &&", New: "asleep := true ||",
		Why:      "the simulator calls all groups without a leader in the end",
		CaughtBy: "./internal/replica/engine -run ^TestHazard119_ARestart",
	},
	{
		Name: "restart-loads-what-has-nothing-to-do", Hazard: 131, File: "internal/replica/engine/unload.go", Level: ByTest,
		Old: "!startLoads && m.disk", New: "saved != m.core.LastIndex() && !startLoads && m.disk",
		Why:      "it only costs time, and only if there are very many such groups",
		CaughtBy: "./internal/replica/engine -run ^TestHazard131_",
	},
	{
		Name: "each-group-that-falls-asleep-costs-a-look-at-all", Hazard: 133, File: "internal/replica/engine/liveness/behind.go", Level: ByTest,
		Old: "return !gone(node) }) { // it is", New: "return !gone(node) }) || true { // it is",
		Why:      "it only costs time, and only if there are very many such groups",
		CaughtBy: "./internal/replica/engine/liveness -run ^TestHazard133_",
	},
	{
		Name: "deletions-use-up-the-reserve", Hazard: 135, File: "internal/replica/engine/reserve.go", Level: ByTest,
		Old: "h.wal.Reserve() > groupReserve", New: "h.wal.Reserve() > 0",
		Also:     []Change{{"wal.Reserve() <= groupReserve", "wal.Reserve() <= 0"}, {"wal.Reserve() - groupReserve", "wal.Reserve()"}},
		Why:      "the disk must be full for long, and thousands of commands must free nothing",
		CaughtBy: "./internal/replica/engine -run ^TestHazard135_",
	},
	{
		Name: "each-load-begins-a-log", Hazard: 135, File: "internal/replica/engine/load.go", Level: ByTest,
		Old: "if m.core.LogDiscarded() {", New: "if m.log.unlogged || m.core.LogDiscarded() {",
		Why:      "the disk must be full for long, and thousands of groups must be called meanwhile",
		CaughtBy: "./internal/replica/engine -run ^TestHazard135_",
	},
	{
		Name: "returned-node-replaces-a-sleeping-leader", Hazard: 119, File: "consensus/sleep.go", Level: ByTest,
		Old: "if c.leader != 0 || c.role != Follower {", New: "if true {",
		Why:      "two nodes must restart while the group sleeps: one seed in two thousand",
		CaughtBy: "./consensus -run ^TestHazard119_AMemberWithout",
	},
	{
		Name: "late-vote-wakes-a-sleeper", Hazard: 44, File: "consensus/rest.go", Level: ByTest,
		Old: "case MsgPreVoteReply, MsgVoteReply:\n\t\treturn true", New: "case MsgPreVoteReply, MsgVoteReply:\n\t\treturn false",
		Why:      "a vote must be under way until the group sleeps: one seed in thousands",
		CaughtBy: "./consensus -run ^TestHazard44_LateRefusalDoesNotWakeAFollower$",
	},
	{
		Name: "unloaded-members-keep-their-log", Hazard: 97, File: "internal/replica/engine/disk.go", Level: ByTest,
		Old: "} else if u != nil && h", New: "} else if u == nil && h",
		Why:      "the simulator's states are too small to be unloaded with a part of the log",
		CaughtBy: "./internal/replica/engine -run ^TestHazard97_",
	},
}
