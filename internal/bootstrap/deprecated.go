package bootstrap

import "strconv"

// With fleet.Config.Founders, the voters are not the nodes of the join list, but all fresh nodes that were given the same
// number, and a choice takes that many votes. The operator must see to it that the number is a majority of them.

// FoundersID replaces ListID if founders is not 0, so that these nodes vote only with each other.
func FoundersID(founders int) uint64 { return ListID([]string{"founders " + strconv.Itoa(founders)}) }
