package engine

import (
	"github.com/raftfleet/raftfleet/internal/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/engine/streams"
	"github.com/raftfleet/raftfleet/internal/engine/traffic"
)

// What the callers of a host need of its parts. Each is described in its own package.
type (
	SnapshotLimit = streams.Limit

	Load      = traffic.Load
	LoadOrder = traffic.LoadOrder
	GroupLoad = traffic.GroupLoad
	Busiest   = traffic.Busiest

	Slowness  = liveness.Slowness
	SlowCause = liveness.SlowCause
)

// These are the constants of the parts with the same names.
const (
	NotSlow  = liveness.NotSlow
	SlowDisk = liveness.SlowDisk
	SlowCPU  = liveness.SlowCPU
)
