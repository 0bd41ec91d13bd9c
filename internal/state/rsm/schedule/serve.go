package schedule

import (
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/stage"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// MostCanceledTimers is how many timers one RequestCancelTimers removes.
const MostCanceledTimers = 1000

// Server serves a RequestCancelTimers, and the RequestCommand of an effect that gives up.
type Server struct {
	Timers  *timers.Timers
	Effects *timers.Effects
	Draft   *trial.Draft // of an object
	Machine Machine      // of a state machine
}

// A Machine changes the timers and effects of a state machine while an entry is applied.
type Machine interface {
	CancelTimer(operation, key string)
	RemoveEffect(*timers.Effect)
}

// Serve implements stage.Server.
func (s *Server) Serve(c *stage.Context, r *protocol.Request) (protocol.Answer, error) {
	if r.Kind == protocol.RequestCancelTimers {
		return protocol.Answer{Number: s.cancelTimers(c, r.CancelTimers())}, nil
	}
	return protocol.Answer{Body: protocol.EncodeResult(nil, nil, s.giveUp(c, r.GiveUp()))}, nil
}

// giveUp removes the effect first, since the command may start another with the same key. It returns the error of the command.
func (s *Server) giveUp(c *stage.Context, r protocol.GiveUp) error {
	effect, command := s.Effects.Get(r.Effect), stage.Command{Body: r.Command}
	if effect == nil || !s.Effects.IsAttached(effect) {
		return nil
	}
	if !c.IsObject {
		s.Machine.RemoveEffect(effect)
		_, _, err := c.Runner.RunCommand(command)
		return err
	}
	d := s.Draft
	if d.Removes(effect) {
		return nil
	}
	before := d.Mark()
	d.CancelEffect(effect.Action, effect.Key)
	d.EndsEffect = true
	d.Last = d.Run(command, before)
	d.EndsEffect = false
	return d.Last.Err
}

// cancelTimers returns how many it has removed.
func (s *Server) cancelTimers(c *stage.Context, r protocol.CancelTimers) uint64 {
	var keys []string
	if r.Waiting {
		for t := range s.Timers.Waiting() {
			if t.Operation != r.Operation {
				continue
			}
			if keys = append(keys, t.Key); len(keys) == MostCanceledTimers {
				break
			}
		}
	} else if s.Timers.Get(r.Operation, string(r.Key)) != nil {
		keys = []string{string(r.Key)}
	}
	for _, key := range keys {
		if c.IsObject {
			s.Draft.CancelTimer(r.Operation, key)
		} else {
			s.Machine.CancelTimer(r.Operation, key)
		}
	}
	// The request passes locks, so it has no place in the history. A rewind undoes it only with another change of the timer.
	c.Timeline.Omit()
	return uint64(len(keys))
}
