package tables

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// Release 4 leaves the key of a batch's effect empty, and so does a later one until all nodes are upgraded. If a consumer's name has moved, its two
// streams share that effect. Only the items tell whose batch it is.

// hasSent reports whether an item is one of the consumer's last batch.
func (c consumer) hasSent(from rows.Reader, stream string, item Item) bool {
	number := item.Position.Number
	if number <= c.Done || number > c.Sent {
		return false
	}
	stored := itemAt(from, stream, number)
	return stored.Position == item.Position && stored.Time == item.Time && bytes.Equal(stored.Value, item.Value)
}

// otherSender returns a stream beside the given one that has sent an unkeyed batch to a consumer, or "". arg may be nil.
func otherSender(from rows.Reader, stream, name string, arg []byte) string {
	if arg == nil {
		return ""
	}
	for key, value := range from.Scan(recordSpace, everything) {
		other := string(key)
		if r, err := decodeRecord(other, value); err == nil && other != stream && r.isSender(from, other, name, arg) {
			return other
		}
	}
	return ""
}

func (r *record) isSender(from rows.Reader, stream, name string, arg []byte) bool {
	return slices.ContainsFunc(r.Consumers, func(c consumer) bool {
		if c.Name != name || c.Keyed || c.Done == c.Sent {
			return false
		}
		batch, err := DecodeBatch(arg)
		return err == nil && len(batch.Items) > 0 && c.hasSent(from, stream, batch.Items[0])
	})
}

// formerStream returns the stream of an unkeyed batch, if that is not the one on which this build has the consumer. Otherwise it returns "".
func (s *Schema) formerStream(from rows.Reader, name string, arg []byte) string {
	if arg == nil {
		return ""
	}
	i := slices.IndexFunc(s.Tables, func(t *Table) bool { return slices.Contains(t.Consumers, name) })
	if i < 0 {
		return ""
	}
	t := s.Tables[i]
	other := otherSender(from, t.Name, name, arg)
	if r, err := t.record(from); other != "" && err == nil && r.isSender(from, t.Name, name, arg) { // one command has appended the same to both
		return ""
	}
	return other
}

// CheckUnkeyed returns an error if an effect without a key is the batch of a stream that this build does not give to its consumer.
func (s *Schema) CheckUnkeyed(from rows.Reader, action string, arg []byte) error {
	if stream := s.formerStream(from, action, arg); stream != "" {
		return ErrOtherStream(stream)
	}
	return nil
}

// ErrOtherStream returns the error for a batch whose consumer has moved.
func ErrOtherStream(stream string) error {
	return fmt.Errorf("the batch is from stream %q, which has no such consumer in this build: it waits for a build that has, or until all members drop that consumer", stream)
}

// keyFormerBatches gives keys to the batches that the consumers of a stream have left in former streams, so that they no longer hold this one up.
func (tx *Tx) keyFormerBatches(t *Table) {
	for _, name := range t.Consumers {
		stream := tx.schema.formerStream(tx.rows, name, tx.leader.Effects.Argument(name, ""))
		if stream == "" {
			continue
		}
		r, _ := decodeRecord(stream, tx.rows.Get(recordSpace, []byte(stream))) // formerStream has read it
		c := &r.Consumers[slices.IndexFunc(r.Consumers, func(c consumer) bool { return c.Name == name })]
		if _, err := tx.send(stream, c, tx.pendingItems(stream, *c)); err == nil { // else the next entry tries again
			tx.leader.Effects.CancelEffect(name, "")
			tx.save(stream, r)
		}
	}
}
