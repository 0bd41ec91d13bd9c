package group

import (
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// WithKey names a command, so that any process can repeat it safely. The first call with the key is applied. Later ones get its result or its
// error, for 24 hours or as [Definition.KeepKeys] says, also if the group has ended meanwhile. A refusal, such as [ErrTooManyPending] or [ErrPanicked] of an
// object, is not kept: the next call with the key is tried anew. Each group has its own keys, and its backups have them too.
// Removing a group removes its keys. Queries ignore the key, and [Operation.CallAll] refuses it.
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
//
// Call it in package variables. It panics for more than 10 years or a million keys. It returns d.
func (d *Definition[S]) KeepKeys(keep time.Duration, most int) *Definition[S] {
	d.core.keepKeys(keep, most)
	return d
}

func (d *definition) keepKeys(keep time.Duration, most int) {
	d.mustBeOpen()
	if keep < 0 || keep > maxRemoveAfter || most < 0 || most > mostKeys {
		panic(fmt.Sprintf("group: type %q: KeepKeys(%v, %d): give at most 10 years and %d keys", d.name, keep, most, mostKeys))
	}
	d.keyTime, d.maxKeys = keep, most
}

func (d *definition) Keys() (time.Duration, int) { return d.keyTime, d.maxKeys }
func (d *definition) OnDemand() bool             { return d.maxGroups > 0 }
func (d *definition) Options() []CallOption      { return d.typed }
