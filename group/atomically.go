package group

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"sync"

	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/txfunc"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// Atomically runs fn as one transaction, and returns its value. fn calls commands and queries of objects through tx, and can use the result of each
// to decide on the next. It sees its own changes. Nobody else sees them before the commit, and timers, effects, messages and stream items begin only then.
// If fn returns an error or panics, nothing is applied. Transactions and single calls are strictly serializable.
//
//	paid, err := group.Atomically(ctx, node, func(tx group.Caller) (int, error) {
//		cents, err := price.Call(ctx, tx, "shelf/books", isbn)
//		if err != nil {
//			return 0, err
//		}
//		_, err = debit.Call(ctx, tx, "wallet/ann", cents)
//		return cents, err
//	})
//
// fn runs again if another call changes an answer that it has seen, until it commits or ctx ends. So it must have no effects besides its calls through
// tx. A run that will be repeated may see objects at different moments, and its calls may fail. Its value, error or panic never reaches the caller.
// A command that returns an error changes nothing, and fn may go on after it. Only [ErrWrongType] always fails the transaction.
//
// A call that fn makes through the node or client instead of tx is no part of the transaction: it is applied at once,
// and again in each run. If such commands have no key, and cause a conflict in three runs that hold their object,
// Atomically fails with [ErrInvalidArgument], and the node logs a warning. In tests, grouptest.RequireTx reports
// every such call.
//
// An operation whose answer depends on [Meta].Time may commit with the time of its call, and not that of the commit.
// The object has then had no other command in between, so its time never goes back.
//
// After two conflicts, the transaction holds its objects while fn runs, and commands and other transactions wait for
// it. Its calls renew the holds for up to 5 s, but a pause of about a second ends them. A slower function stays
// correct, but may never finish on a busy object. If it has a conflict after the full 5 s for the second time, it fails
// with [ErrAborted].
//
// The error is that of fn, unchanged, so [OutcomeOf] knows nothing about it. Otherwise it is a [StepError] if a command is refused at the commit, or a [CallError]. If the outcome is [Unknown], the transaction is
// applied whole or not at all; see [AtomicallyWithKey]. The limits are those of [Transact]: 1,024 calls on 64 objects, which together count as one
// command for [Config.MaxCommandBytes], and 1 MiB for the results of the commands. Objects of [OnDemand] types are created only for a command or
// a key, but they may stay if the transaction does not commit. One that other calls keep creating and ending may also
// exist while fn holds it.
//
// tx is safe for concurrent use, and makes its calls one at a time. Queries ignore [Stale], [Local] and [AnyMember], and those with [AsOf] are no part
// of the transaction. The error is [ErrInvalidArgument] for a watch, a state machine, [Transact], [WithKey] or
// [WithCommandID], and for a call after fn has returned or its object has had an [End]. If c is a tx itself, fn
// becomes a part of that transaction. If it then fails after a command, the whole transaction fails.
func Atomically[R any](ctx context.Context, c Caller, fn func(tx Caller) (R, error)) (R, error) {
	return atomically(ctx, c, nil, fn)
}

// A StoredKey is an idempotency key together with the object that stores it. [Definition.KeyIn] returns one.
type StoredKey struct {
	key     txfunc.Key
	of      *definition // of the object
	request string      // what precedes the stored value; see For
}

// KeyIn returns an idempotency key that an object of this type stores, for [AtomicallyWithKey]. The key follows the rules of [WithKey].
func (d *Definition[S]) KeyIn(group, key string) StoredKey { return d.core.keyIn(group, key) }

func (d *definition) keyIn(group, key string) StoredKey {
	o := calloption.Resolve(append([]CallOption{WithKey(key)}, d.typed...))
	object := txfunc.Object{Name: group, Type: o.Type, OnDemand: o.OnDemand}
	return StoredKey{key: txfunc.Key{Object: object, Text: o.Key}, of: d}
}

