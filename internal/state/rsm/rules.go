package rsm

import (
	"fmt"

	"github.com/raftfleet/raftfleet/internal/base/feature"
)

// An entry of the log must do the same on all members, also while nodes are upgraded one after another. So each group has a
// version of its rules, which is part of the replicated state. The leader raises it by an entry once all nodes know the newer one.
//
// To change what an entry does, here or in a machine of this module:
//
//  1. add one to NewestRules, and a line to its comment;
//  2. keep the old behavior where State.Rules, or Meta.Rules in a machine, is lower;
//  3. do not write entries or snapshots that older programs cannot read while the version is lower.
//
// A member whose program does not know the group's rules, as after a downgrade, stops.
const (
	// FirstRules is where a group starts.
	FirstRules = 1
	// ChecksumRules know ItemChecksum.
	ChecksumRules = 2
	// DeployRules know objects, snapshots with sections, timers that wait, ItemBuild, ItemRequest, implicit sessions, effect ids that do not depend on other effects, and the wide
	// form of package codec. A member never skips a command that it cannot read.
	DeployRules = feature.Release3
	// AnswerRules tell refusals from answers, and end a group that lingers like any other, see linger.go. They know recurring timers, the age
	// of effects, giving up, and the names of tokens.
	AnswerRules = 4
	// TableRules know the rows of objects, see tables.go.
	TableRules = AnswerRules
	// StreamRules tell the batches and positions of different streams apart, and can skip one item of a batch. They know the
	// owners of sessions, and store the identity of an error with its text (see package errorid).
	StreamRules = 5
	// TailRules let unloaded followers keep Passive entries in their logs. A program with older rules would load all of them when it starts.
	TailRules = StreamRules
	// QuietLeaseRules let a group with leases be quiet. Older followers would take its leader for dead.
	QuietLeaseRules = StreamRules
	// DirectRules know direct transactions, see transaction_direct.go.
	DirectRules = StreamRules
	// EditRules know the edits of operators, see edit.go.
	EditRules = StreamRules
	// HistoryRules know the history of objects, and the commit times of transactions. See history.go.
	HistoryRules = StreamRules
	// DerivedRules let replicas derive the history of a large change from their own rows and timers, see derive.go. Under them, the catalog
	// creates no object that a freezing rewind selects.
	DerivedRules = 6
	// NewestRules is the newest version that this program knows.
	NewestRules = feature.Newest
)

// followRules puts a version of the rules in force. All members do so at the same index.
func (s *State) followRules(version uint8) error {
	if version > s.KnownRules {
		return fmt.Errorf("the group follows rules of version %d and this program knows %d: upgrade this node: %w", version, s.KnownRules, ErrUnknownVersion)
	}
	rises := s.Rules < AnswerRules && version >= AnswerRules
	if s.Rules = max(s.Rules, version); rises && s.Ledger.Dormant() {
		s.forgetLife() // older rules have let its timers go on
	}
	s.sessions.implicit = s.Rules >= DeployRules
	return nil
}
