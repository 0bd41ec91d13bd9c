// Package rsm is the replicated state of a group: its machine or object, sessions, timers, effects and settings. An entry goes in, and
// an Output for each of its commands comes out. The engine, the recovery of a group and package grouptest all run it.
//
// The package is pure: it has no clock, disk, network or lock. Queries may run at the same time as each other. The caller runs
// everything else one at a time.
//
// Apply decides only by the entry and the state, so all members decide the same. A state machine's entries hold commands, which each
// member runs. An object's entries hold results: the leader gets them from Evaluate, which leaves the replicated state as it was.
//
// This package has [State], and the loops that evaluate an entry, apply it, and write a snapshot. The features are in its subpackages.
// DESIGN.md describes how they fit together.
package rsm
