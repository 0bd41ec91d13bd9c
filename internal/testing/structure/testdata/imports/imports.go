// Package imports only mentions a node, as most packages of an application do.
package imports

import "github.com/raftfleet/raftfleet/fleet"

func Configure(*fleet.Node, *fleet.Config) {}
