package rsm

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/schedule"
)

// applyBuild applies an item of protocol.BuildItem.
func (c *command) applyBuild(body []byte) error {
	s := c.state
	version, fields, ok := protocol.ReadBehavior(body)
	if !ok || len(fields)%4 != 0 {
		return logentry.ErrBadBatch
	}
	if !feature.Behaviors.In(s.Rules) { // snapshots could not keep the version
		c.out.Refusal = protocol.ErrAgain
		return nil
	}
	c.out.Answer = protocol.EncodeResult(nil, nil, nil)
	s.Behavior = max(s.Behavior, version)
	if err := s.checkBehavior(); err != nil {
		return err
	}
	if len(fields) == 0 || !s.Pristine() || s.machine == nil || s.machine.Typed == nil {
		return nil
	}
	sums := make(map[uint32]bool, len(fields)/4)
	for ; len(fields) > 0; fields = fields[4:] {
		sums[binary.LittleEndian.Uint32(fields)] = true
	}
	return s.machine.Typed.KeepFields(func(path string) bool { return sums[crc32.ChecksumIEEE([]byte(path))] })
}

func (s *State) checkBehavior() error {
	if known := s.Build.KnownBehavior(); s.Behavior > known {
		return fmt.Errorf("the group has switched to behavior %d of type %q, and this build has only %d: %w", s.Behavior, s.Type.TypeName(), known, protocol.ErrNeedsBuild)
	}
	return nil
}

// UnknownFields returns the fields in the last snapshot of a state machine that this build lacks, and then also those that only this build has.
func (s *State) UnknownFields() (unknown, missing []string) {
	if s.machine == nil || s.machine.Typed == nil {
		return nil, nil
	}
	return s.machine.Typed.Unknown()
}

// Stored describes the state of an object. It is zero for a state machine.
func (s *State) Stored() appversion.Stored {
	if s.Object == nil || s.Build.Definition() == nil {
		return appversion.Stored{}
	}
	return s.Build.Definition().Stored(s.Object.Data())
}

// Unrunnable returns the operations that have a timer which this build cannot run, and which is not held by itself, in order.
func (s *State) Unrunnable() []string {
	if drift := s.Object.Drift(); s.Object != nil && (s.Build.Withheld() != nil || drift != nil && drift.Commands != nil) {
		return s.Timers.Operations()
	}
	if len(s.unreadable) > 0 {
		s.unreadable = schedule.FindUnreadable(&s.Timers, &s.Build, s.unreadable) // their timers may be gone
	}
	return s.unreadable
}

// HoldTimersItem returns the item of schedule.Unreadable.HoldTimersItem for this build.
func (s *State) HoldTimersItem() protocol.Item {
	return s.unreadable.HoldTimersItem(&s.Timers, &s.Build)
}
