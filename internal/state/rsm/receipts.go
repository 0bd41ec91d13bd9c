package rsm

import (
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// DroppableBytes returns the size of the stored answers that receipts or a cleanup entry may drop.
func (s *State) DroppableBytes() int {
	if !feature.Receipts.In(s.Rules) {
		return 0
	}
	return s.sessions.LargeAnswerBytes()
}

// applyReceipts applies an ItemReceipts. That has no Output, and does not depend on the group's phase or lock.
func (s *State) applyReceipts(it *protocol.Item) error {
	if !feature.Receipts.In(s.Rules) {
		return logentry.ErrBadBatch
	}
	for id := range logentry.Receipts(it) {
		s.sessions.Received(id)
	}
	return nil
}
