package tables

import "slices"

// BatchItems is how many items a consumer gets at a time.
const BatchItems = 1024

// itemOverhead is about what an item takes in a batch, beside its value.
const itemOverhead = 80

// A Batch is the argument of a consumer's effect.
type Batch struct {
	Group  string // the name that it had then. Only release 4 uses it
	Items  []Item
	Stream string `msgpack:",omitempty"` // empty if it is not known, see Leader.NamesStreams
}

var batchCodec = mustCodec[Batch]()

// DecodeBatch reads the argument of a consumer's effect.
func DecodeBatch(b []byte) (batch Batch, err error) {
	err = batchCodec.Decode(b, &batch)
	return batch, err
}

func (b *Batch) encode() []byte {
	encoded, _ := batchCodec.Append(nil, b) // it has nothing that can fail
	return encoded
}

// Is reports whether a position is the wanted one, or has its number if that has no incarnation.
func (p Position) Is(wanted Position) bool {
	return p.Number == wanted.Number && (wanted.Incarnation == 0 || p.Incarnation == wanted.Incarnation)
}

// Without returns an encoded batch without one item, nil if no other is left. found is false if arg is no batch, or lacks the item.
func Without(arg []byte, skipped Position) (rest []byte, found bool) {
	batch, err := DecodeBatch(arg)
	i := slices.IndexFunc(batch.Items, func(item Item) bool { return item.Position.Is(skipped) })
	if err != nil || i < 0 {
		return nil, false
	}
	if batch.Items = slices.Delete(batch.Items, i, i+1); len(batch.Items) == 0 {
		return nil, true
	}
	return batch.encode(), true
}
