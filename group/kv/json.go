package kv

import "github.com/raftfleet/raftfleet/internal/data/codec"

// MarshalJSON returns the version of the store and its items, sorted by key, as `fleetctl group state` shows them.
func (s *Store) MarshalJSON() ([]byte, error) {
	items := []*Item{}
	if s.items != nil {
		s.items.Ascend(func(i *Item) bool {
			items = append(items, i)
			return true
		})
	}
	return codec.MarshalJSON(struct {
		Version uint64  `json:"version"`
		Items   []*Item `json:"items"`
	}{s.version, items})
}
