package rsm

import (
	"errors"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/backupcut"
	"github.com/raftfleet/raftfleet/internal/state/rsm/indexing"
	"github.com/raftfleet/raftfleet/internal/state/rsm/keys"
	"github.com/raftfleet/raftfleet/internal/state/rsm/messages"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/schedule"
	"github.com/raftfleet/raftfleet/internal/state/rsm/stage"
	"github.com/raftfleet/raftfleet/internal/state/rsm/timeline"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
	"github.com/raftfleet/raftfleet/internal/state/rsm/upkeep"
)

// features has the parts that keep something during an evaluation, or refer to it. A state machine uses only those that serve requests.
type features struct {
	transactions transaction.Stage
	backups      backupcut.Stage
	indexes      indexing.Stage
	timeline     timeline.Stage
	tables       upkeep.Stage
	timers       schedule.Stage
	pending      schedule.Server
	retrier      schedule.Retrier
	forgetter    forgetter
}

// serverOf returns the feature to which a request belongs, or nil.
func (f *features) serverOf(r *protocol.Request) stage.Server {
	switch r.Kind {
	case protocol.RequestCommand:
		if r.GivesUp() {
			return &f.pending
		}
		return keys.Server{}
	case protocol.RequestDeliver, protocol.RequestCancel, protocol.ChoreAcknowledge, protocol.ChoreRestamp, protocol.ChoreClose, protocol.ChoreClosed:
		return messages.Server{}
	case protocol.RequestBegin, protocol.RequestCollect, protocol.RequestPrepare, protocol.RequestDecide, protocol.RequestResolve, protocol.RequestInquire,
		protocol.RequestFallBack, protocol.RequestRelease, protocol.RequestVoted, protocol.RequestDecline, protocol.ChoreForget:
		return &f.transactions
	case protocol.RequestCancelTimers:
		return &f.pending
	case protocol.RequestRetryTimers:
		return &f.retrier
	case protocol.RequestSkipItem:
		return &f.tables
	case protocol.RequestIndex:
		return &f.indexes
	case protocol.RequestHistory:
		return &f.timeline
	case protocol.RequestWake, protocol.ChoreReported:
		return lives{}
	case protocol.RequestForgetRejections:
		return &f.forgetter
	}
	return nil
}

// serve returns the encoded answer to a request. If dormant is true, there is none, and the caller is to get ErrDormant.
func (f *features) serve(c *stage.Context, r *protocol.Request, newest *backupcut.Cut) (answer []byte, dormant bool) {
	a, err := protocol.Answer{}, protocol.ErrBadRequest
	if r.Kind == protocol.RequestChores {
		err = f.serveChores(c, r.Body)
	} else if server := f.serverOf(r); server != nil && !r.IsChore() {
		a, err = server.Serve(c, r)
	}
	switch {
	case err != nil:
		return protocol.EncodeRefusal(err), errors.Is(err, protocol.ErrStaysDormant) && feature.Lives.In(c.Rules)
	case r.Kind == protocol.RequestCommand:
		return a.Body, false
	}
	a.Cut = newest.Number()
	return a.Encode(), false
}

func (f *features) serveChores(c *stage.Context, body []byte) error {
	for in := (binfmt.Reader{Rest: body}); len(in.Rest) > 0; {
		r, err := protocol.DecodeRequest(in.Next())
		if err != nil || !r.IsChore() {
			return protocol.ErrBadRequest
		}
		if _, err := f.serverOf(&r).Serve(c, &r); err != nil {
			return err
		}
	}
	return nil
}

// isUnheard reports whether nobody gets the result of a request's command.
func isUnheard(r *protocol.Request) bool {
	return r.Kind == protocol.RequestDeliver && r.Deliver().ReplyTo == ""
}

// A machineRequest is a request that a member of a state machine serves. It is the outbox of a command that came with a token, or is tentative.
type machineRequest struct {
	*command
	features
	request protocol.Request
	context stage.Context
	token   string
	inVain  *bool
	failed  error // the member cannot go on
}

// applyRequest serves a request of a state machine.
func (c *command) applyRequest(it *protocol.Item) (answer []byte, err error) {
	s := c.state
	terms, r, err := protocol.ReadItem(it.Body)
	if err != nil {
		return protocol.EncodeRefusal(err), nil
	}
	if s.Cut.Passes(terms.Cut, r.Kind) {
		c.MoveCut(terms.Cut)
	}
	m := &machineRequest{command: c, request: r}
	m.pending = schedule.Server{Timers: &s.Timers, Effects: &s.Effects, Machine: c}
	m.context = stage.Context{
		Writer: c.ledger(), Terms: terms, Action: s.Phase().ActionFor(it), Definition: s.Build.Definition(),
		Runner: m, Timeline: stage.NoTimeline{},
	}
	answer, dormant := m.serve(&m.context, &m.request, s.Cut)
	if dormant {
		c.out.Refusal = protocol.ErrDormant
		return nil, nil
	}
	c.out.Unheard = isUnheard(&m.request)
	return answer, m.failed
}

// RunCommand implements stage.Runner.
func (m *machineRequest) RunCommand(command stage.Command) ([]byte, errortable.Key, error) {
	if m.token, m.inVain = command.Token, command.InVain; m.token == "" && m.inVain == nil {
		m.failed = m.run(command.Body)
	} else {
		meta := program.WithCommand(*m.currentMeta(), typedef.Command{Outbox: m})
		m.failed = m.runWith(&meta, m, command.Body)
	}
	return m.out.Result, errortable.Stored, m.out.Err
}

// EndIfBlank implements stage.Runner. A state machine always has a state.
func (m *machineRequest) EndIfBlank() {}

// IsBlank implements stage.Runner.
func (m *machineRequest) IsBlank() bool { return false }

// TokenName implements outbox.Authenticated. The name is no part of the fingerprint of a key.
func (m *machineRequest) TokenName() string { return m.token }

// MarkInVain serves typedef.MarkInVain.
func (m *machineRequest) MarkInVain() {
	if m.inVain != nil {
		*m.inVain = true
	}
}
