package httpapi

import (
	"fmt"
	"net/http"

	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

// prove answers the challenge of a client that has not sent its token yet, see callstream.Proof.
func (s *Server) prove(w http.ResponseWriter, r *http.Request) {
	node, streams := s.node.(StreamNode)
	challenge := r.Header.Get(callstream.ChallengeHeader)
	if challenge == "" || !streams || s.node.Opening() != nil {
		return
	}
	if beat := node.Beat().Beat; beat.Fleet != 0 {
		w.Header().Set(callstream.ProofHeader, callstream.Proof(beat.Fleet, beat.Node, challenge))
	}
}

// checkFleet refuses a caller that expects a fleet with another name.
func (s *Server) checkFleet(expected string) error {
	if expected == "" {
		return nil
	}
	has := "a fleet without a name, or none yet"
	if s.options.FleetName != nil {
		switch name := s.options.FleetName(); name {
		case expected:
			return nil
		case "":
		default:
			has = fmt.Sprintf("the fleet %q", name)
		}
	}
	reason := fmt.Sprintf("the fleet %.64q was expected, but this node belongs to %s", expected, has)
	return newError(KindRefused, "check the address, which another fleet may use now, and the expected name", reason).
		withStatus(http.StatusPreconditionFailed)
}
