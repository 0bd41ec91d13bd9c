package group

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// IdempotencyKeyOf returns the key that the [Effect] which got ctx should pass to another system, so that its work is
// done only once. The key is 32 hexadecimal digits. It depends only on the names of the type, the group and the action,
// and on the key that was given to [Action.Do], and it is the same in every release.
//
// So give Do a key that names the work in the application's own terms, such as "period 7". Then a command that runs
// again after a restore or a rewind starts an effect with the same idempotency key, although that effect has a new id.
// A group that is restored under another name has other keys.
//
// The other system skips new work that has an old key, whatever the effect's argument is. So never use a key for other
// work under the same group name, even after the group has ended. Do not number callers' requests with a counter in the
// state either, because a restore or a rewind rolls that counter back.
//
// For other contexts, including that of a [Consumer], it returns "".
func IdempotencyKeyOf(ctx context.Context) string {
	a, ok := ctx.Value(runningEffect{}).(*effect)
	if !ok {
		return ""
	}
	hash := sha256.New()
	for _, part := range [...]string{a.typeName, NameOf(ctx), a.name, typedef.EffectKeyOf(ctx)} {
		fmt.Fprintf(hash, "%d:%s", len(part), part)
	}
	return hex.EncodeToString(hash.Sum(nil)[:16])
}

// runningEffect is the context key of the *effect whose function runs.
type runningEffect struct{}
