// Package differential runs our consensus core and another implementation of Raft,
// go.etcd.io/raft/v3, on the same schedules. It has only tests, and is a module of its own, so
// that users of raftfleet do not depend on the other implementation.
//
// # What is compared
//
// In lock step (TestLockStep), a seed gives a script of rounds: proposals, partitions, crashes
// that lose unsynced writes, restarts, forced elections, transfers, membership changes and
// snapshots. Both sides play each round until nothing changes any more, with messages in any
// order and some of them twice. Then every running member must agree with its twin on
//
//   - term, leader, the last index and its term, and every entry that both still have: index,
//     term, kind, and the bytes of commands;
//   - if it leads, or follows a leader that it can hear: also commit index, applied index and
//     configuration.
//
// Elections are forced: time passes without the members' own timers, so that nobody protects
// the leader any more, and then one member campaigns.
//
// In free runs (TestSameCommands), both sides get the same schedule, but elections depend on
// random timeouts, and messages are lost, repeated and reordered at random. So their logs
// differ. Clients send numbered commands, one at a time, and retry until they are acknowledged.
// A controller changes the membership as the schedule says. At the end both sides must have
// committed the same commands, once each without repetitions and in the order of each client.
// They must have the same members, and all members must have applied the same log.
//
// In both kinds of runs, each message that a consensus.Record accepts must have the same effect
// on it as on our core, see explore.CheckRecord. So the comparison covers records too.
//
// # Intended differences
//
//   - Here a configuration applies as soon as it is in the log, there when it is applied. So a
//     change that needs an absent voter may be committed on one side only. Scripts change the
//     membership only while all members are connected.
//   - Here voters always change by joint consensus, there on request. A change of learners
//     alone is one entry on both sides.
//   - A leader that is removed from the voters appoints a successor here, in another term, and
//     waits for an election there. Scripts let another member lead first.
//   - Here a member that is no longer a voter may campaign after a restart, if it does not know
//     that its removal is committed. Scripts force no election there.
//   - Here any message of the current term, or of a pre-vote, shows a leader that the sender is
//     alive; there only answers do. Scripts cut links in both directions.
//   - Flow control and retransmission differ. In lock step windows are large, a round lasts
//     several heartbeats, and messages stay in order while a disk hangs.
//   - Here a rejected pre-vote contains the commit index. A member without a leader may know of
//     more commits than its twin.
//   - Here vote requests are sent after the member's own vote is durable, there before. Scripts
//     force no election on a member whose disk hangs.
//   - Here commit indexes reach the disk late. After a restart they are compared once the
//     member has heard from a leader.
//   - Here entries are applied when a quorum has them, there when they are also durable on the
//     member. The applied index is not compared while a disk hangs.
//   - The random timeouts of the other side have no seed. The driver runs its timers, so that a
//     seed defines the whole run.
package differential
