package diagnostics

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"syscall"

	"github.com/raftfleet/raftfleet/internal/base/oserror"
	"github.com/raftfleet/raftfleet/internal/routing/peers"
)

// ExplainUnreached adds to an error why this node has no connection to any other one, if that is so. A timeout alone would
// not say it.
func (in *Inspector) ExplainUnreached(err error) error {
	if refused := in.Peers.Refused(); len(refused) > 0 && !strings.Contains(err.Error(), peers.TooOldRemedy) {
		return fmt.Errorf("%w; %w", err, refused[0])
	}
	var why error
	for _, p := range in.Wire.Peers() {
		if p.Calls.Connected {
			return err // the node has a connection
		}
		if p.Calls.Err != nil {
			why = fmt.Errorf("no connection to node %s: %w", p.Node, p.Calls.Err)
		}
	}
	if why == nil {
		return err
	}
	if strings.Contains(err.Error(), errors.Unwrap(why).Error()) {
		return in.explainHangUp(why, err)
	}
	return in.explainHangUp(why, fmt.Errorf("%w; %w", err, why))
}

// explainHangUp adds the likely cause if the other node closed a connection at once: only one of the two uses TLS. The error of
// the connection does not show that.
func (in *Inspector) explainHangUp(why, err error) error {
	if !errors.Is(why, io.EOF) && !oserror.Is(why, syscall.ECONNRESET) {
		return err
	}
	if !in.TLS {
		return fmt.Errorf("%w: the other node closed the connection at once, as a node with TLS does: if the fleet uses TLS, give this node a certificate too (--tls-cert, Config.TLSFiles)", err)
	}
	return fmt.Errorf("%w: the other node closed the connection at once, as a node without TLS does: give certificates to all nodes or to none (--tls-cert, Config.TLSFiles)", err)
}
