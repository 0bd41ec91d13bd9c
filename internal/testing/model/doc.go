// Package model checks that features work in every combination. It has an executable specification of what a caller may see, and a generator of
// applications and histories that are run against the product.
//
//	spec.go      what a call does, and what happens by itself
//	latitude.go  what a fleet may do beside that
//	check.go     the search for worlds of the specification that explain a run
//	generate.go  the case of a seed; shrink.go makes one smaller
//	app.go       a case as a program that uses package group
//	run.go       takes a Target through a case
//	tables_*.go  the same for tables, indexes, streams and consumers
//	edits.go     the same for the edits and imports of operators
//	functions_*.go  the same for transaction functions
//	creation.go  the same for explicit creation
//	finishes.go  the same for effects that end with a command
//	driver/      the run loop, the search and the shrinker of all models
//	rig/         their interface to a fleet; simulated.go makes a Target of it
//
// Messages, timers and concurrent calls have no fixed order. So the check keeps all worlds that are possible so far, and each observation removes those
// that do not fit. After a rest of a few minutes it also removes those in which something is overdue.
//
// # Documented differences
//
// A key, a transaction of one step, hooks, a restore and the way to the fleet change nothing that a program sees, except:
//
//   - Limits. A key needs room among the group's keys. With a key or in a transaction a result has at most 1 MiB, and in a reply 256 KiB. State
//     machines take no part in transactions. JSON has no NaN, so over HTTP such a result is an unknown outcome.
//   - Error wrappers. The error of a step comes in a StepError, and over HTTP as text. Only what it matches and its outcome are compared.
//   - RemoveAfter. A query is a use, so it can make a group last longer. So can the attempts of a message that waits.
//   - Hooks. The model does not observe them.
//   - After a restore, what happened during the backup may be undone. Effects may run again, and those that are started again have other ids.
//   - MaxGroups. A fleet also counts groups that have just ended, and empty ones whose first caller has died. It lists the empty ones too.
//
// # What it leaves out
//
// While builds are mixed, a call that one of them cannot serve may be refused: the model does not ask for a handover.
// It has no large clock errors, removals or recoveries, and checks no time below its patience. The simulator and the
// tests of package fleet do.
//
// Of tables it leaves out the limits, keys other than integers, migrations, and duplicates that a new unique index meets. Both builds have the same
// tables, streams and consumers. Package deploys has the builds that differ in these.
package model
