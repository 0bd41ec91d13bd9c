// Package cache remembers which node leads which group, by the group's name.
//
// A route is a hint that saves a search. It may be out of date: then the node that is asked usually names the new
// leader. Routes may arrive in any order, and an older route never replaces a newer one. A route is newer if it belongs
// to a later group of the same name, which has a higher GroupID, or to a later term of the same group. The size of a
// table is limited. It forgets routes that were not used lately.
//
// Every call of every client looks up a name, on all cores, but routes change only with leaders. So a lookup takes no
// lock and writes nothing, except for a name that was not used for long.
//
// # Tasks
//
// A node of a fleet has its own table, so programs that use package fleet do not need this package.
//
//   - To make a table, use [New].
//   - To find and record a leader, use [Table.Get] and [Table.Put].
//   - To remove a wrong route, use [Table.Drop]. To remove all routes, use [Table.Clear].
package cache
