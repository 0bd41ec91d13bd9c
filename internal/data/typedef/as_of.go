package typedef

import (
	"fmt"
	"math"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/history"
)

// Moment returns a time in ns since 1970. It is never 0, and leaves room to add to it.
func Moment(t time.Time) int64 {
	const latest = math.MaxInt64 / 4 * 3
	switch {
	case t.Before(time.Unix(0, 1)):
		return 1
	case t.After(time.Unix(0, latest)):
		return latest
	}
	return t.UnixNano()
}

// CheckAsOf returns an error if a type refuses queries of the past. d may be nil.
func CheckAsOf(d Definition) error {
	if d != nil && d.RefusesAsOf() {
		return fmt.Errorf("the type has RefuseAsOf, so only operators can read its past, with fleetctl sql --as-of: %w", history.ErrUnknown)
	}
	return nil
}