// For returns the key for one particular request, which you describe with any strings, such as its arguments. If the key was used
// for another request, or without For, [AtomicallyWithKey] fails with [ErrKeyReused] instead of returning the stored value. Only a hash
// of the strings is stored. If you call For again, the request is described by the strings of both calls.
func (k StoredKey) For(request ...string) StoredKey {
	all := []byte(k.request)
	for _, part := range request {
		all = append(binary.AppendUvarint(all, uint64(len(part))), part...)
	}
	sum := sha256.Sum256(all)
	k.request = requestMark + string(sum[:16])
	return k
}

// requestMark precedes the hash of a request. No encoded value begins with it.
const requestMark = "\xc1"

// value returns the encoded value in what a key has stored, and whether that was stored for the same request.
func (k *StoredKey) value(stored []byte) (value []byte, same bool) {
	if k.request == "" {
		return stored, !bytes.HasPrefix(stored, []byte(requestMark))
	}
	return bytes.CutPrefix(stored, []byte(k.request))
}

// AtomicallyWithKey is [Atomically] with an idempotency key, so that any process can repeat the call safely. The commit stores the value of fn under the
// key, for 24 hours or as [Definition.KeepKeys] says. A later call with the key returns that value and does not run its function, whatever that is.
// Use [StoredKey.For] to refuse a key that is reused for another request. Errors are not stored: nothing was applied then, and the
// next call runs fn again.
//
//	order, err := group.AtomicallyWithKey(ctx, node, wallets.KeyIn("wallet/ann", requestID), checkOut)
//
// The object of the key takes part in the transaction, so it is cheapest to name one that fn changes anyway. The caller needs the right to call it.
// R follows the rules for the result of a [Command], and the value counts toward [Config.MaxCommandBytes]. The error is [ErrKeyReused] if a command or [TransactWithKey] has used
// the key, and [ErrTooManyKeys] if the object has no room for it. A nested transaction cannot have a key.
//
// The stored value follows [Definition.Renamed] like the result of a command of the key's type. The declarations of
// other types do not apply to it.
func AtomicallyWithKey[R any](ctx context.Context, c Caller, key StoredKey, fn func(tx Caller) (R, error)) (R, error) {
	return atomically(ctx, c, &key, fn)
}

//go:noinline
func atomically[R any](ctx context.Context, c Caller, under *StoredKey, fn func(tx Caller) (R, error)) (R, error) {
	var value R
	err := runFunction(ctx, c, under, &value, func(tx Caller) (err error) { value, err = fn(tx); return err })
	return value, err
}

// runFunction is the core of atomically. fn stores its value in the variable that value points to.
func runFunction(ctx context.Context, c Caller, under *StoredKey, value any, fn func(tx Caller) error) error {
	var key *txfunc.Key
	if under != nil {
		key = &under.key
	}
	format, err := formatFor(typeAt(value), c, under)
	if err != nil {
		err = fmt.Errorf("%w: %w", ErrInvalidArgument, err)
		return &CallError{Op: "transaction", Group: key.Name, Outcome: Final, Err: err}
	}
	if outer, nested := c.(*transaction); nested {
		var own error
		if err = outer.attempt.Nest(func() error { own = fn(outer); return own }); own != nil {
			setZero(value)
			return own
		}
		return explainAttempt("transaction", "", err)
	}
	f := txfunc.Function{Fleet: functionFleet{c}, Key: key, Watched: true, Body: func(a *txfunc.Attempt) ([]byte, error) {
		if own := fn(&transaction{a, c}); own != nil || format == nil {
			return nil, own
		}
		encoded, err := format.EncodeWithin(maxRepeatingCommand, value)
		if err != nil {
			err = fmt.Errorf("the value of the transaction cannot be stored under its key: %v: %w", err, ErrCannotEncode)
			return nil, &CallError{Op: "transaction", Group: key.Name, Outcome: Final, Err: err}
		}
		return append([]byte(under.request), encoded...), nil
	}}
	encoded, stored, err := f.Run(ctx)
	if err != nil || stored {
		setZero(value)
	}
	if err != nil {
		return explainFunction(err)
	}
	if stored {
		encoded, same := under.value(encoded)
		if !same {
			return &CallError{Op: "transaction", Group: key.Name, Outcome: Final, Err: ErrKeyReused}
		}
		if format.Decode(encoded, value) != nil {
			setZero(value)
			return lostResult{fmt.Errorf("the transaction was applied before, but its stored value is no %s", typeAt(value))}
		}
	}
	return nil
}

