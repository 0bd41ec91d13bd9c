package group

import (
	"cmp"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// WithKey names a command, so that any process can repeat it safely. The first call with the key is applied. Later ones get its result or its
// error, for 24 hours or as [Definition.KeepKeys] says, also if the group has ended meanwhile. A refusal, such as [ErrTooManyPending] or [ErrPanicked] of an
// object, is not kept: the next call with the key is tried anew. Each group has its own keys, and its backups have them too.
// Removing a group removes its keys. Queries ignore the key, and [Operation.CallAll] refuses it.
// The error of an object that never existed can be forgotten after 4 minutes, see [OnDemand].MaxLingering.
//
// A key has 1 to 255 bytes, and must not begin with a zero byte. The errors are [ErrKeyReused] if the key came with another operation or other
// bytes of the argument, and [ErrTooManyKeys]. With a key, the result of an object's command has at most 1 MiB.
func WithKey(key string) CallOption {
	if key == "" || key[0] == typedef.BriefKey[0] {
		key = typedef.EmptyKey
	}
	return func(o calloption.Options) calloption.Options { o.Key = key; return o }
}

const mostKeys = 1_000_000

// KeepKeys sets for how long each group of the type keeps a key, see [WithKey], and how many it keeps at most. The defaults are 24 hours and
// 100 000, and 0 chooses them. A group that has as many, or 64 MiB of answers, refuses new keys and forgets none early. Each key needs about
// 300 bytes and its answer, in memory while the group is loaded. A changed time holds for new keys.
// [Operation.KeepKeys] gives one command limits of its own.
//
// Call it in package variables. It panics for more than 10 years or a million keys. It returns d.
func (d *Definition[S]) KeepKeys(keep time.Duration, most int) *Definition[S] {
	d.core.keepKeys(keep, most)
	return d
}

func (d *definition) keepKeys(keep time.Duration, most int) {
	d.checkKeyLimits(keep, most)
	d.keyTime, d.maxKeys = keep, most
}

func (d *definition) checkKeyLimits(keep time.Duration, most int) {
	d.mustBeOpen()
	if keep < 0 || keep > maxRemoveAfter || most < 0 || most > mostKeys {
		panic(fmt.Sprintf("group: type %q: KeepKeys(%v, %d): give at most 10 years and %d keys", d.name, keep, most, mostKeys))
	}
}

// KeepKeys gives this command its own limits for idempotency keys, so that its calls cannot use up the keys of others.
//
//	var meter = group.Command(customers, "meter", addUsage).KeepKeys(10*time.Minute, 0)
//
// Each object keeps a key of this command for the time keep, and at most most of them. 0 chooses 24 hours or 100,000.
// These keys do not count toward [Definition.KeepKeys], but still belong to the whole object: using one for another
// command fails with [ErrKeyReused]. The commands with their own limits divide another 64 MiB for answers equally. The
// key of a transaction always counts for the type.
//
// Call it where the command is defined. It returns o. It panics for a query, if the type was not made by
// [DefineObject], or for more than 10 years or a million keys. Until an upgrade from release 7 is complete, the limits
// of the type apply.
func (o *Operation[S, A, R]) KeepKeys(keep time.Duration, most int) *Operation[S, A, R] {
	o.core.keepKeys(keep, most)
	return o
}

// KeepKeys is [Operation.KeepKeys] without an argument.
func (o *Operation0[S, R]) KeepKeys(keep time.Duration, most int) *Operation0[S, R] {
	o.core.keepKeys(keep, most)
	return o
}

func (o *operation) keepKeys(keep time.Duration, most int) {
	d := o.definition
	d.checkKeyLimits(keep, most)
	if o.info.Query || !d.object {
		panic(fmt.Sprintf("group: %q of type %q: only the commands of objects have their own keys", o.info.Name, d.name))
	}
	if d.keyQuotas == nil {
		d.keyQuotas = make(map[string]typedef.KeyQuota)
	}
	keep, most = cmp.Or(keep, typedef.DefaultKeyTime), cmp.Or(most, typedef.DefaultMaxKeys)
	d.keyQuotas[o.info.Name] = typedef.KeyQuota{ID: typedef.QuotaID(o.info.Name), Time: keep, Keys: most}
}

func (d *definition) KeyQuotas() map[string]typedef.KeyQuota { return d.keyQuotas }

func (d *definition) Keys() (time.Duration, int) { return d.keyTime, d.maxKeys }
func (d *definition) OnDemand() bool             { return d.maxGroups > 0 }
func (d *definition) Options() []CallOption      { return d.typed }
