package keys

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/stage"
)

// A client gives each transaction a brief key, unless the application has given one. With feature.BriefKeys, brief keys have their own room. They are
// records of the kind RecordOutcome, which last as long, and differ from the others there by having a fingerprint.
const (
	// maxBriefBytes is the size of the brief keys at which a group takes no more.
	maxBriefBytes = 64 << 20
	// maxBriefResult limits the outcome that a brief key keeps once half of that is used. So large results leave room for many more transactions.
	maxBriefResult = 256
)

// lookUpBrief is lookUp for a brief key. Under older rules, it may have been put among the keys of the application.
func lookUpBrief(c *stage.Context, key protocol.Key, fingerprint protocol.ID) (answer []byte, err error) {
	first := c.Recall(ledger.KeyFor(ledger.RecordOutcome, key.ID), c.Now)
	if first == nil {
		first = c.Recall(ledger.KeyFor(ledger.RecordKey, key.ID), c.Now)
	}
	if first != nil {
		c.RenewRejections()
	}
	switch {
	case first == nil && c.BriefBytes() >= maxBriefBytes:
		return nil, fmt.Errorf("clients have begun too many transactions here in %v: %w", BriefTime, group.ErrOverloaded)
	case first == nil, useIn(first.Fingerprint()) < key.Use:
		return nil, nil
	case useIn(first.Fingerprint()) > key.Use:
		return nil, fmt.Errorf("its client no longer waits for it: %w", group.ErrSessionExpired)
	case first.Fingerprint() != fingerprint:
		return nil, group.ErrKeyReused
	case len(first.Answer()) == 0:
		return nil, fmt.Errorf("its results were too large to keep: %w", group.ErrSessionExpired)
	}
	return first.Answer(), nil
}

// slotMark begins the fingerprint for the key of a slot, see typedef.KeySlot. Any other fingerprint begins with the kind of a request.
//
//	fingerprint = slotMark(1) hash(7) use(8)
const slotMark = 0xff

func withUse(fingerprint protocol.ID, use uint64) protocol.ID {
	fingerprint[0] = slotMark
	binary.BigEndian.PutUint64(fingerprint[8:], use)
	return fingerprint
}

// useIn returns the number that withUse got, or 0.
func useIn(fingerprint protocol.ID) uint64 {
	if fingerprint[0] != slotMark {
		return 0
	}
	return binary.BigEndian.Uint64(fingerprint[8:])
}

func rememberBrief(c *stage.Context, key, fingerprint protocol.ID, outcome []byte, failed bool) {
	if len(outcome) > maxBriefResult && c.BriefBytes() >= maxBriefBytes/2 {
		outcome = nil
	}
	c.RememberOutcome(ledger.KeyFor(ledger.RecordOutcome, key), BriefTime, fingerprint, outcome, failed)
}

// A Claim is the key of a transaction that has no outcome yet. The lock of the transaction's first group keeps it.
type Claim struct {
	Key     []byte // its ID and the fingerprint, if the caller gave one, and one more byte if it is a brief key
	KeyTime time.Duration
}

// Take looks up the key of a RequestBegin. It returns the first outcome if there is one, and an error if the group has no room for the key.
// hash is that of the encoded steps.
func (k *Claim) Take(c *stage.Context, key protocol.Key, hash protocol.ID) (first []byte, err error) {
	fingerprint := hash
	fingerprint[0] = byte(protocol.RequestBegin)
	if key.Use != 0 {
		fingerprint = withUse(fingerprint, key.Use)
	}
	k.Key, k.KeyTime = append(bytes.Clone(key.ID[:]), fingerprint[:]...), keyTime(c, key)
	if key.Brief && feature.BriefKeys.In(c.Rules) {
		k.Key = append(k.Key, 1)
		return lookUpBrief(c, key, fingerprint)
	}
	return lookUp(c, key, fingerprint, sharedQuota(c))
}

// Taken reports whether the transaction has a key.
func (k *Claim) Taken() bool { return len(k.Key) >= 2*len(protocol.ID{}) }

// Remember keeps the encoded outcome under a key that is Taken.
func (k *Claim) Remember(c *stage.Context, outcome []byte, failed bool) {
	id, fingerprint := protocol.ID(k.Key), protocol.ID(k.Key[len(protocol.ID{}):])
	if len(k.Key) > 2*len(protocol.ID{}) {
		rememberBrief(c, id, fingerprint, outcome, failed)
	} else {
		c.RememberOutcome(ledger.KeyFor(ledger.RecordKey, id), k.KeyTime, fingerprint, outcome, failed)
	}
}
