package linearizable

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/anishathalye/porcupine"

	"github.com/raftfleet/raftfleet/group/queue"
)

type queueState struct {
	messages []queued // the oldest first
	last     uint64   // number of the newest
}

func (s queueState) equal(other any) bool {
	o := other.(queueState)
	return s.last == o.last && slices.Equal(s.messages, o.messages)
}

// queued is a message of the queue.
type queued struct {
	id, receipt string
	number      uint64
	tries       int
	state       messageState
}

type messageState int

const (
	visible messageState = iota
	returns              // hidden, and visible at any moment
	hidden
	dead
)

func hiddenFor(millis int64) messageState {
	switch {
	case millis == 0:
		return visible
	case mayBeOver(millis):
		return returns
	}
	return hidden
}

const maxTries = 3

// is reports whether the message can have an ID. A message that was added without one gets an ID that ends with its number. If
// nobody has seen that ID yet, the model has only its end.
func (m queued) is(id string) bool {
	return m.id == id || strings.HasPrefix(m.id, "-") && strings.HasSuffix(id, m.id)
}

// received returns the state after a message was received.
func (s queueState) received(i int, id, receipt string, visibility int64) queueState {
	all := slices.Clone(s.messages)
	all[i] = queued{id: id, number: all[i].number, receipt: receipt, tries: all[i].tries + 1, state: hiddenFor(visibility)}
	return queueState{all, s.last}
}

// next returns which messages the next receive can return: the first visible one, and those before it that return at any moment.
func (s queueState) next() (places []int) {
	for i, m := range s.messages {
		if m.state == visible {
			return append(places, i)
		}
		if m.state == returns && m.tries < maxTries {
			places = append(places, i)
		}
	}
	return places
}

// lostReceive is a receive without a known result. Each try of a message is given to one receive only, so it did not get those that other
// receives got. Without this, the search would find out much later that it chose the wrong message.
type lostReceive struct {
	queue.ReceiveArgument
	others map[try]bool
}

// String is for pictures of the calls.
func (r lostReceive) String() string { return fmt.Sprintf("%+v", r.ReceiveArgument) }

// try names its message by number: an ID can be added again after its message was acknowledged.
type try struct {
	message uint64
	number  int
}

// withLostReceives replaces the arguments of receives without a known result.
func withLostReceives(calls []porcupine.Operation) [][]porcupine.Operation {
	others := make(map[try]bool)
	calls = slices.Clone(calls)
	for i, c := range calls {
		if r, known := c.Output.(queue.ReceiveResult); known {
			for _, m := range r.Messages {
				others[try{m.Number, m.Tries}] = true
			}
		} else if a, ok := c.Input.(queue.ReceiveArgument); ok {
			calls[i].Input = lostReceive{a, others}
		}
	}
	return [][]porcupine.Operation{calls}
}

// maybeEmpty reports whether a receive may find no message, if next has returned these places.
func (s queueState) maybeEmpty(places []int) bool {
	return len(places) == 0 || s.messages[places[len(places)-1]].state != visible
}

var queueModel = Model{
	Type: queue.Type, state: queueState{}, partition: withLostReceives,
	Work: func(c *Client) {
		push := queue.PushArgument{MaxTries: maxTries}
		if c.Random.IntN(3) == 0 {
			push.DelayMillis = 1 + c.Random.Int64N(100)
		}
		pushed, known := command[queue.PushResult](c, "push", push)
		if known && c.Random.IntN(4) == 0 {
			push.ID = pushed.ID
			command[queue.PushResult](c, "push", push)
		}
		got, _ := command[queue.ReceiveResult](c, "receive", queue.ReceiveArgument{VisibilityMillis: c.millis()})
		for _, m := range got.Messages {
			switch c.Random.IntN(8) {
			case 0:
			case 1:
				command[queue.ReceiptResult](c, "release", queue.ReleaseArgument{Receipt: m.Receipt})
			case 2:
				command[queue.ReceiptResult](c, "extend", queue.ExtendArgument{Receipt: m.Receipt, VisibilityMillis: c.millis()})
			default:
				command[queue.ReceiptResult](c, "ack", queue.AckArgument{Receipt: m.Receipt})
			}
		}
	},
	step: func(state, argument, result any) []any {
		s := state.(queueState)
		receipt, change := "", func(*queued) {}
		switch a := argument.(type) {
		case queue.PushArgument:
			r, known := result.(queue.PushResult)
			if i := slices.IndexFunc(s.messages, func(m queued) bool { return a.ID != "" && m.is(a.ID) }); i >= 0 {
				return allowed(s, !known || !r.Added && r.ID == a.ID)
			}
			s.last++
			number := fmt.Sprint("-", s.last)
			id := r.ID
			if !known {
				id = cmp.Or(a.ID, number)
			}
			s.messages = append(slices.Clip(s.messages), queued{id: id, number: s.last, state: hiddenFor(a.DelayMillis)})
			// The ID ends with the number. Without it, the search for the order of the calls would take too long.
			return allowed(s, !known || r.Added && (r.ID == a.ID || strings.HasSuffix(r.ID, number)))
		case lostReceive:
			var states []any
			places := s.next()
			if s.maybeEmpty(places) {
				states = append(states, s)
			}
			for _, i := range places {
				if m := s.messages[i]; !a.others[try{m.number, m.tries + 1}] {
					states = append(states, s.received(i, m.id, "unknown", a.VisibilityMillis))
				}
			}
			return states
		case queue.ReceiveArgument:
			r := result.(queue.ReceiveResult)
			places := s.next()
			if len(r.Messages) == 0 {
				return allowed(s, s.maybeEmpty(places))
			}
			got := r.Messages[0]
			i := slices.IndexFunc(s.messages, func(m queued) bool { return m.is(got.ID) })
			if !slices.Contains(places, i) {
				return nil
			}
			s = s.received(i, got.ID, got.Receipt, a.VisibilityMillis)
			return allowed(s, got.Tries == s.messages[i].tries && got.Tries <= maxTries)
		case queue.ReleaseArgument:
			receipt, change = a.Receipt, func(m *queued) {
				if m.state = visible; m.tries == maxTries {
					m.state = dead
				}
			}
		case queue.ExtendArgument:
			receipt, change = a.Receipt, func(m *queued) { m.state = hiddenFor(a.VisibilityMillis) }
		case queue.AckArgument:
			receipt = a.Receipt
		}
		i := slices.IndexFunc(s.messages, func(m queued) bool { return m.receipt == receipt })
		if i >= 0 {
			s.messages = slices.Clone(s.messages)
			change(&s.messages[i])
			if _, ack := argument.(queue.AckArgument); ack {
				s.messages = slices.Delete(s.messages, i, i+1)
			}
		}
		r, known := result.(queue.ReceiptResult)
		return allowed(s, !known || r.Valid == (i >= 0))
	},
}
