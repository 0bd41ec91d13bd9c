package queue

import (
	"time"

	"github.com/raftfleet/raftfleet/internal/data/codec"
)

// MarshalJSON returns the messages that are ready, delayed, in flight and dead, as `fleetctl group state` shows them.
func (q *Queue) MarshalJSON() ([]byte, error) {
	type shown struct {
		Message
		MaxTries int       `json:"max_tries,omitempty"`
		Until    time.Time `json:"until,omitzero"`
	}
	at := func(p place) []shown {
		all := []shown{}
		if q.places[p] != nil {
			q.places[p].Ascend(func(m *message) bool {
				all = append(all, shown{m.Message, m.MaxTries, m.Until})
				return true
			})
		}
		return all
	}
	return codec.MarshalJSON(struct {
		Ready    []shown `json:"ready"`
		Delayed  []shown `json:"delayed"`
		InFlight []shown `json:"in_flight"`
		Dead     []shown `json:"dead"`
	}{at(ready), at(delayed), at(inFlight), at(dead)})
}
