package liveness

import "encoding/binary"

// A Heartbeat is what a node tells each peer, however many quiet and sleeping groups they share:
//
//	clock(8) synced(8) full(1) rules(1) [cut(8) [vitals [short(1)]]]
//
// Release 2 sends no cut, and release 3 no vitals.
type Heartbeat struct {
	Clock        int64  // ns since 1970
	Synced       uint64 // how far the node's log is synced
	Full         bool   // its disk is full
	Short        bool   // of memory
	Tight        bool   // its disk has no room for more rows. The byte of these flags is left out unless one is set
	RefusesLoads bool   // it has no memory for another member
	Unheard      bool   // the sender does not hear the receiver
	Rules        uint8  // the newest rules that its program knows
	Cut          uint64 // the newest backup that it has heard of
	Cause        SlowCause
	Vitals       Vitals

	hasVitals bool
}

const heartbeatBytes = 18

// Encode returns the bytes of a heartbeat.
func (h Heartbeat) Encode() []byte {
	b := binary.LittleEndian.AppendUint64(nil, uint64(h.Clock))
	b = append(binary.LittleEndian.AppendUint64(b, h.Synced), bit(h.Full), h.Rules)
	if b = appendVitals(binary.LittleEndian.AppendUint64(b, h.Cut), h.Cause, h.Vitals); h.Short || h.Tight || h.RefusesLoads || h.Unheard {
		b = append(b, bit(h.Short)|bit(h.Tight)<<1|bit(h.RefusesLoads)<<2|bit(h.Unheard)<<3)
	}
	return b
}

// ReadHeartbeat returns false for a heartbeat that only says that its node is there.
func ReadHeartbeat(b []byte) (h Heartbeat, whole bool) {
	if len(b) < heartbeatBytes {
		return h, false
	}
	h = Heartbeat{Clock: int64(binary.LittleEndian.Uint64(b)), Synced: binary.LittleEndian.Uint64(b[8:]), Full: b[16] != 0, Rules: b[17]}
	if len(b) >= heartbeatBytes+8 {
		h.Cut = binary.LittleEndian.Uint64(b[heartbeatBytes:])
		h.Cause, h.Vitals, h.hasVitals = readVitals(b[heartbeatBytes+8:])
	}
	const shortAt = heartbeatBytes + 8 + vitalsBytes
	if len(b) > shortAt {
		h.Short, h.Tight, h.RefusesLoads = b[shortAt]&1 != 0, b[shortAt]&2 != 0, b[shortAt]&4 != 0
		h.Unheard = b[shortAt]&8 != 0
	}
	return h, true
}

func bit(set bool) byte {
	if set {
		return 1
	}
	return 0
}
