package rsm

import (
	"time"

	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/stage"
)

// A group that lingers only for the rejections of an object that never existed can be asked to forget them. A caller
// who got such a rejection was told that its call is never applied. That stays true, for three reasons:
//
//  1. The group forgets by ending for good. An attempt that a node has sent names its group, so it is refused from then
//     on. A node gives the call another ID and another group only if no attempt is in doubt, see package attempts.
//  2. Only the attempts of a client share nothing but their key, so a late one could create the next group of the name.
//     But a client sends them one after another, so all were sent before the last one got the rejection. Each time that
//     the group gives a rejection, also a stored one, it therefore begins to count RejectionTime anew.
//  3. A node refuses an attempt that took longer than callstream.MaxDelay to arrive, and sends nothing for it once its
//     timeout is over. Together, these limits are well below RejectionTime.
//
// Clients of releases up to 7 do not say when they sent an attempt. A node closes their connections after a silence of
// MaxDelay instead. That does not cover a connection with watches or long queries, or a slow one that is never silent.

// RejectionTime is for how long after its last call a group keeps its rejections, even if its type has no room.
const RejectionTime = 4 * time.Minute

// KeepsOnlyRejections reports whether the group lingers, and could end sooner by forgetting its answers.
func (s *State) KeepsOnlyRejections() bool {
	l := &s.Ledger
	return l.Dormant() && l.RejectedAt() != 0 && l.AnswersUntil() > s.Time+int64(RejectionTime)
}

// A forgetter serves a RequestForgetRejections. In a state machine it has no state, and RejectedAt is 0.
type forgetter struct{ state *State }

// Serve implements stage.Server.
func (f *forgetter) Serve(c *stage.Context, _ *protocol.Request) (protocol.Answer, error) {
	if c.RejectedAt() == 0 || !c.Dormant() || c.Frozen() {
		return askAgainAt(c.Now + int64(RejectionTime)), nil
	}
	if due := c.RejectedAt() + int64(RejectionTime); c.Now < due {
		return askAgainAt(due), nil
	}
	if f.state.owesMoreThanAnswers(c.Now) {
		return askAgainAt(c.Now + int64(RejectionTime/4)), nil
	}
	c.ForgetRejections()
	c.Runner.EndIfBlank()
	return protocol.Answer{}, nil
}

func askAgainAt(at int64) protocol.Answer {
	return protocol.Answer{Status: protocol.StatusPending, Number: uint64(at)}
}
