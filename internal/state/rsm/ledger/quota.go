package ledger

import (
	"encoding/binary"

	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// A Quota names the limit toward which an idempotency key counts. Most keys count toward SharedQuota. With
// feature.KeyQuotas, a command can have its own, which is stored in the fingerprints of its keys:
//
//	fingerprint = quotaMark(1) quota(4) hash(11)
type Quota uint32

// SharedQuota is that of the whole type.
const SharedQuota Quota = 0

// quotaMark differs from the first byte of all other fingerprints. That is the kind of a request, or one of the marks
// 0xfe and 0xff of package keys.
const quotaMark = 0xfd

// Mark returns the fingerprint of a command whose key counts toward q.
func (q Quota) Mark(fingerprint protocol.ID) protocol.ID {
	if q != SharedQuota {
		fingerprint[0] = quotaMark
		binary.BigEndian.PutUint32(fingerprint[1:], uint32(q))
	}
	return fingerprint
}

// Quota returns that of an idempotency key.
func (r Remembered) Quota() Quota {
	if fingerprint := r.Fingerprint(); fingerprint[0] == quotaMark {
		return Quota(binary.BigEndian.Uint32(fingerprint[1:]))
	}
	return SharedQuota
}

// IsOf reports whether the answer is that of the call with an unmarked fingerprint. It may have been stored by a build
// with other quotas.
func (r Remembered) IsOf(fingerprint protocol.ID) bool {
	if q := r.Quota(); q != SharedQuota && fingerprint[0] == byte(protocol.RequestCommand) {
		fingerprint = q.Mark(fingerprint)
	}
	return r.Fingerprint() == fingerprint
}

// Usage is what some idempotency keys take up.
type Usage struct{ Keys, Bytes int }

// Keys returns what the idempotency keys of a quota take up.
func (l *Ledger) Keys(q Quota) Usage {
	if !l.Used() {
		return Usage{}
	}
	if q != SharedQuota {
		return l.quotas[q]
	}
	shared := Usage{l.Count(RecordKey), l.Bytes(RecordKey)}
	for _, own := range l.quotas {
		shared.Keys, shared.Bytes = shared.Keys-own.Keys, shared.Bytes-own.Bytes
	}
	return shared
}

// FullestQuota returns the highest fraction of its keys that a command with its own quota has used. d may be nil.
func (l *Ledger) FullestQuota(d typedef.Definition) (fullest float64) {
	if !l.Used() || len(l.quotas) == 0 || d == nil {
		return 0
	}
	for _, q := range d.KeyQuotas() {
		fullest = max(fullest, float64(l.quotas[Quota(q.ID)].Keys)/float64(q.Keys))
	}
	return fullest
}

// countKey adds a record to the usage of its own quota, or subtracts it if sign is -1. value may be nil.
func (l *Ledger) countKey(key string, value Remembered, sign int) {
	if key[0] != RecordKey || value == nil || value.Quota() == SharedQuota {
		return
	}
	if l.quotas == nil {
		l.quotas = make(map[Quota]Usage)
	}
	q := value.Quota()
	used := l.quotas[q]
	l.quotas[q] = Usage{used.Keys + sign, used.Bytes + sign*(len(key)+len(value))}
	if l.quotas[q].Keys == 0 {
		delete(l.quotas, q)
	}
}
