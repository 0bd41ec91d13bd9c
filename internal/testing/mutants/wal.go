package mutants

// walMutants are bugs of the log: what is durable, and what is found again.
var walMutants = []Mutant{
	{
		Name: "done-without-sync", Hazard: 34, File: "internal/storage/wal/writer.go",
		Old: "if err := seg.file.Sync(); err != nil {\n\t\treturn 0, err\n\t}\n\tl.synced", New: "l.synced",
		CaughtBy: simulated,
	},
	{
		Name: "failed-sync-tried-again", Hazard: 31, File: "internal/storage/wal/writer.go",
		Old: "if err := seg.file.Sync(); err != nil {\n\t\treturn 0, err\n\t}\n\tl.synced", New: "if err := seg.file.Sync(); err != nil {\n\t\tif err := seg.file.Sync(); err != nil {\n\t\t\treturn 0, err\n\t\t}\n\t}\n\tl.synced",
		CaughtBy: simulated,
	},
	{
		Name: "torn-record-taken-for-good", Hazard: 29, File: "internal/storage/wal/scan.go",
		Old: "if !soundRecords(records, f.sum) {", New: "if false {",
		CaughtBy: "./internal/storage/wal -run ^TestHazard29_",
	},
	{
		Name: "rot-taken-for-a-torn-tail", Hazard: 29, File: "internal/storage/wal/recover.go",
		Old: "\tif later != 0 {", New: "\tif later == -1 {",
		CaughtBy: "./internal/storage/wal -run ^TestHazard29_",
	},
	{
		Name: "saved-index-gets-a-round-twice", Hazard: 28, File: "internal/storage/wal/index_read.go",
		Old: "round <= x.shards[m.Group%shardCount].round", New: "round < x.shards[m.Group%shardCount].round",
		CaughtBy: "./internal/storage/wal -run ^TestOpenAppliesOnly",
	},
	{
		Name: "saved-index-has-one-position-for-all-shards", Hazard: 28, File: "internal/storage/wal/index_read.go",
		Old: "round <= x.shards[m.Group%shardCount].round", New: "round <= x.shards[shardCount-1].round",
		CaughtBy: "./internal/storage/wal -run ^TestOpenAppliesOnly",
	},
	{
		Name: "saved-index-of-a-lost-history", Hazard: 28, File: "internal/storage/wal/index_read.go",
		Old: "if !r.saved.reached || needsFreed {", New: "if needsFreed {",
		CaughtBy: "./internal/storage/wal -run ^TestTheIndexOfAnotherHistory",
	},
	{
		Name: "saved-index-needs-a-freed-segment", Hazard: 30, File: "internal/storage/wal/index_read.go",
		Old: "if !r.saved.reached || needsFreed {", New: "if !r.saved.reached || needsFreed && false {",
		CaughtBy: "./internal/storage/wal -run ^TestAnIndexThatNeeds",
	},
	{
		Name: "segment-freed-while-it-is-needed", Hazard: 30, File: "internal/storage/wal/forward.go",
		Old: "r.found = len(r.members)", New: "r.members, r.found = nil, 0",
		CaughtBy: "./internal/storage/wal -run ^TestHazard28_30_",
	},
	{
		Name: "old-state-not-copied-forward", Hazard: 30, File: "internal/storage/wal/forward.go",
		Old: "meta := ml.oldestMetaSegment() <= uint32(r.segment.number)", New: "meta := false",
		CaughtBy: "./internal/storage/wal -run ^TestHazard28_30_",
	},
	{
		Name: "folder-not-synced", Hazard: 28, File: "internal/storage/wal/segment.go",
		Old: "if err := l.fs.SyncDir(l.dir); err != nil {\n\t\treturn fmt.Errorf(\"wal: sync folder: %w\", err)\n\t}\n\ts.refs.Store(1)", New: "s.refs.Store(1)",
		CaughtBy: "./internal/storage/wal -run ^TestHazard28_30_",
	},
	{
		Name: "segment-reused-under-its-old-generation", Hazard: 29, File: "internal/storage/wal/segment.go",
		Old: "header: header{l.id, number, l.random(), uint64(old.size)}", New: "header: header{l.id, number, old.generation, uint64(old.size)}",
		CaughtBy: "./internal/storage/wal -run ^TestRecycledBytesAreNeverRecords$",
	},
	{
		Name: "unsynced-tail-relied-upon", Hazard: 31, File: "internal/storage/wal/recover.go",
		Old: "\tif s == nil {\n\t\treturn nil // nothing was ever written", New: "\tif s == nil || s.end > 0 {\n\t\treturn nil // nothing was ever written",
		CaughtBy: simulated,
	},
	{
		Name: "compaction-forgets-the-term", Hazard: 28, File: "internal/storage/wal/batch.go",
		Old: "b.base(kindCompact, m, base, baseTerm, nil)", New: "b.base(kindCompact, m, base, 0*baseTerm, nil)",
		CaughtBy: simulated,
	},
}
