package tables

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// The batch of a consumer is the argument of an effect, and each consumer of a stream has at most one. So a batch is retried, shown, paused and canceled
// like any effect. Once it is no longer pending, upkeep moves the consumer's position and starts the next one.
// If there is no next one, the position gets no entry of its own: see Schema.Due.
//
// The effect's action is the name of the consumer, and its key is that of the stream: a deploy may move a consumer's name to another stream. For the
// batches of release 4, see unkeyed.go.

// When their object ends, its consumers together may be behind by so many items and bytes, apart from the items of the last command.
const lastItems, lastBytes = 10_000, 4 << 20

// ErrBehind is returned by Flush if the consumers are too far behind.
var ErrBehind = errors.New("the object cannot end before the consumers of its streams have caught up")

// Pending reports whether the effect of an action and key is pending.
type Pending func(action, key string) bool

// key returns that of the consumer's last effect.
func (c consumer) key(stream string) string {
	if c.Keyed {
		return stream
	}
	return ""
}

// inheritsBatch reports whether a batch is pending that the consumer has not sent. An object that a rewind revives has
// new streams, but still has the batches that it left when it ended. They must not be replaced.
func (c consumer) inheritsBatch(stream string, pending Pending) bool {
	return !c.Keyed && pending(c.Name, stream)
}

// done returns the number of the last item that a consumer has taken, or that an operator has skipped.
func (c consumer) done(stream string, pending Pending) uint64 {
	if pending(c.Name, c.key(stream)) {
		return c.Done
	}
	return c.Sent
}

// send makes items the batch of a consumer, and returns its size.
func (tx *Tx) send(stream string, c *consumer, items []Item) (int, error) {
	batch := Batch{Group: tx.leader.Group, Items: items}
	c.Keyed = tx.leader.NamesStreams
	batch.Stream = c.key(stream)
	b := batch.encode()
	tx.read.Bytes += int64(len(b))
	return len(b), tx.leader.Effects.Do(c.Name, c.key(stream), b)
}

// pendingItems returns those of a consumer's batch, nil if none is pending.
func (tx *Tx) pendingItems(stream string, c consumer) []Item {
	batch, err := DecodeBatch(tx.leader.Effects.Argument(c.Name, c.key(stream)))
	if err != nil || len(batch.Items) == 0 || !c.Keyed && !c.hasSent(tx.rows, stream, batch.Items[0]) {
		return nil
	}
	return batch.Items
}

// consumerDue reports whether serveConsumers has something to do for one.
func (t *Table) consumerDue(c consumer, last uint64, pending Pending) bool {
	return c.Done < last && slices.Contains(t.Consumers, c.Name) && !pending(c.Name, c.key(t.Name)) &&
		!c.inheritsBatch(t.Name, pending)
}

// advanced returns a record with the positions that serveConsumers would give to keyed consumers. r stays as it is.
func (t *Table) advanced(r *record, pending Pending) *record {
	for i, c := range r.Consumers {
		if c.Keyed && t.consumerDue(c, c.Sent, pending) {
			r = r.clone()
			r.Consumers[i].Done = c.Sent
		}
	}
	return r
}

// serveConsumers gives their next batches to those that are idle.
func (tx *Tx) serveConsumers(t *Table, r *record) error {
	for i := range r.Consumers {
		c := &r.Consumers[i]
		if !t.consumerDue(*c, r.lastNumber(tx.rows, t.Name), tx.leader.pending) || tx.stepIsOver() {
			continue
		}
		c.Done = c.Sent
		if items := itemsAfter(tx.rows, t.Name, c.Done, BatchItems, PageBytes); len(items) > 0 {
			if _, err := tx.send(t.Name, c, items); err != nil {
				return fmt.Errorf("consumer %q: %w", c.Name, err)
			}
			c.Sent += uint64(len(items))
		}
	}
	return nil
}