// valueFormats has a *codec.Codec for each valueUse. As a field of definition, it would make every package that
// defines a type compile sync.Map again.
var valueFormats sync.Map

// A valueUse is a Go type that the keys of a definition have stored.
type valueUse struct {
	of    *definition
	value reflect.Type
}

// formatFor returns the codec for the value under a key, or nil if there is no key.
func formatFor(t reflect.Type, c Caller, key *StoredKey) (*codec.Codec, error) {
	_, nested := c.(*transaction)
	switch {
	case key == nil:
		return nil, nil
	case key.key.Type == "":
		return nil, errors.New("make the key with Definition.KeyIn")
	case nested:
		return nil, errors.New("a nested transaction cannot have a key: give it to the outermost one")
	}
	if known, ok := valueFormats.Load(valueUse{key.of, t}); ok {
		return known.(*codec.Codec), nil
	}
	format, err := codec.New(t, false)
	if err != nil {
		return nil, fmt.Errorf("the value cannot be stored under a key: %w", err)
	}
	format = format.Inheriting(key.of.storedCodecs())
	valueFormats.Store(valueUse{key.of, t}, format)
	return format, nil
}

// explainFunction turns the errors of package txfunc into those of this package. It leaves the function's own error as it is.
func explainFunction(err error) error {
	gaveUp, is := err.(*txfunc.GaveUp)
	if !is {
		return err
	}
	failed := &CallError{Op: "transaction", Group: gaveUp.Object, Outcome: NotProposed, Err: gaveUp.Err}
	if call, is := errors.AsType[*CallError](gaveUp.Err); is {
		failed.Group, failed.Err = call.Group, call.Err
		if call.Outcome == Final {
			failed.Outcome = Final
		}
	} else if gaveUp.Err == txfunc.ErrKeyReused {
		failed.Outcome, failed.Err = Final, ErrKeyReused
	} else if gaveUp.Err == txfunc.ErrTooSlow {
		failed.Err = fmt.Errorf("%w: %v", ErrAborted, gaveUp.Err)
	}
	if gaveUp.Stray != "" {
		if gaveUp.Err == txfunc.ErrStrayCalls {
			failed.Err = fmt.Errorf("%w: %v", ErrInvalidArgument, gaveUp.Err)
		}
		failed.Outcome, failed.Attempts = Final, gaveUp.Conflicts
		failed.Err = fmt.Errorf("%w; its function sends commands to %q through the node or client, and these are applied "+
			"again in each run: pass tx instead", failed.Err, gaveUp.Stray)
		return failed
	}
	if gaveUp.Overran {
		failed.Err = fmt.Errorf("%w; a function can hold its objects for %v in total, "+
			"and for about %v between two calls, and this one has lost its holds: make fewer calls, or do slow work beforehand",
			failed.Err, typedef.MaxHoldTime, typedef.HoldTime)
	}
	if gaveUp.Conflicts > 0 {
		failed.Attempts = gaveUp.Conflicts + 1
		failed.Err = fmt.Errorf("%w; earlier runs of its function had conflicts with other calls: see fleetctl top", failed.Err)
	}
	if gaveUp.Unconfirmed != nil {
		failed.Err = fmt.Errorf("%w; its last run, which may have seen objects at different moments, ended with: %.300s", failed.Err, gaveUp.Unconfirmed.Error())
	}
	return failed
}
