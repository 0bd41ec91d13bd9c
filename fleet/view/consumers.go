package view

import "time"

// NewConsumer is a consumer that may not have reached all objects of its type yet. Once the builds of all nodes have
// it, the fleet visits each existing object, so that it also gets the items of objects that nobody calls.
type NewConsumer struct {
	Type   string `json:"type"`
	Stream string `json:"stream"`
	Name   string `json:"name"`
	// Lacking names the nodes whose builds lack the consumer. The visits wait until there are none.
	Lacking []string `json:"lacking,omitempty"`
	// Done is how many of Total objects have begun to deliver their items, or have none. Both are 0 until the visits
	// begin.
	Done  int `json:"done"`
	Total int `json:"total"`
	// Missed counts the objects whose visits have failed, and will be repeated. Failure names one of them, with the
	// reason. Objects have been missed without a break since FailingSince.
	Missed       int       `json:"missed,omitempty"`
	Failure      string    `json:"failure,omitempty"`
	FailingSince time.Time `json:"failing_since,omitzero"`
}
