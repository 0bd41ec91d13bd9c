// Package placement decides which nodes should hold which groups.
//
// Everything in it is a pure function of an [Input]: the nodes, the groups with their
// current targets, and the policy, all of one catalog index. It does no I/O and reads no
// clock. The order of the input does not matter.
//
//   - [Input.Plan] returns the targets that should change, each with its reason, and the
//     problems that no change can solve.
//   - [PlanPart] returns the most urgent part of that, in bounded memory.
//   - [Input.Explain], [Input.Skew] and [Input.WhatIf] answer questions: why a group is
//     where it is, how evenly the fleet is loaded, and what a change would bring.
//   - [Place] gives a new group its first members without looking at the other groups.
//   - [CatalogVoters] chooses the nodes that vote in the catalog.
//
// # How a plan is made
//
// A plan starts from the current targets and changes only what must change (plan.go):
//
//  1. Each node gets a quota of members. It assumes that every group is spread over the
//     zones as evenly as their nodes allow, and by weight within these limits (quota.go).
//  2. Members that are missing, or on a dead or draining node, or on one that lacks required
//     labels (labels.go), are replaced (repair.go). A group chooses the zone with the fewest of its members, there a node below its quota,
//     and of several such nodes the one that rendezvous hashing ranks first (choose.go).
//  3. Groups that are in fewer zones than possible are spread (spread.go).
//  4. Nodes too far from their quota give or get members (balance.go).
//  5. Each group keeps its preferred leader if possible. Nodes too far from their quota of
//     leaders give or get some (leaders.go).
//
// A node gets no member for which its [Disk] has no room, and gives members away when it fills up
// (room.go, make_way.go). If groups have a [Usage], steps 4 and 5 first even out bytes and calls (relieve.go), and
// then the numbers as far as those allow.
//
// With [Policy.Partners], each step prefers nodes that already share groups (partners.go, route.go), and
// step 4 ends partnerships of nodes that have too many (separate.go).
//
// A plan made from the result of a plan changes nothing; with a Usage, a Disk or partners, that may take a few
// plans. So callers may commit any of the targets, in their order, and plan again.
package placement
