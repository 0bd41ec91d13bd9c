package messages

import (
	"bytes"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/outbox"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/stage"
)

// horizonTime is how long a group lingers after the stamp of its last stream. The next group of the name begins with the time of its creation as
// its horizon, so the fleet's time must not go back further than this.
const horizonTime = time.Minute

// Server serves the requests about messages, in their sender and in their receiver.
type Server struct{}

// Serve implements stage.Server.
func (Server) Serve(c *stage.Context, r *protocol.Request) (protocol.Answer, error) {
	switch w := &c.Writer; r.Kind {
	case protocol.RequestDeliver:
		return deliver(c, new(r.Deliver()))
	case protocol.RequestCancel:
		which := r.CancelMessages()
		return protocol.Answer{Number: cancel(w, which.Receiver, which.Number)}, nil
	case protocol.ChoreAcknowledge:
		chore := r.Acknowledge()
		acknowledge(w, chore.Receiver, chore.Stream, chore.Delivered)
	case protocol.ChoreRestamp:
		chore := r.Restamp()
		restamp(w, chore.Receiver, chore.Stream, chore.Horizon)
	case protocol.ChoreClose:
		chore := r.CloseStream()
		closeStream(w, chore.Stream, chore.Stamp)
	case protocol.ChoreClosed:
		w.Remove(ledger.KeyFor(ledger.RecordClosing, r.StreamClosed().Stream))
	}
	return protocol.Answer{}, nil
}

// deliver applies a message, unless it was applied before. After an error the message is not applied.
func deliver(c *stage.Context, r *protocol.Deliver) (protocol.Answer, error) {
	stream := ledger.KeyFor(ledger.RecordSender, r.Stream)
	last := c.Number(stream)
	switch horizon := max(c.Number(ledger.CounterHorizon), uint64(c.Terms.Created)); {
	case last == 0 && r.Stamp <= horizon:
		return protocol.Answer{Status: protocol.StatusStale, Number: horizon}, nil
	case r.Number <= last:
		return protocol.Answer{}, nil
	case r.Previous > last:
		return protocol.Answer{Status: protocol.StatusGap}, nil
	case last == 0 && c.Count(ledger.RecordSender) >= maxStreams:
		return protocol.Answer{}, fmt.Errorf("%d groups send to it: %w", maxStreams, group.ErrOverloaded)
	case r.ReplyTo != "" && (r.Sender == "" || c.Definition == nil):
		return protocol.Answer{}, protocol.ErrBadRequest
	case r.ReplyTo != "":
		if err := roomFor(c.Ledger, r.Sender, 2); err != nil {
			return protocol.Answer{}, err
		}
	}
	if c.Action != lifecycle.Drop && !answersAnother(&c.Writer, r) {
		if err := runMessage(c, r); err != nil {
			return protocol.Answer{}, err
		}
	}
	c.Own()
	c.SetNumber(stream, r.Number)
	return protocol.Answer{}, nil
}

func runMessage(c *stage.Context, r *protocol.Deliver) error {
	if err := c.Refusal(); err != nil {
		return err
	}
	command := stage.Command{Body: r.Command}
	if r.ReplyTo != "" {
		command.Room = maxMessageCommand
	}
	c.Timeline.Receives(r.Sender, r.Number)
	result, key, err := c.Run(command)
	if key == errortable.Refusal {
		return err
	}
	if err != nil && createdFor(c, r) {
		c.Runner.EndIfBlank() // like an object whose first call fails
	}
	if r.ReplyTo != "" {
		reply(c, r, result, err)
	}
	return nil
}

func reply(c *stage.Context, r *protocol.Deliver, result []byte, err error) {
	if size := len(result); size > maxMessageCommand && feature.RetryableErrors.In(c.Rules) { // only in a state machine
		result, err = nil, fmt.Errorf("it has %d bytes, and a reply at most %d: %w", size, maxMessageCommand, group.ErrResultLost)
	} else if size > maxMessageCommand {
		result, err = nil, fmt.Errorf("the command was applied, but its result has %d bytes, and a reply at most %d", size, maxMessageCommand)
	}
	rules := max(c.Rules, feature.Requests.Since())
	command := c.Definition.Reply(r.ReplyTo, c.Name, bytes.Clone(r.Command), result, err, int(rules))
	m := outbox.Message{To: r.Sender, Type: r.SenderType, Command: command, IsReply: true, Asker: r.Asker}
	Enqueue(&c.Writer, c.Timeline, &m)
}

// createdFor reports whether a message has had its receiver created. It goes by the clocks, which can only make an empty group stay or end.
func createdFor(c *stage.Context, r *protocol.Deliver) bool {
	if c.Definition == nil || !c.Definition.OnDemand() || r.IsReply {
		return false
	}
	return c.Life() > 0 || r.Number <= uint64(c.Terms.Created)
}

func closeStream(w *ledger.Writer, stream protocol.ID, stamp uint64) {
	w.Remove(ledger.KeyFor(ledger.RecordSender, stream))
	if stamp > w.Number(ledger.CounterHorizon) {
		w.SetNumber(ledger.CounterHorizon, stamp)
	}
}

// OwedUntil returns until when a group that has ended must linger to refuse late copies of messages, 0 if it need not.
func OwedUntil(l *ledger.Ledger) int64 {
	if horizon := l.Number(ledger.CounterHorizon); horizon != 0 {
		return int64(horizon) + int64(horizonTime)
	}
	return 0
}
