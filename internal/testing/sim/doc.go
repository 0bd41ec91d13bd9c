// Package sim runs the real code in a simulated world: disks, clocks and networks that
// fail, and clients that remember every answer.
//
// A run is a function of its seed. One goroutine takes the next event from a queue,
// processes it, and checks its effects. Time, random numbers and faults come from the
// simulator. There are two levels:
//
//   - Groups: each node is a bare engine over a real log on a file system in memory. The run
//     decides who the members of groups are. This is fast, and tests the protocol, the log
//     and snapshots.
//   - Fleets: each node is a whole fleet.Node, with catalog, planner and router. The files
//     fleet_*.go are for this level.
//
// Runs of disk space are fleets with tables on small volumes. They have episodes and invariants of
// their own (space.go, space_check.go). So do runs on a platform, which replaces the machines of a
// fleet (platform.go, platform_check.go), and runs in which an operator follows the runbooks (runbooks.go).
//
// # Seeds
//
// One seed in five simulates objects. Two seeds in seven use settings that let a group stop its
// heartbeats between calls.
//
// From seed 500,000,000,000 on, also in models on the simulator, nodes have no memory for their objects, so most
// replicas are records. A third of these runs have a rolling upgrade from the rules of release 8.
//
// From seed 1,000,000,000,000 on, that no longer holds, and fleets have 11 to 15 nodes, which is too many for
// heartbeats between all pairs. These fleets use copysets, and operators change their limit.
//
// From seed 2,000,000,000,000 on, also in models on the simulator, only three nodes hold the catalog,
// at least two others subscribe to it, and each node caches only two routes, unless the case counts
// round trips. The tests named TestHazard431_… run scripts on such fleets. They stop or replace all
// holders, recover the catalog, and change groups and indexes while a subscriber is away. They must
// catch the planted bugs that name them in mutants/subscribers.go.
//
// # Checks
//
// After every event the run checks what has changed:
//
//   - what is durable: the log reports every record after its sync. The run keeps a model of
//     each member's disk, and every restart must find on the disk what the model has
//     (memberlog.go);
//   - what members claim: a member must not acknowledge, vote for or commit anything that is
//     not on the disks that this takes (network.go, group_model.go);
//   - what is applied: all members apply the same commands, and each snapshot is the state at
//     its index (history.go);
//   - what commands ask for: timers fire once, in order and on time, effects run only for what is
//     committed and until they succeed, and a group that ended itself applies nothing more
//     (requests.go);
//   - what clients are told: acknowledged commands stay, refused ones are never applied, none
//     is applied twice, and reads are linearizable (command.go);
//   - groups that their first command creates and their last one ends: a name has one group at
//     a time, and no command is applied in two of them (fleet_rooms.go);
//   - a bank, with transactions, messages and keys (fleet_bank.go);
//   - rows on disk, which complete each snapshot and do not leak (fleet_rows.go);
//   - objects, while builds are deployed and rolled back: only one run of a command counts, one that
//     fails leaves nothing, and nobody sees what is not committed (objects.go).
//
// Then all faults end, and everything must recover (heal.go, fleet_heal.go). If a fleet
// has made a backup, new nodes then restore it, during faults again (fleet_restore.go).
package sim
