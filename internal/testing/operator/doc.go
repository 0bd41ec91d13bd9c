// Package operator checks the commands of fleetctl together. A seed generates a sequence of imports, exports, queries, edits, rewinds,
// backups, restores, erases and deploys. They run against real nodes in virtual time, often while callers create, change and end objects.
//
// The main invariant is that a command that exits with 0 has done what it printed. After each step, all objects are read through the
// application's own query, and compared with a specification. A command may only fail for a reason that the specification expects.
//
// The nodes have their own goroutines, so a seed fixes the steps, but not how the callers interleave with them.
//
//	run.go         the sequence of steps, and how a command is run
//	tally.go       the counts of a search, and the caps on what it excuses
//	app.go         the application, in each of its versions
//	spec.go        the specification of its data
//	values.go      generated names and rows
//	nodes.go       the fleet
//	callers.go     the calls that race with a command
//	cut.go         which outcomes of such a race are legal
//	indexes.go     global indexes, which the odd seeds above 1,000 have
//	duplicates.go  what imports and restores say about their keys
//	files.go       reading and writing CSV, JSON Lines and SQLite
//
// Each of the other files has one kind of step. The test is in cmd/fleetctl, since a main package cannot be imported.
package operator