// dropConsumers cancels the batches of the consumers that the next record of a stream lacks.
func (tx *Tx) dropConsumers(stream string, r, next *record) {
	for _, c := range r.Consumers {
		if !next.hasConsumer(c.Name) && (c.Keyed || otherSender(tx.rows, stream, c.Name, tx.leader.Effects.Argument(c.Name, "")) == "") {
			tx.leader.Effects.CancelEffect(c.Name, c.key(stream))
		}
	}
}

// noteOwn is called for each item that the command appends.
func (tx *Tx) noteOwn(stream string, r *record, number uint64, size int) {
	l := tx.leader
	if len(r.Consumers) == 0 {
		return
	}
	tx.batched += len(r.Consumers) * (size + itemOverhead)
	if l.firstOwn == nil {
		l.firstOwn = make(map[string]uint64)
	}
	if l.firstOwn[stream] == 0 {
		l.firstOwn[stream] = number
	}
}

// Unconsumed reports whether a consumer of any build has not been sent all items yet. Records that cannot be read count too.
func Unconsumed(stored rows.Reader) bool {
	for key, value := range stored.Scan(recordSpace, everything) {
		r, err := decodeRecord(string(key), value)
		if err != nil {
			return true
		}
		for _, c := range r.Consumers {
			if c.Sent != r.lastNumber(stored, string(key)) {
				return true
			}
		}
	}
	return false
}

// LacksConsumer reports whether an object has a stream, and has not begun one of its consumers.
func LacksConsumer(stored rows.Reader, stream, name string) (bool, error) {
	value := stored.Get(recordSpace, []byte(stream))
	if value == nil {
		return false, nil
	}
	r, err := decodeRecord(stream, value)
	return err == nil && isStream(r.KeyShape) && !r.hasConsumer(name), err
}

// Flush puts all that consumers have not taken yet into their effects, which outlast the object. That includes the consumers of other builds. The batches
// may have so many bytes. The error is ErrBehind if the consumers must catch up first, and ErrLimit if the command's own items are too much.
func (tx *Tx) Flush(room int) error {
	f := flush{tx: tx, items: lastItems, bytes: lastBytes, room: room}
	for key, value := range tx.rows.Scan(recordSpace, everything) {
		stream := string(key)
		r, err := decodeRecord(stream, value)
		if err != nil {
			return err
		}
		for _, c := range r.Consumers {
			if err := f.consumer(stream, c, r.lastNumber(tx.rows, stream)); err != nil {
				return err
			}
		}
	}
	return nil
}

// A flush has what is left of the limits of one Flush.
type flush struct {
	tx           *Tx
	items, bytes int // for the items of earlier commands
	room         int
}

func (f *flush) consumer(stream string, c consumer, last uint64) error {
	if c.Sent == last {
		return nil
	}
	if c.inheritsBatch(stream, f.tx.leader.pending) {
		c.Keyed = true
	}
	l, pending := f.tx.leader, f.tx.pendingItems(stream, c)
	behind := fmt.Errorf("%q lacks %d items: %w", c.Name, last-c.Sent+uint64(len(pending)), ErrBehind)
	if !l.NamesStreams && pending == nil && l.pending(c.Name, "") { // the only effect that it can have is that of another stream
		return behind
	}
	older := last
	if first := l.firstOwn[stream]; first != 0 {
		older = max(first-1, c.Sent)
	}
	items := append(pending, itemsAfter(f.tx.rows, stream, c.Sent, min(f.items, int(older-c.Sent)), f.bytes)...)
	for _, item := range items {
		f.items, f.bytes = f.items-1, f.bytes-len(item.Value)
	}
	if uint64(len(items)-len(pending)) < older-c.Sent || f.items < 0 || f.bytes < 0 {
		return behind
	}
	if pending != nil {
		l.Effects.CancelEffect(c.Name, c.key(stream))
	}
	size, err := f.tx.send(stream, &c, append(items, itemsAfter(f.tx.rows, stream, older, int(last-older), math.MaxInt)...))
	switch f.room -= size; {
	case f.room >= 0:
		return err
	case f.items < lastItems:
		return behind
	}
	return fmt.Errorf("the items that this command leaves to consumer %q do not fit into one entry of the log: end the object with a later command: %w", c.Name, ErrLimit)
}
