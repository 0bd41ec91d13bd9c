package keys

import (
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/stage"
)

// valueFingerprint marks the key of a transaction function. Its calls may differ from one attempt to the next, so they are no part of it.
var valueFingerprint = protocol.ID{0xfe}

// A Value is the result of a transaction function, which its object stores under the caller's key when the transaction commits.
type Value struct {
	ID      protocol.ID // of the key, or zero
	Time    time.Duration
	Encoded []byte
}

func valueKey(key string) (protocol.Key, error) {
	k, err := protocol.CommandKey(key)
	if err == nil && (key == "" || k.Brief) {
		err = fmt.Errorf("%w: the key is empty or begins with a zero byte", group.ErrInvalidArgument)
	}
	return k, err
}

// Reserve returns the Value for a step of role KeepsValue. known says that the key has a value already.
func Reserve(c *stage.Context, step *typedef.Step) (v Value, known bool, err error) {
	k, err := valueKey(step.Key)
	if err != nil {
		return v, false, err
	}
	if len(step.Value) > MaxKeptResult {
		return v, false, fmt.Errorf("its value has %d bytes, and a key allows %d: %w", len(step.Value), MaxKeptResult, group.ErrStateTooLarge)
	}
	first, err := lookUp(c, k, valueFingerprint, sharedQuota(c))
	return Value{k.ID, c.Terms.KeyTime, step.Value}, first != nil, err
}

// Keep stores the value, if there is one.
func (v *Value) Keep(c *stage.Context) {
	if v.ID != (protocol.ID{}) {
		c.Remember(ledger.KeyFor(ledger.RecordKey, v.ID), v.Time, valueFingerprint, protocol.EncodeResult(nil, v.Encoded, nil))
	}
}

// LookUpValue answers a trial of mode LookUp.
func LookUpValue(l *ledger.Ledger, key string, now int64) (typedef.TrialAnswer, error) {
	k, err := valueKey(key)
	if err != nil {
		return typedef.TrialAnswer{}, err
	}
	switch first := l.Recall(ledger.KeyFor(ledger.RecordKey, k.ID), now); {
	case first == nil:
		return typedef.TrialAnswer{Status: typedef.Missing}, nil
	case first.Fingerprint() != valueFingerprint:
		return typedef.TrialAnswer{Status: typedef.KeyReused}, nil
	default:
		value, err := protocol.DecodeResult(first.Answer())
		return typedef.TrialAnswer{Result: value}, err
	}
}
