// Package replay checks that package rsm keeps producing the same bytes. Its test generates histories from seeds,
// plays them through the exported API of rsm.State, and compares a digest of everything that it has seen with the
// digest that an earlier commit recorded.
//
// The test plays the leader, a follower, the courier, the callers and the operator of a few groups, on one goroutine.
// It often sends a request in a phase in which a real node would hold it back, and repeats old requests at any time.
// Any change to the driver changes the histories, so record new digests only with a package rsm that passed before.
//
// A second test plays such histories to check that rsm.Fold gives the snapshot of a replica that applied the entries.
package replay
