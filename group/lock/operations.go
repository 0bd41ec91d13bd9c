package lock

import (
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

func (a AcquireArgument) check() error {
	if a.Owner == "" || len(a.Owner) > MaxOwnerBytes || !utf8.ValidString(a.Owner) {
		return ErrOwner
	}
	if a.TTLMillis < 1 || a.TTLMillis > MaxTTL.Milliseconds() {
		return ErrTTL
	}
	return nil
}

// refusal is the result for somebody who does not get the lock. With the token, its release would free the lock of the holder.
func (l Lease) refusal() AcquireResult { return AcquireResult{Owner: l.Owner, Expires: l.Expires} }

func acquire(meta group.Meta, l *Lock, a AcquireArgument) (AcquireResult, error) {
	if err := a.check(); err != nil {
		return AcquireResult{}, err
	}
	lease := &l.Lease
	// A restored lock may have the lease of a former group. It keeps others out, but cannot be renewed: there may have been
	// holders with higher tokens since.
	renewable := lease.Held && l.Group == uint64(meta.Group)
	if lease.Held && lease.Owner != a.Owner || a.Token != "" && (!renewable || lease.Token != a.Token) {
		if a.Token == "" {
			typedef.MarkInVain(&meta)
		}
		result := lease.refusal()
		if !feature.SecretLockTokens.In(feature.Version(meta.Rules)) { // replicas keep results, so all must change at the same entry
			result.Token = lease.Token
		}
		return result, nil
	}
	if !renewable {
		if l.Group != uint64(meta.Group) {
			l.Group, l.Holders = uint64(meta.Group), 0
		}
		l.Holders++
		*lease = Lease{Held: true, Owner: a.Owner, Token: Token(fmt.Sprintf("%016x%016x", l.Group, l.Holders))}
	}
	lease.Expires = meta.Time.Add(time.Duration(a.TTLMillis) * time.Millisecond)
	result := AcquireResult{Acquired: true, Token: lease.Token, Owner: lease.Owner, Expires: lease.Expires}
	return result, expire.Schedule(meta, "", lease.Expires, lease.Token)
}

func release(meta group.Meta, l *Lock, a ReleaseArgument) (ReleaseResult, error) {
	if !l.Lease.Held || l.Lease.Token != a.Token {
		return ReleaseResult{}, nil
	}
	l.Lease = Lease{}
	expire.Cancel(meta, "")
	return ReleaseResult{Released: true}, nil
}

func holder(l *Lock) (Lease, error) { return l.Lease, nil }

// expire is the command of the group's timer.
var expire = group.CommandWithMeta(Type, "expire", endLease)

// endLease ends a lease that was not renewed.
func endLease(meta group.Meta, l *Lock, t Token) (group.None, error) {
	if l.Lease.Token == t && !l.Lease.Expires.After(meta.Time) {
		l.Lease = Lease{}
	}
	return group.None{}, nil
}
