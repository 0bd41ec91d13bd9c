// Package rsm is the replicated state of a group: its machine or object, sessions, timers, effects and settings. An entry goes in, and
// an Output for each of its commands comes out. The engine, the recovery of a group and package grouptest all run it.
//
// The package is pure: it has no clock, disk, network or lock. Queries may run at the same time as each other. The caller runs
// everything else one at a time.
//
// Apply decides only by the entry and the state, so all members decide the same. A state machine's entries hold commands, which each
// member runs. An object's entries hold results: the leader gets them from Evaluate, which leaves the replicated state as it was.
//
// [State] applies entries, and writes and reads snapshots. Its parts [Object], [Ledger], [Cut] and [Build] answer the questions about their own data.
//
//	state.go apply.go outbox.go     the state, entries, and what commands ask for
//	object.go evaluate.go           objects
//	tables.go snapshot_rows.go      their tables
//	history.go as_of.go             writing and reading their history
//	rewind.go changes.go            rewinding them; what operators see of the history
//	sessions.go                     each command is applied once
//	ledger.go request.go linger.go  what a group owes to others, and how they ask for it
//	inherit.go                      how the next group of a name takes that over
//	keys.go messages.go             keys of callers; messages between groups
//	transaction.go cut.go           transactions; backups that are consistent for both
//	batch.go snapshot.go result.go  the formats of entries, snapshots and answers
//	rules.go                        versions of all this
package rsm
