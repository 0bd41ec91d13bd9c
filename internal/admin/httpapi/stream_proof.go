package httpapi

import (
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
