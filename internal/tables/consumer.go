package tables

import (
	"errors"
	"fmt"
	"slices"
)

// The batch of a consumer is the argument of an effect, and each consumer has at most one. So a batch is retried, shown, paused and canceled like
// any effect. Once it is no longer pending, upkeep moves the consumer's position and starts the next one.

const (
	// BatchItems is how many items a consumer gets at a time.
	BatchItems = 1024
	// When their object ends, its consumers together may be behind by so many items and bytes.
	lastItems, lastBytes = 10_000, 4 << 20
)

// ErrBehind is returned by Flush if the consumers are too far behind.
var ErrBehind = errors.New("the object cannot end before the consumers of its streams have caught up")

// A Batch is the argument of a consumer's effect.
type Batch struct {
	Group string
	Items []Item
}

var batchCodec = mustCodec[Batch]()

// DecodeBatch reads the argument of a consumer's effect.
func DecodeBatch(b []byte) (batch Batch, err error) {
	err = batchCodec.Decode(b, &batch)
	return batch, err
}

// done returns the number of the last item that a consumer has taken, or that an operator has skipped.
func (c consumer) done(pending func(action string) bool) uint64 {
	if pending(c.Name) {
		return c.Done
	}
	return c.Sent
}

func (tx *Tx) send(consumer string, items []Item) error {
	b, _ := batchCodec.Append(nil, &Batch{tx.leader.Group, items}) // it has nothing that can fail
	tx.read.Bytes += int64(len(b))
	return tx.leader.Effects.Do(consumer, "", b)
}

// consumerDue reports whether serveConsumers has something to do for one.
func (t *Table) consumerDue(c consumer, last uint64, pending func(action string) bool) bool {
	return c.Done < last && slices.Contains(t.Consumers, c.Name) && !pending(c.Name)
}

// serveConsumers gives their next batches to those that are idle.
func (tx *Tx) serveConsumers(t *Table, r *record) error {
	for i := range r.Consumers {
		c := &r.Consumers[i]
		if !t.consumerDue(*c, r.lastNumber(tx.rows, t.Name), tx.leader.Effects.Pending) || tx.stepIsOver() {
			continue
		}
		c.Done = c.Sent
		if items := itemsAfter(tx.rows, t.Name, c.Done, BatchItems, PageBytes); len(items) > 0 {
			if err := tx.send(c.Name, items); err != nil {
				return fmt.Errorf("consumer %q: %w", c.Name, err)
			}
			c.Sent += uint64(len(items))
		}
	}
	return nil
}

// dropConsumers cancels the batches of the consumers that the next record of a stream lacks.
func (tx *Tx) dropConsumers(r, next *record) {
	for _, c := range r.Consumers {
		if !next.hasConsumer(c.Name) {
			tx.leader.Effects.CancelEffect(c.Name, "")
		}
	}
}

// Flush puts all that consumers have not taken yet into their effects, which outlast the object. That includes the consumers of other builds.
func (tx *Tx) Flush() error {
	n, bytes := lastItems, lastBytes
	for key, value := range tx.rows.Scan(recordSpace, everything) {
		name := string(key)
		r, err := decodeRecord(name, value)
		if err != nil {
			return err
		}
		last := r.lastNumber(tx.rows, name)
		for _, c := range r.Consumers {
			if c.Sent == last {
				continue
			}
			done := c.done(tx.leader.Effects.Pending)
			items := itemsAfter(tx.rows, name, done, n, bytes)
			for _, item := range items {
				n, bytes = n-1, bytes-len(item.Value)
			}
			if done+uint64(len(items)) < last || bytes < 0 {
				return fmt.Errorf("%q lacks %d items: %w", c.Name, last-done, ErrBehind)
			}
			if err := tx.send(c.Name, items); err != nil {
				return err
			}
		}
	}
	return nil
}
