// Package powerfail tests on a real file system what internal/storage/wal, internal/storage/store and internal/storage/rowstore guarantee
// after a power failure. It has only tests, for Linux and root:
//
//	go test -tags powerfail -count=1 -v ./internal/testing/powerfail
//
// This takes two minutes. RAFTFLEET_POWERFAIL=10m runs it longer. RAFTFLEET_SEED chooses
// the order of the writes, but not the times of the failures.
//
// The data folder is on an ext4 image on a loop device. A child process writes to log,
// snapshots and database like a node, and reports what it starts and what became durable. At
// some time the test shuts the file system down without a flush of the journal, which loses
// everything that was not synced. It kills the child, and mounts the image again. Then
// everything that was reported as durable must be intact, and every other write must be there
// completely or not at all, in order. The next child continues with the same folder. The test
// uses the default journal mode, and fast commits.
//
// For tables in Pebble, the child is a whole node. It checks every row when it starts.
//
// As a control, the tests must detect a log, and a store of rows, whose syncs do nothing.
package powerfail
