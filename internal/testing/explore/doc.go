// Package explore searches every schedule of a small group, breadth first, with the real
// protocol of package consensus, until nothing new can happen within the bounds of a Scope.
// After each step it checks the guarantees of Raft, and that every majority would elect a leader
// if the other members were down. Before each message it checks that the receiver's
// consensus.Record would do the same as its core, see CheckRecord. If a check fails, it prints a
// shortest path to the failure, step by step.
//
// # What can happen
//
// The network is the set of all messages ever sent. Each of them can arrive at any time: late,
// out of order, several times, or never. Writes become durable one by one at any time, and a
// crash loses the others. Election timers can expire at any time. The Scope bounds the number
// of commands, membership changes, heartbeats, transfers, crashes and terms.
//
// # Why this is fast enough
//
// The result of a step depends only on the member and on its input. So states of members,
// messages and networks get numbers, each step of a member is computed once and remembered,
// and the state of the whole group is a few numbers. States are compared completely, not by a
// hash, so none is skipped by accident.
//
// If all members are equal (Scope.alike), member 1 is always the first to campaign. The other
// cases differ only in names.
package explore
