package engine

import (
	"encoding/binary"

	"github.com/raftfleet/raftfleet/internal/engine/applier"
	"github.com/raftfleet/raftfleet/internal/engine/durable"
	"github.com/raftfleet/raftfleet/internal/engine/inflight"
	"github.com/raftfleet/raftfleet/internal/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/engine/streams"
	"github.com/raftfleet/raftfleet/internal/engine/traffic"
	"github.com/raftfleet/raftfleet/internal/engine/trouble"
	"github.com/raftfleet/raftfleet/internal/rsm"
)

// What the callers of a host need of its parts. Each is described in its own package.
type (
	Spec          = durable.Spec
	Peer          = durable.Peer
	Timeline      = inflight.Timeline
	SnapshotLimit = streams.Limit
	Trouble       = trouble.Trouble
	LateTimer     = trouble.LateTimer

	StateInfo      = applier.StateInfo
	HaltedError    = applier.HaltedError
	DetachableType = applier.DetachableType
	Pending        = applier.Pending
	PendingEffect  = applier.PendingEffect
	PendingLedger  = applier.PendingLedger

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

	StateMismatch = trouble.StateMismatch
	FieldsCarried = trouble.FieldsCarried
	NotAnObject   = trouble.NotAnObject
	TimersWait    = trouble.TimersWait
	FieldsDropped = trouble.FieldsDropped
)

// These are the errors of package applier with the same names.
var (
	ErrTransferring   = applier.ErrTransferring
	ErrLeadershipLost = applier.ErrLeadershipLost
	ErrStopped        = applier.ErrStopped
	ErrEntryPanicked  = applier.ErrEntryPanicked
	ErrBusy           = applier.ErrBusy
	ErrExportRefused  = applier.ErrExportRefused
)

// What the callers of a host need of the formats of package rsm.

// These are the constants of package rsm with the same names.
const (
	SessionSlots = rsm.SessionSlots
	TokenBits    = rsm.TokenBits
)

// These are the functions of package rsm with the same names.
var (
	DecodeResult      = rsm.DecodeResult
	EncodeQueryResult = rsm.EncodeQueryResult
	EncodeConfig      = rsm.EncodeConfig
	DecodeConfig      = rsm.DecodeConfig
	FirstSession      = rsm.FirstSession
	SessionOwner      = rsm.SessionOwner
	ImplicitSession   = rsm.ImplicitSession
	IsImplicit        = rsm.IsImplicit
	CountAt           = rsm.CountAt
)

func appendUint64(dst []byte, v uint64) []byte { return binary.LittleEndian.AppendUint64(dst, v) }
