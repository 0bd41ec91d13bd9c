package erase

import (
	"context"
	"strings"
	"time"
	"unicode"

	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// A global index keeps the keys of deleted rows for a while, and to its shards they are live data. So the catalog's leader has them removed after an erase
// has begun, and the nodes wait for that. If it fails, they erase what they can, but the erase stays blocked. Another one begins once the keys are gone.

// Indexes are the fleet's global indexes.
type Indexes interface {
	// Any reports whether there may be one.
	Any(context.Context) bool
	// Forget returns nil when they have no key of a row that was deleted or overwritten before the call.
	Forget(context.Context) error
}

// forgetTime is how long the leader tries again before the indexes count as blocked.
const forgetTime = 20 * time.Second

// forgetKeys returns why the indexes may still have deleted keys, or "".
func (e *Eraser) forgetKeys(ctx context.Context) (blocked string) {
	for began := e.Exec.Monotonic(); ; {
		err := e.Indexes.Forget(ctx)
		if err == nil {
			return ""
		}
		if now := e.Exec.Monotonic(); now-began > int64(forgetTime) || !e.Exec.Sleep(ctx, time.Second) {
			e.forgetAt = now + restFactor*(now-began)
			text := "deleted keys may remain in " + err.Error()
			return quote.Shorten(strings.Join(strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }), "; "), catalog.MaxReason)
		}
	}
}

// unblocked reports whether the indexes that have blocked an erase no longer would.
func (e *Eraser) unblocked(ctx context.Context, s catalog.Erases) bool {
	return s.Open() && s.Unswept != "" && e.Exec.Monotonic() >= e.forgetAt && e.forgetKeys(ctx) == ""
}
