package fleet

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
)

// Activate puts the node into service in a zone: from now on the fleet can place members on it. It returns when the
// catalog lists the node as active, and this node's copy of the catalog has everything that was committed before the
// call. If ctx ends first, the error says what Activate waited for, and it can be called again.
//
// On an active node Activate changes nothing, but returns an error if the zone is another one. A node that restarts
// continues with its members, also in another zone. It gets new ones only after it has stayed for a while (the limit
// trust_after). A node that was drained by [Node.Drain] stays drained: Activate returns nil when it has entered the fleet, and the node
// gets no members until [Node.Undrain].
func (n *Node) Activate(ctx context.Context, zone string) error {
	if err := CheckZone(zone); err != nil {
		return err
	}
	err := n.bootstrap.Activate(ctx, zone)
	if errors.Is(err, binfmt.ErrUnknownVersion) {
		return fmt.Errorf("fleet: this program is too old for its fleet: install the version that the other nodes run: %w", err)
	}
	return err
}

// CheckZone returns an error if a zone is not valid. It must have 1 to 64 bytes and no spaces.
func CheckZone(zone string) error {
	if zone == "" || len(zone) > 64 || strings.ContainsFunc(zone, func(r rune) bool { return r <= ' ' || r == 0x7f }) {
		return fmt.Errorf("fleet: zone %q: give 1 to 64 bytes without spaces", zone)
	}
	return nil
}
