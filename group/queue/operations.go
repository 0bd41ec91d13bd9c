package queue

import (
	"cmp"
	"time"
	"unicode/utf8"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

func push(meta group.Meta, q *Queue, a PushArgument) (PushResult, error) {
	delay, err := duration(a.DelayMillis)
	switch {
	case err != nil:
		return PushResult{}, err
	case len(a.Body) > MaxBodyBytes || !utf8.ValidString(a.Body):
		return PushResult{}, ErrBody
	case len(a.ID) > MaxIDBytes || !utf8.ValidString(a.ID):
		return PushResult{}, ErrID
	case a.MaxTries < 0:
		return PushResult{}, ErrTries
	case q.byID[a.ID] != nil:
		return PushResult{ID: a.ID}, nil
	case len(q.byID) >= MaxMessages || q.bytes+len(a.Body)+MaxIDBytes > MaxBytes:
		return PushResult{}, ErrFull
	}
	tries := cmp.Or(a.MaxTries, DefaultTries)
	m := &message{Message: Message{ID: a.ID, Body: a.Body}, MaxTries: tries, TriesLeft: tries}
	q.number(meta, m)
	m.hide(meta, delay)
	q.add(m)
	return PushResult{ID: m.ID, Added: true}, q.setTimer(meta)
}

func receive(meta group.Meta, q *Queue, a ReceiveArgument) (ReceiveResult, error) {
	visibility, err := duration(a.VisibilityMillis)
	if err != nil {
		return ReceiveResult{}, err
	}
	messages, _ := q.page(ready, 0, max(a.Max, 1))
	if len(messages) == 0 {
		typedef.MarkInVain(&meta)
	}
	for i := range messages {
		messages[i] = q.change(q.byID[messages[i].ID], func(m *message) { m.receive(meta, cmp.Or(visibility, DefaultVisibility)) })
	}
	return ReceiveResult{Messages: messages}, q.setTimer(meta)
}

func ack(meta group.Meta, q *Queue, a AckArgument) (ReceiptResult, error) {
	m := q.byReceipt[a.Receipt]
	if m == nil {
		return ReceiptResult{}, nil
	}
	q.remove(m)
	return ReceiptResult{Valid: true}, q.setTimer(meta)
}

func extend(meta group.Meta, q *Queue, a ExtendArgument) (ReceiptResult, error) {
	visibility, err := duration(a.VisibilityMillis)
	if err != nil {
		return ReceiptResult{}, err
	}
	return q.withReceipt(meta, a.Receipt, func(m *message) {
		m.Place, m.Until = inFlight, meta.Time.Add(cmp.Or(visibility, DefaultVisibility))
	})
}

func release(meta group.Meta, q *Queue, a ReleaseArgument) (ReceiptResult, error) {
	delay, err := duration(a.DelayMillis)
	if err != nil {
		return ReceiptResult{}, err
	}
	return q.withReceipt(meta, a.Receipt, func(m *message) { m.hide(meta, delay) })
}

func stats(q *Queue) (StatsResult, error) {
	return StatsResult{
		Ready: q.places[ready].Len(), Delayed: q.places[delayed].Len(), InFlight: q.places[inFlight].Len(), Dead: q.places[dead].Len(),
		Bytes: q.bytes,
	}, nil
}

func listDead(q *Queue, a DeadArgument) (DeadResult, error) {
	limit := a.Limit
	if limit <= 0 {
		limit = MaxAnswer
	}
	messages, more := q.page(dead, a.After, limit)
	return DeadResult{Messages: messages, More: more}, nil
}

func resend(q *Queue, a DeadLetters) (CountResult, error) {
	letters := q.letters(a)
	for _, m := range letters {
		q.change(m, func(m *message) { m.Place, m.TriesLeft = ready, m.MaxTries })
	}
	return CountResult{Count: len(letters)}, nil
}

func drop(q *Queue, a DeadLetters) (CountResult, error) {
	letters := q.letters(a)
	for _, m := range letters {
		q.remove(m)
	}
	return CountResult{Count: len(letters)}, nil
}

// expire is the command of the group's timer.
var expire *group.Operation[Queue, group.None, group.None]

func init() { // not in the variable, since showHidden schedules it
	expire = group.CommandWithMeta(Type, "expire", showHidden)
}

// showHidden makes messages visible whose time has come.
func showHidden(meta group.Meta, q *Queue, _ group.None) (group.None, error) {
	for next := q.nextHidden(); next != nil && !next.Until.After(meta.Time); next = q.nextHidden() {
		q.change(next, func(m *message) { m.hide(meta, 0) })
	}
	return group.None{}, q.setTimer(meta)
}

func duration(millis int64) (time.Duration, error) {
	if millis < 0 || millis > MaxDelay.Milliseconds() {
		return 0, ErrDelay
	}
	return time.Duration(millis) * time.Millisecond, nil
}
