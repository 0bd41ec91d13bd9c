package group

import (
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/codec"
)

// A result repeats its renamed fields under their former names only up to these sizes. So the repetition cannot take
// the result of a command over the limit of a reply or an idempotency key.
const maxRepeatingCommand, maxRepeatingQuery = 256 << 10, 1 << 20

// storedCodecs returns the codecs of the state, the rows and the items, in an order that all replicas share.
func (d *definition) storedCodecs() (all []*codec.Codec) {
	if d.codec != nil {
		all = append(all, d.codec)
	}
	if d.tables == nil {
		return all
	}
	for _, t := range d.tables.Tables {
		for _, version := range slices.Sorted(maps.Keys(t.Form.Codecs)) {
			all = append(all, t.Form.Codecs[version])
		}
	}
	return all
}

// encodeResult writes a result so that callers with other builds get the fields that were renamed.
func (o *operation) encodeResult(meta *Meta, result any) ([]byte, error) {
	switch {
	case o.info.Query:
		return o.renamedResult().Under(meta.Rules).EncodeWithin(maxRepeatingQuery, result)
	case meta.command().Strict || meta.has(feature.FormerNames):
		return o.renamedResult().Under(meta.Rules).EncodeWithin(maxRepeatingCommand, result)
	}
	return o.result.Under(meta.Rules).Append(nil, result) // all replicas of a state machine must have the same result
}
