// Package damage decides which members must not run because of their data: it is corrupt, differs from that of the
// other members, or went back in time. Any goroutine may use it.
package damage

import (
	"errors"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// ErrSetBack is why a member was stopped that may have forgotten a vote or an entry.
var ErrSetBack = errors.New("its data went back in time, so it may have forgotten what it acknowledged")

// SetBackMark is in durable.Record.Differs for such a member. Every release refuses to run a member that has that field.
const SetBackMark = "its data went back in time"

// Is reports whether the reason for which a member failed is its data. Such a member never serves again, and a new one
// can take its place. After other failures, such as a machine that panics, the new member would fail too.
func Is(reason error) bool {
	return slices.ContainsFunc(damages, func(damage error) bool { return errors.Is(reason, damage) })
}

var damages = []error{store.ErrCorrupt, wal.ErrCorrupt, protocol.ErrDiffers, ErrSetBack, consensus.ErrInvalidStart, rowstore.ErrNoRoomForBoth}

// MarkedError returns the failure that durable.Record.Differs stands for.
func MarkedError(why string) error {
	if why == SetBackMark {
		return ErrSetBack
	}
	return fmt.Errorf("%w: %s", protocol.ErrDiffers, why)
}
