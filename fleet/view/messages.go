package view

import "time"

// Messages lists the messages between groups that cannot be delivered.
type Messages struct {
	Total      int              `json:"total"`      // pairs of sender and receiver
	Oldest     []WaitingMessage `json:"oldest"`     // those that have waited longest
	Unanswered []string         `json:"unanswered"` // nodes whose groups are missing
}

// WaitingMessage is the first message from one group to another that is not delivered. See group.Operation.Send.
type WaitingMessage struct {
	From      string    `json:"from"`
	To        string    `json:"to"`
	Operation string    `json:"operation"`
	ID        string    `json:"id"`
	Waiting   int       `json:"waiting"` // this one and those behind it
	Since     time.Time `json:"since"`   // the first failure under the present leader of the sender
	Error     string    `json:"error"`   // of the last attempt
}

// MessageFilter selects messages to cancel.
type MessageFilter struct {
	From string `json:"from"`
	To   string `json:"to"`
	ID   string `json:"id,omitempty"` // empty: all from this sender to this receiver
}
