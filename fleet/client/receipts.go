package client

import (
	"context"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/routing/receipt"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

// lastReceiptsTimeout is how long Close waits for a node to take the last receipts.
const lastReceiptsTimeout = 250 * time.Millisecond

// receipts tells the fleet which large results the client has received, so that their groups can drop them.
type receipts struct {
	outbox receipt.Outbox
	added  chan struct{} // the outbox is no longer empty
	stop   context.CancelFunc
	done   chan struct{} // closed when the last ones are sent
}

// startReceipts sends a batch of receipts every second or two, as long as there are any.
func (c *Client) startReceipts() {
	r := &c.receipts
	var open context.Context
	open, r.stop = context.WithCancel(c.life)
	r.added, r.done = make(chan struct{}, 1), make(chan struct{})
	c.tasks.Go(func() {
		defer close(r.done)
		for last := false; !last; c.sendReceipts() {
			select {
			case <-r.added:
				last = sleep(open, 2*receipt.Delay) != nil
			case <-open.Done():
				last = true
			}
		}
	})
}

// noteAnswer adds a receipt for the answer to a command of the client's session, whose ID the caller has not seen.
func (k *call) noteAnswer(a *callstream.Answer) {
	if a == nil || a.Failure != nil && !a.Failure.Machine || a.Size() < receipt.MinBytes {
		return
	}
	r, q := &k.client.receipts, &k.request
	first := r.outbox.Add(a.Leader, receipt.Receipt{Group: q.Session.Group, Name: q.Name, ID: q.CommandID()})
	if first {
		select {
		case r.added <- struct{}{}:
		default: // the client is closed
		}
	}
}

// sendReceipts empties the outbox. It tries only once, and ignores the answers. Each request counts toward a rate of
// the token, so a node gets as few as possible.
func (c *Client) sendReceipts() {
	ctx, cancel := context.WithTimeout(c.life, attemptTimeout)
	defer cancel()
	byStream := make(map[*stream][]receipt.Receipt)
	for _, b := range c.receipts.outbox.Take() {
		s, _ := c.choose(c.zone, b.Leader, nil)
		if s != nil {
			byStream[s] = append(byStream[s], b.Receipts...)
		}
	}
	var waits []func()
	for s, all := range byStream {
		for some := range slices.Chunk(all, receipt.MaxBatch) {
			q := callstream.Request{Verb: callstream.Receipts, Timeout: attemptTimeout, Body: receipt.Append(nil, some)}
			if answers, err := s.send(ctx, &q); err == nil {
				waits = append(waits, func() { _, _ = s.await(ctx, answers, nil) })
			}
		}
	}
	for _, wait := range waits {
		wait()
	}
}

// flush sends the last receipts.
func (r *receipts) flush() {
	r.stop()
	t := time.NewTimer(lastReceiptsTimeout)
	defer t.Stop()
	select {
	case <-r.done:
	case <-t.C:
	}
}
