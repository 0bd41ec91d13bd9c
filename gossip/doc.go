// Package gossip finds the nodes of a fleet, detects which of them respond, and spreads
// what each node says about itself. These are only hints: the catalog decides about nodes.
//
// # What it promises
//
//   - A node that can be reached from any other node becomes known to all of them.
//   - A node whose process died is soon reported as not alive. It stays in the list,
//     with its last metadata, until Forget.
//   - A restarted node replaces its previous process in every list at once, even at a new
//     address, and even if the end of the previous process was not noticed.
//   - A dead process counts as alive again only when it answers this node itself, because
//     packets of other nodes could be replayed.
//   - A partition of any length heals by itself: every node that is not alive, and every
//     address in Config.Join or passed to Seek, is tried forever, by all nodes together
//     about once a second. Names in Config.Join are resolved at least as often.
//   - Nodes of two fleets never appear in each other's lists. A new node without a
//     fleet may gossip with one to find it.
//
// Nodes may see different lists for a while, and a slow node may be reported as dead.
//
// # What its caller does
//
//  1. Start, with the node's Meta.
//  2. Read Members whenever Config.OnChange was called.
//  3. UpdateMeta when the node's own state, addresses or fleet change.
//  4. Forget nodes that the catalog forgot.
//  5. Leave, if the node stops on purpose. Then always Close.
//
// # Processes and nodes
//
// This package uses github.com/hashicorp/memberlist, which identifies members by name. It
// keeps a version ("incarnation") for each name, and refuses a name at a second address
// while the first one seems alive. Both would get in the way of a restarted node. So the
// name for memberlist is that of a process: the NodeID and the start time. A restart is a
// new name, which old information cannot contradict. This package maps processes to nodes:
// of the processes with one NodeID, a living one is preferred to a dead one, and then the
// one that started last. If a machine's clock was set back across a restart, other nodes
// may prefer the old process until they notice its end.
package gossip
