// Package engine runs the replicas of one node: the members of all groups that the node hosts.
//
// A Host has a few event loops. Each owns many members and drives their Raft cores. It collects the writes of all members into one
// batch of the log, and the messages to each node into one write to the network. A group with nothing to do sleeps: it needs no timer,
// no message and no goroutine. The caller decides where members belong: it calls Start and Destroy, and on the leader Change and Transfer.
//
// Other packages hold only the parts of a Host that they use, such as Calls, Lifecycle or Directory. parts.go describes them all.
//
// This package has the event loops, and what they decide. The other state has owners below it, which know neither a Host nor a member.
// The comment of each says which goroutines may use it:
//
//	applier    the replicated state, and all that runs the program's code on it
//	durable    a member's record and snapshot in the store
//	residency  which members are in memory, what stays of the others, the bound on their memory
//	liveness   which nodes are up, slow or full; the time of groups; which members tick, are quiet or sleep
//	inflight   the callers and the memory of entries that are under way
//	audit      the comparison of the members' checksums
//	reads      the rounds of linearizable queries, their barrier, and grants under a lease
//	roster     what members publish about themselves, and which of them are awake
//	saving     the snapshots of members that are unloaded, or whose node closes
//	damage     which members must not run because of their data
//	cpu        the CPU time of the process, and its waits for a CPU
//	routes     the node of each member of a group
//	traffic    the load of groups, and trouble: what operators must know of them
//
// So has each feature that needs little of a member. It declares that as a small interface or a few functions:
//
//	records    the work that members do without being loaded, see RECORDS.md
//	catchup    what a returned node has missed, and tenure: what a stopped process has led. See RESTARTS.md
//	held       unloaded members that move in batches without being loaded
//	resting    members that begin as unloaded ones, after a restart or from a seed
//	progress   waiting until the members of a group have caught up
//	queue      the proposals that wait for the next entry, and their order
//	parked     direct transactions that wait for their participants
//	cleanup    receipts that wait for an entry, and when stored answers expire
//	erasure    the removal of deleted data from the node's files
//	builds     what a group may do while its nodes run different builds
//	handover   transfers of leadership, and to whom
//	reserve    who may still write while disks are full
//
// Where to start reading:
//
//	lifecycle.go load.go           starting, resuming and destroying members
//	propose.go read.go inbox.go    the way of commands and queries to the event loop
//	loop.go loop_log.go send.go    the event loop, its writes to the log, its messages
//	apply.go evaluate.go           what passes between the event loop and the applier
//	pace.go unload.go reload.go    when a member sleeps, leaves the memory and comes back
//	ledger.go direct.go            the admission of requests, and direct transactions
//	state.go export_unsafe.go      the state as a stream, also of a group without a quorum
package engine
