package mutants

// groupMutants are bugs of running members: applying, sessions, snapshots, reads.
var groupMutants = []Mutant{
	{
		Name: "duplicate-applied-again", Hazard: 41, File: "internal/state/rsm/apply.go",
		Old: "v != session.VerdictFresh {", New: "v != session.VerdictFresh && v != session.VerdictDuplicate {",
		CaughtBy: simulated,
	},
	{
		Name: "acknowledged-command-applied-again", Hazard: 41, File: "internal/state/rsm/session/sessions.go",
		Old: "case sequence > last.sequence:", New: "case sequence != last.sequence:",
		CaughtBy: simulated,
	},
	{
		Name: "given-up-slot-forgets-its-command", Hazard: 41, File: "internal/state/rsm/session/sessions.go",
		Old: "s.floor = max(s.floor, s.slots[last].sequence)", New: "_ = s.floor",
		CaughtBy: simulated,
	},
	{
		Name: "late-command-gives-up-slots-in-use", Hazard: 41, File: "internal/state/rsm/session/sessions.go", Level: ByTest,
		Old: "last >= n && s.slots[last].sequence < sequence;", New: "last >= n;",
		Why:      "clients in the simulator have few calls under way, and seldom is one overtaken by two others",
		CaughtBy: "./internal/state/rsm/session -run ^TestHazard41_GivenUpSlotsForgetNothing$",
	},
	{
		Name: "overtaken-command-gives-slots-up", Hazard: 41, File: "internal/state/rsm/session/sessions.go", Level: ByTest,
		Old: "if sequence <= s.floor {", New: "if sequence == 0 {",
		Why:      "clients in the simulator have few calls under way, and seldom is one overtaken by two others",
		CaughtBy: "./internal/state/rsm/session -run ^TestHazard41_OvertakenCommandsGiveNothingUp$",
	},
	{
		Name: "command-in-the-last-slot-applied-again", Hazard: 41, File: "internal/state/rsm/session/sessions.go", Level: ByTest,
		Old: "if at < len(s.slots) {", New: "if at < min(len(s.slots), SessionSlots-1) {",
		Why:      "no client in the simulator has 16384 commands under way",
		CaughtBy: "./internal/state/rsm/session -run ^TestHazard41_RetryReturnsTheStoredAnswer$",
	},
	{
		Name: "command-of-expired-session-applied", Hazard: 42, File: "internal/state/rsm/session/sessions.go",
		Old: "if s == nil {\n\t\treturn VerdictExpired, nil", New: "if s == nil {\n\t\treturn VerdictFresh, nil",
		CaughtBy: simulated,
	},
	{
		Name: "first-session-opens-again", Hazard: 91, File: "internal/state/rsm/session/sessions.go",
		Old: "\t\tt.first = 0", New: "\t\t_ = t.first",
		CaughtBy: simulated,
	},
	{
		Name: "recovery-forgets-the-first-session", Hazard: 93, File: "internal/replica/engine/applier/restore.go", Level: ByTest,
		Old:      "state.Begin()",
		New:      "if pool == nil {\n\t\t\tstate.Group++\n\t\t}\n\t\tstate.Begin()",
		Why:      "a group must lose its quorum before its first snapshot, and be recovered",
		CaughtBy: "./internal/replica/engine -run ^TestHazard93_",
	},
	{
		Name: "small-entries-keep-large-memory", Hazard: 95, File: "internal/replica/engine/borrowed/borrowed.go",
		Level: ByTest,
		Old:   "cap(memory.Bytes) <= 4*size", New: "size > 0",
		Why:      "it only costs memory",
		CaughtBy: "./internal/replica/engine -run ^TestHazard95_",
	},
	{
		Name: "message-for-a-former-member-is-taken", Hazard: 36, File: "internal/replica/engine/loop.go",
		Old:      "if msg.To != consensus.MemberID(m.spec.Member) {",
		New:      "if msg.To = consensus.MemberID(m.spec.Member); false {",
		CaughtBy: simulated,
	},
	{
		Name: "hung-leader-goes-on-leading", Hazard: 23, File: "internal/replica/engine/liveness.go", Level: ByTest,
		Old: "h.wal.SyncAge() > diskStall", New: "h.wal.SyncAge() > 1000*diskStall",
		Why:      "in the simulator who waits for a hanging disk asks another node in the end",
		CaughtBy: "./internal/replica/engine -run ^TestHazard23_HungLeaderIsReplaced$",
	},
	{
		Name: "node-that-speaks-again-stays-missed", Hazard: 44, File: "internal/replica/engine/liveness/peers.go", Level: ByTest,
		Old: "p.Heard, p.Down = max(p.Heard, now), false", New: "p.Heard = max(p.Heard, now)",
		Why:      "the node must fall between its group's sleep and its next heartbeat: one seed in thousands",
		CaughtBy: "./internal/replica/engine -run ^TestHazard44_AMessageOfALeaderEndsTheSilenceOfANode$",
	},
	{
		Name: "hung-node-keeps-its-sleeping-groups", Hazard: 137, File: "internal/replica/engine/routes/routes.go",
		Level:    ByTest,
		Old:      "len(b) > MessageHeader && KeepsLeadership(consensus.MessageKind(b[MessageHeader]))",
		New:      "len(b) > MessageHeader",
		Why:      "in the simulator who waits for a hanging disk asks another node in the end",
		CaughtBy: "./internal/replica/engine -run ^TestHazard137_OnlyALeader",
	},
	{
		Name: "paused-node-misses-all-others", Hazard: 121, File: "internal/replica/engine/liveness/peers.go", Level: ByTest,
		Old: "p.Heard = min(now, p.Heard+paused)", New: "_ = paused",
		Why:      "it costs elections, and no result is wrong",
		CaughtBy: "./internal/replica/engine -run ^TestHazard121_APausedNodeMissesNobody$",
	},
	{
		Name: "entry-reused-while-followers-need-it", Hazard: 105, File: "internal/replica/engine/member.go",
		Old: "min(m.core.FirstInMemory(), m.appliedAt+1)", New: "m.appliedAt + 1",
		CaughtBy: "./internal/replica/engine -run ^TestHazard105_",
	},
	{
		Name: "entry-reused-before-it-is-applied", Hazard: 105, File: "internal/replica/engine/send.go",
		Old: "memory.Add(len(ms))", New: "memory.Add(0)",
		CaughtBy: "./internal/replica/engine -run ^TestHazard105_",
	},
	{
		Name: "sessions-expire-by-the-members-clock", Hazard: 42, File: "internal/replica/engine/applier/entry.go",
		Old: "a.current = t", New: "a.current, a.state.Time = t, max(a.state.Time, a.node.Exec.Now().UnixNano())",
		CaughtBy: simulated,
	},
	{
		Name: "time-follows-the-leaders-clock", Hazard: 42, File: "internal/replica/engine/liveness/clock.go",
		Old: "median := clocks[middle]", New: "median := own",
		CaughtBy: "./internal/replica/engine -run ^TestOneWrongClockMovesNoTime$",
	},
	{
		Name: "corrected-clock-still-counts", Hazard: 42, File: "internal/replica/engine/liveness/peers.go", Level: ByTest,
		Old: "case now-p.clockAt <= int64(NodeTimeout):", New: "case true:",
		Why:      "a node must fall silent while its clock is wrong, and return while another one is",
		CaughtBy: "./internal/replica/engine -run ^TestHazard42_AClockThatWasWrongMakesNoMajority$",
	},
	{
		Name: "leader-that-knows-no-clock-serves", Hazard: 58, File: "internal/replica/engine/propose.go",
		Old: "case h.clock.isTooUnsure(info, &m.applier)", New: "case false", Level: ByTest,
		Why:      "a group must be idle for long, and called within a heartbeat after a restart: one seed in thousands",
		CaughtBy: "./internal/replica/engine -run ^TestHazard58_ALeaderThatKnowsNoTimeWaits$",
	},
	{
		Name: "leader-stays-on-a-full-disk", Hazard: 23, File: "internal/replica/engine/step_back.go", Level: ByTest,
		Old: "full := h.wal.Full()", New: "full := false",
		Why:      "disks have room again when a run is judged",
		CaughtBy: "./internal/replica/engine -run ^TestLeadershipLeavesAFullDisk$",
	},
	{
		Name: "snapshot-without-sessions", Hazard: 41, File: "internal/state/rsm/snapshot_head.go",
		Old: "return section.append(s, b)", New: "\nif section.tag == snaphead.SectionSessions {\nreturn session.NewSessions(0, 0).AppendTo(b)\n}\nreturn section.append(s, b)",
		CaughtBy: simulated,
	},
	{
		Name: "snapshot-without-time", Hazard: 15, File: "internal/state/rsm/snaphead/head.go",
		Old: "{f.Index, uint64(f.Time), f.Sealed,", New: "{f.Index, 0, f.Sealed,",
		CaughtBy: "./internal/state/rsm -run ^FuzzSnapshotHead$",
	},
	{
		Name: "snapshot-names-a-later-index", Hazard: 15, File: "internal/replica/engine/applier/snapshot.go",
		Old: "meta := consensus.SnapshotMeta{Index: sn.a.state.Index, Term: sn.a.term,", New: "sn.a.state.Index++\n\tmeta := consensus.SnapshotMeta{Index: sn.a.state.Index, Term: sn.a.term,",
		CaughtBy: simulated,
	},
	{
		Name: "log-given-up-before-the-snapshot-is-durable", Hazard: 28, File: "internal/replica/engine/applier/snapshot.go",
		Old: "sn.a.node.SnapshotWorkers.Push(func() {\n\t\ts, voted := save()", New: "sn.a.events.Saved(meta)\n\tsn.a.node.SnapshotWorkers.Push(func() {\n\t\ts, voted := save()",
		CaughtBy: simulated,
	},
	{
		Name: "log-reset-before-the-snapshot-is-installed", Hazard: 25, File: "internal/replica/engine/snapshot_transfer.go",
		Old:      "\t\tm.install(s, out.Write)\n",
		New:      "\t\tw := out.Write\n\t\tm.whileRunning(func() { m.installed(w, nil) })\n\t\tm.host.snapshotWorkers.Push(func() { m.disk.Commit(s, *w.Install, durable.Vote{}, func(error) {}) })\n",
		CaughtBy: simulated,
	},
	{
		Name: "state-changes-while-it-is-written", Hazard: 15, File: "internal/replica/engine/applier/snapshot.go", Level: ByTest,
		Old: "if inPlace { // now, before the next command changes the state\n\t\ts := save()", New: "if false {\n\t\ts := save()",
		Why:      "in the simulator a snapshot is written in one turn",
		CaughtBy: "./internal/replica/engine -run ^TestLongSnapshotsHoldUpNoOtherGroup$",
	},
	{
		Name: "long-snapshots-hold-up-other-groups", Hazard: 49, File: "internal/replica/engine/applier/encode.go", Level: ByTest,
		Old: "if s.applying && s.back == nil {", New: "if false {",
		Why:      "the simulator has no workers",
		CaughtBy: "./internal/replica/engine -run ^TestLongSnapshotsHoldUpNoOtherGroup$",
	},
	{
		Name: "snapshot-offered-to-a-member-that-could-not-start", Hazard: 49, File: "internal/replica/engine/snapshot_transfer.go", Level: ByTest,
		Old: "if !m.running() || m.fenced != 0 || m.core.Installing()", New: "if m.fenced != 0 || m.core.Installing()",
		Why:      "the simulator has no member that cannot start",
		CaughtBy: "./internal/replica/engine -run ^TestHazard49_MemberThatCouldNotStartHarmsNobody$",
	},
	{
		Name: "unreadable-log-tried-for-ever", Hazard: 33, File: "internal/replica/engine/loop_log.go", Level: ByTest,
		Old: "case now-ml.unreadable > int64(unreadableTimeout):\n\t\tm.fail(err)", New: "",
		Why:      "nothing is answered wrong: the member is only never replaced",
		CaughtBy: "./internal/replica/engine -run ^TestMemberWhoseLogStaysUnreadableIsStopped$",
	},
	{
		Name: "installed-and-not-restored", Hazard: 25, File: "internal/replica/engine/snapshot_transfer.go",
		Old: "m.applier.Restore()\n\tl.touch(m)", New: "l.touch(m)",
		CaughtBy: simulated,
	},
	{
		Name: "lost-leadership-taken-for-a-refusal", Hazard: 41, File: "internal/replica/engine/member.go",
		Old: "m.inflight.FailAll(fmt.Errorf(\"group %q: %w\", m.spec.Name, applier.ErrLeadershipLost))", New: "m.inflight.FailAll(m.notLeader())",
		CaughtBy: simulated,
	},
	{
		Name: "read-answered-before-its-index-is-applied", Hazard: 18, File: "internal/replica/engine/reads/rounds.go",
		Old: "b.index > m.Applied() || b.waitsForDecision", New: "b.waitsForDecision",
		CaughtBy: simulated,
	},
	{
		Name: "lease-read-before-its-index-is-applied", Hazard: 16, File: "internal/replica/engine/reads/lease.go",
		Old: " || index > m.Applied()", New: "",
		CaughtBy: simulated,
	},
	{
		Name: "lease-not-looked-at-again", Hazard: 19, File: "internal/replica/engine/read.go",
		Level: ByTest, Why: "an answer is computed within 0.1 ms in the simulator, and no pause longer than a lease falls in there",
		Old: "return g.LeaseUntil != 0 && h.exec.Monotonic() >= g.LeaseUntil", New: "return false",
		CaughtBy: "./internal/replica/engine -run ^TestAGrantEndsWithItsLease$",
	},
	{
		Name: "answer-outlasts-its-term", Hazard: 19, File: "internal/replica/engine/read.go",
		Level: ByTest, Why: "a member would have to lose and regain the lead while it computes one answer",
		Old: " && now.Term == g.Term", New: "",
		CaughtBy: "./internal/replica/engine -run ^TestAnAnswerOutlastsItsLeaseButNotItsTerm$",
	},
	{
		Name: "first-leader-leads-its-term-again", Hazard: 75, File: "internal/replica/engine/load.go",
		Old:      "\tif err := m.inline.core.Init(",
		New:      "\tif start.LastIndex == 1 && start.State.Term == 1 && start.Rested.Leader == 0 {\n\t\tstart.Leader = spec.FirstLeader()\n\t}\n\tif err := m.inline.core.Init(",
		CaughtBy: "./internal/replica/engine -run ^TestHazard75_",
	},
	{
		Name: "vote-goes-with-the-log", Hazard: 79, File: "internal/replica/engine/durable/member.go",
		Old: "consensus.HardState{Term: s.VoteTerm, Vote: consensus.MemberID(s.Vote), Commit: s.Index}", New: "consensus.HardState{Term: 1, Commit: s.Index}",
		CaughtBy: simulated,
	},
	{
		Name: "snapshot-without-the-vote", Hazard: 79, File: "internal/replica/engine/durable/snapshot.go",
		Old: "Vote: uint64(voted.member),", New: "",
		CaughtBy: simulated,
	},
	{
		Name: "log-deleted-before-the-snapshot-has-it", Hazard: 79, File: "internal/replica/engine/unload.go",
		Old: "saved == rested.Index && m.disk", New: "saved > 0 && m.disk",
		CaughtBy: "./internal/replica/engine -run ^TestHazard70_AShortLog",
	},
	{
		Name: "deleted-log-goes-on", Hazard: 79, File: "internal/replica/engine/durable/member.go",
		Old: "ok = ok && !unlogged; ok", New: "ok",
		CaughtBy: simulated,
	},
	{
		Name: "lease-as-long-as-the-timeout", Hazard: 19, File: "internal/replica/engine/load.go",
		Old: "cc.LeaseNanos = max(1, int64(c.ElectionTimeout-c.LeaseDrift-leaseMarginTicks*h.tick))", New: "cc.LeaseNanos = int64(c.ElectionTimeout + c.LeaseDrift)",
		CaughtBy: "./internal/replica/engine -run ^TestLeaseEndsBeforeMembersMayVote$",
	},
	{
		Name: "grant-serves-another-member", Hazard: 37, File: "internal/replica/engine/read.go",
		Level: ByTest, Why: "nor is a member replaced within that time",
		Old: "g.Member != nil && h.member(grantor(g).spec.Group) != grantor(g)", New: "false",
		CaughtBy: "./internal/replica/engine -run ^TestAGrantIsForOneMember$",
	},
	{
		Name: "failed-write-counts", Hazard: 31, File: "internal/replica/engine/loop_log.go",
		Old: "\tif err != nil {\n\t\tl.host.logFailed(w, err)\n\t\treturn\n\t}\n\tif !w.awaited() {", New: "\tif !w.awaited() {",
		CaughtBy: simulated,
	},
	{
		Name: "full-disk-drops-a-batch", Hazard: 32, File: "internal/replica/engine/loop_log.go",
		Old: "\t\tl.blocked = true\n\t\treturn\n", New: "\t\tl.batch, l.writes = nil, nil\n\t\treturn\n",
		CaughtBy: simulated,
	},
	{
		Name: "busy-log-refuses-everybody", Hazard: 46, File: "internal/replica/engine/loop.go", Level: ByTest,
		Old: "if l.host.wal.Full() || l.held > 0 && l.held+size > submitBytes {", New: "if true {",
		Why:      "a refused command is sent again and does no harm",
		CaughtBy: "./internal/replica/engine -run ^TestHazard46_AFewMayWaitForABusyLog$",
	},
	{
		Name: "gathered-commands-wait-for-the-disk", Hazard: 81, File: "internal/replica/engine/loop.go", Level: ByTest,
		Old: "if len(l.gathering) > 0 && !idle {", New: "if false {",
		Why:      "the commands only take longer",
		CaughtBy: "./internal/replica/engine -run ^TestHazard81_CommandsGatherOnlyWhileOthersCome$",
	},
	{
		Name: "rules-raised-for-members-that-do-not-know-them", Hazard: 55, File: "internal/replica/engine/rules.go", Level: ByTest,
		Old: "known = min(known, h.Health.peers.Of(node).Rules)", New: "_ = node",
		Why:      "all nodes of other seeds run the same program",
		CaughtBy: twoVersions,
	},
	{
		Name: "rules-raised-before-the-last-node-is-upgraded", Hazard: 67, File: "internal/replica/engine/rules.go", Level: ByTest,
		Old: "known = min(known, h.fleetRules())", New: "",
		Why:      "all nodes of simulated fleets run the same program",
		CaughtBy: "./internal/replica/engine -run ^TestHazard67_GroupsWaitForTheLastNode$",
	},
	{
		Name: "recovered-catalog-raises-its-rules-alone", Hazard: 67, File: "internal/replica/engine/rules.go", Level: ByTest,
		Old: "known = min(known, p.Rules)", New: "_ = p",
		Why:      "all nodes of simulated fleets run the same program",
		CaughtBy: "./internal/replica/engine -run ^TestHazard67_ARecoveredCatalogWaitsForTheLastNode$",
	},
	{
		Name: "snapshot-without-rules", Hazard: 55, File: "internal/state/rsm/snaphead/head.go", Level: ByTest,
		Old: "f.Sealed, uint64(f.Rules)}", New: "f.Sealed, 1}",
		Why:      "all nodes of other seeds run the same program",
		CaughtBy: twoVersions,
	},
	{
		Name: "silent-node-wakes-nobody", Hazard: 44, File: "internal/replica/engine/liveness/peers.go",
		Old: "Silent[n] = true", New: "Silent[0] = true",
		CaughtBy: simulated,
	},
	{
		Name: "a-node-speaks-for-another", Hazard: 53, File: "internal/replica/engine/routes/routes.go",
		Level: ByTest, Why: "nodes of the simulator speak for themselves",
		Old: "return ident.NodeID(known.Node) == node", New: "return known.Node != 0",
		CaughtBy: "./internal/replica/engine -run ^TestHazard53_",
	},
	{
		Name: "watcher-is-answered-from-before", Hazard: 56, File: "internal/replica/watch/watch.go", Level: ByTest,
		Old: "now.index == 0 || now.index < p.known.Index", New: "now.index == 0",
		Why:      "the watcher's node drops such an answer, and asks again",
		CaughtBy: "./internal/replica/engine -run ^TestHazard56_",
	},
	{
		Name: "former-leader-keeps-its-watchers", Hazard: 56, File: "internal/replica/engine/member.go", Level: ByTest,
		Old: "\t\tm.applier.Queries.Watched().Fail(m.notLeader())\n", New: "",
		Why:      "the time of a poll ends before a run is judged",
		CaughtBy: "./internal/replica/engine -run ^TestHazard56_PollsEndWithTheLeadership$",
	},
	{
		Name: "a-restored-state-is-called-different", Hazard: 57, File: "internal/replica/engine/applier/checksum.go",
		Old: "head := a.state.ChecksumHead()", New: "head := fmt.Append(a.state.ChecksumHead(), a.restored)",
		CaughtBy: simulated,
	},
	{
		Name: "half-of-the-members-are-a-majority", Hazard: 57, File: "internal/replica/engine/audit/audit.go",
		Level: ByTest, Why: "states never differ in the simulator",
		Old: "case 2*most > voters:", New: "case 2*most >= voters:",
		CaughtBy: "./internal/replica/engine/audit -run ^TestHazard57_OnlyAMajorityIsRight$",
	},
	{
		Name: "log-survives-an-installed-snapshot", Hazard: 5, File: "internal/replica/engine/snapshot_transfer.go",
		Old: "\tl.openBatch().Reset(m.disk.LogKey(), w.Install.Index, w.Install.Term, durable.LogState(w.State))\n",
		New: "\tif r, ok := m.host.wal.Load(m.disk.LogKey()); ok && !m.log.unlogged && r.Last >= w.Install.Index {\n\t\tl.openBatch().Compact(m.disk.LogKey(), w.Install.Index, w.Install.Term)\n\t} else {\n" +
			"\t\tl.openBatch().Reset(m.disk.LogKey(), w.Install.Index, w.Install.Term, durable.LogState(w.State))\n\t}\n",
		CaughtBy: simulated,
	},
}

// twoVersions are seeds in which nodes are upgraded one after another.
const twoVersions = "./internal/testing/sim -run ^TestHazard55_MembersOfTwoVersionsAgree$"

// simulated are the seeds that every change must stand.
const simulated = "./internal/testing/sim -run ^TestGroupsHold$ -groupseeds=300"
