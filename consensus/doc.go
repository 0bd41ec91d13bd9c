// Package consensus implements one member's part in the Raft protocol as a pure state machine: values go in, values come out.
// It uses no files, sockets, clocks, goroutines or loggers, and two members with the same input behave the same.
//
// It has elections with pre-vote and quorum checks, pipelined replication, membership changes by joint consensus with learners,
// leadership transfer, linearizable reads with and without a lease, snapshots, and sleep for groups that have nothing to do.
// A group elects a leader whenever a majority of its voters can reach each other; during a membership change, that is a majority of
// both the old and the new voters. In rare cases this leader is a learner, which hands over to a voter with its first commit.
// Section numbers in the code refer to Ongaro's thesis, or to the paper where it says so.
//
// # Tasks
//
// Programs that use package fleet do not need this package. To drive a member yourself:
//
//   - Create it with [New], from a [Config], a [Storage] and its [Start].
//   - Feed it time with [Core.Tick], messages with [Core.Step], and commands with [Core.Propose].
//   - Carry out each [Output], as the next section describes.
//   - Keep a follower that is seldom used as a [Record], which needs no Core for its ordinary work.
//   - Encode messages for the network with [AppendMessage] and [DecodeMessage].
//
// # Duties of the caller
//
//  1. Use a Core from one goroutine at a time. After any number of calls, take an Output as long as HasOutput, and do what it
//     says.
//  2. Send Messages at once, before or while the Write becomes durable. They may be lost, duplicated, delayed and reordered, but
//     not changed.
//  3. Write to the disk in the order of the tickets, each Write completely or not at all. Report them in that order with
//     Persisted; one report may stand for several. A Write without a ticket may be left out, but must not overtake one.
//  4. The Entries of a Write replace everything in the durable log from the first of them on. Write State, if it changed,
//     together with them.
//  5. For a Write with Install: make the snapshot durable; then write, in one step, the State and an empty log after the
//     snapshot; then restore the state machine; then call Persisted. Entries that were handed out earlier must be
//     applied or dropped before the machine is restored.
//  6. Apply Committed entries in order, each once, and report them with Applied. A leader's caller recognizes its proposal by
//     index and term.
//  7. When Changed shows that a leader's term or role has ended, its proposals may or may not be committed, and its reads are
//     not answered.
//  8. Call Tick at a regular interval unless Asleep. Do not tick or deliver to a member whose disk hangs, so that others elect
//     a leader.
//  9. Describe a snapshot by ConfigurationAt its index, and make it durable before Compact. Only then give up the durable log.
//  10. Send each member of NeedSnapshot the body of the newest snapshot together with SnapshotMessage. The receiver steps the
//     message when the body is safe. Call SnapshotSent, however the transfer ends. If the next Output has no Write.Install,
//     the receiver did not need the snapshot.
//  11. When the node of a sleeping group's leader dies, restarts or cannot be reached, call Wake on the members that it led. When a
//     node is back that a sleeping member names in Behind, wake the group, too.
//  12. If LogDiscarded returns true, reset the durable log before the first Output, so that it begins after the
//     snapshot.
//  13. Never use a MemberID again after its disk was lost or restored from a backup.
//  14. With LeaseNanos: ticks are no faster than configured, the clock given to Tick is monotonic, and a read under the lease
//     checks the clock after its answer was computed. With TickNanos too, call SetTime before each Output. A restart must
//     not shorten a promise, see Core.ChangeLease.
package consensus
