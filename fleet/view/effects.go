package view

import "time"

// EffectFilter selects the effects that match all its fields. An empty field matches any.
type EffectFilter struct {
	Group  string `json:"group"` // the name; it also matches groups that had it and have ended
	Type   string `json:"type"`  // of the group
	Action string `json:"action"`
	ID     string `json:"id"`
}

// Effects are pending effects, as the leaders of their groups know them.
type Effects struct {
	Total      int             `json:"total"`      // how many match
	Oldest     []PendingEffect `json:"oldest"`     // the oldest first
	Unanswered []string        `json:"unanswered"` // nodes whose effects are missing, because they did not answer
}

// PendingEffect is an effect with its group.
type PendingEffect struct {
	Group string `json:"group"`
	Type  string `json:"type"`
	Ended bool   `json:"ended"` // the group has ended itself
	Node  string `json:"node"`  // that leads the group
	Effect
	// State is waiting (for its turn), running, backoff (after a failure), unreadable (for the leader's build),
	// unrecorded (because its result is too large), paused or succeeded.
	State string    `json:"state"`
	Since time.Time `json:"since"` // when it was committed or, if that was later, when the node began to lead
}

// ConsumerItem names one item in the pending batch of a consumer.
type ConsumerItem struct {
	Group    string `json:"group"`
	Consumer string `json:"consumer"`
	Item     string `json:"item"` // its position, such as "42-9f3c51d07a6be418", or only its number
}
