package rsm

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// An effect gives up with a RequestCommand that has its Number. So the command waits for a transaction, and for the builds of the members, like any
// other. It runs only while the effect is pending, and removes it, so a copy does nothing and it needs no session.

// GiveUpRequest returns the request for the error of an action, nil unless that gives up. Propose it only if all nodes know AnswerRules: release 3 would
// run the command unconditionally. If the answer is no error, remove the effect as after a success: it is still pending if its group has ended.
func GiveUpRequest(e *timers.Effect, err error) *Request {
	if g, ok := errors.AsType[*typedef.GiveUp](err); ok {
		return &Request{Kind: RequestCommand, Number: e.Number, Body: g.Command}
	}
	return nil
}

// giveUp serves such a request. The effect goes first, since the command may start another with the same key.
func (c *clerk) giveUp(r *Request) (answer []byte) {
	effect := c.Effects.Get(r.Number)
	if effect == nil || effect.Position() <= c.Effects.Detached || c.object != nil && c.object.removes(effect) {
		return EncodeResult(nil, nil, nil)
	}
	if e := c.object; e != nil {
		before := e.mark()
		e.CancelEffect(effect.Action, effect.Key)
		e.last = e.run(r.Body, before)
		return EncodeResult(nil, nil, e.last.Err)
	}
	c.running.removeEffect(effect)
	_, _, err := c.runner.runCommand(r.Body)
	return EncodeResult(nil, nil, err)
}

// removes reports whether an earlier item of the entry removes an effect, as when an operator cancels it.
func (e *evaluator) removes(effect *timers.Effect) bool {
	return slices.ContainsFunc(e.removals, func(body []byte) bool { return len(body) == 8 && binary.LittleEndian.Uint64(body) == effect.Number })
}
