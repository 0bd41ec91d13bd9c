package liveness

import "encoding/binary"

// A Heartbeat is what a node tells each peer, however many quiet and sleeping groups they share:
//
//	clock(8) synced(8) full(1) rules(1) [cut(8) [vitals [flags(1) [links [agreed(8) [retired(8)]]]]]]
//
// Release 2 sends no cut, and release 3 no vitals. Package links has its own part, which releases up to 5 leave out.
// Releases up to 6 ignore Stopping, Stopped, Asks, NoTransfers and Agreed, and release 7 ignores Retired.
type Heartbeat struct {
	Clock        int64  // ns since 1970
	Agreed       int64  // likewise, the result of Clock.Confirmed; 0 if it is left out
	Synced       uint64 // how far the node's log is synced
	Full         bool   // its disk is full
	Short        bool   // of memory for its rows
	Tight        bool   // its disk has no room for more rows.
	RefusesLoads bool   // it has no memory for another member
	Unheard      bool   // the sender does not hear the receiver
	Stopping     bool   // it is about to stop, and wants no leaderships
	Stopped      bool   // its members have stopped for good; this is its last heartbeat
	Asks         bool   // it wants heartbeats from the receiver, even if they share no group
	NoTransfers  bool   // none of its groups waits for a transfer to its preferred leader
	Rules        uint8  // the newest rules that its program knows
	Cut          uint64 // the newest backup that it has heard of
	Retired      uint64 // the digest of its list of retired groups; 0 if that is empty
	Cause        SlowCause
	Vitals       Vitals

	hasVitals bool
}

const (
	heartbeatBytes = 18
	flagsAt        = heartbeatBytes + 8 + vitalsBytes
)

// Encode returns the bytes of a heartbeat.
func (h Heartbeat) Encode() []byte {
	b := binary.LittleEndian.AppendUint64(nil, uint64(h.Clock))
	b = append(binary.LittleEndian.AppendUint64(b, h.Synced), bit(h.Full), h.Rules)
	b = appendVitals(binary.LittleEndian.AppendUint64(b, h.Cut), h.Cause, h.Vitals)
	return append(b, bit(h.Short)|bit(h.Tight)<<1|bit(h.RefusesLoads)<<2|bit(h.Unheard)<<3|
		bit(h.Stopping)<<4|bit(h.Stopped)<<5|bit(h.Asks)<<6|bit(h.NoTransfers)<<7)
}

// AppendTail appends what follows the part about links.
func (h *Heartbeat) AppendTail(b []byte) []byte {
	if h.Agreed != 0 || h.Retired != 0 {
		b = binary.LittleEndian.AppendUint64(b, uint64(h.Agreed))
	}
	if h.Retired != 0 {
		b = binary.LittleEndian.AppendUint64(b, h.Retired)
	}
	return b
}

// ReadTail reads what follows the part about links.
func (h *Heartbeat) ReadTail(b []byte) {
	if len(b) >= 8 {
		h.Agreed = int64(binary.LittleEndian.Uint64(b))
	}
	if len(b) >= 16 {
		h.Retired = binary.LittleEndian.Uint64(b[8:])
	}
}

// AboutLinks returns what was appended to an encoded heartbeat.
func AboutLinks(b []byte) []byte { return b[min(len(b), flagsAt+1):] }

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
	if len(b) > flagsAt {
		h.Short, h.Tight, h.RefusesLoads = b[flagsAt]&1 != 0, b[flagsAt]&2 != 0, b[flagsAt]&4 != 0
		h.Unheard, h.Stopping, h.Stopped = b[flagsAt]&8 != 0, b[flagsAt]&16 != 0, b[flagsAt]&32 != 0
		h.Asks, h.NoTransfers = b[flagsAt]&64 != 0, b[flagsAt]&128 != 0
	}
	return h, true
}

func bit(set bool) byte {
	if set {
		return 1
	}
	return 0
}
