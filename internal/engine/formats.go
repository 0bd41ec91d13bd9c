package engine

import (
	"encoding/binary"

	"github.com/raftfleet/raftfleet/internal/rsm"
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
