// Package homes finds the zone that most calls of a group come from, and records it in the catalog as the group's home. Package placement then
// has the group led there.
//
// Calls are counted on the node where they enter the fleet (tally.go). That node knows their zone, counts each once however it is retried or
// relayed, and never sees the fleet's own calls. In each round it sends its counts to one node for each group, the group's judge (service.go). The
// judge weighs them (evidence.go), and proposes the new homes of a round together.
//
// Only homes are stored. A judge that is new or has restarted begins without evidence, which delays a change and never causes one. Groups
// without calls cost nothing, and a fleet in which no group has ever followed its callers (policy.go) runs no goroutine of this package.
package homes
