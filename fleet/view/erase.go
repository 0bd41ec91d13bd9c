package view

import "time"

// Erase is the progress of the fleet's erases, which are numbered from 1. A complete one includes all before it.
type Erase struct {
	Begun        uint64      `json:"begun"`                  // the number of the newest one
	Completed    uint64      `json:"completed"`              // that of the newest complete one
	ErasedBefore time.Time   `json:"erased_before,omitzero"` // when that one began
	Running      bool        `json:"running"`                // false if all are complete, or only blocked nodes are left
	Nodes        []NodeErase `json:"nodes,omitempty"`        // while the newest one is not complete
	// History has the types whose objects keep deleted data for a time. An erase reaches only what has left their history, which can take a
	// quarter longer than its window.
	History []HistoryPolicy `json:"history,omitempty"`
}

// NodeErase is one node's part of an erase.
type NodeErase struct {
	Node    string `json:"node"`
	Done    bool   `json:"done"`              // unless another member moves to it before the erase is complete
	Left    int    `json:"left"`              // members that may still have deleted data in their snapshot or log
	Blocked string `json:"blocked,omitempty"` // why it does not go on
}
