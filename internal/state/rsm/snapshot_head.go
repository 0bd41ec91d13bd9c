package rsm

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/state/rsm/backupcut"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/schedule"
	"github.com/raftfleet/raftfleet/internal/state/rsm/session"
	"github.com/raftfleet/raftfleet/internal/state/rsm/snaphead"
)

// A section is the part of a snapshot's head that belongs to one part of the state. See package snaphead for the format.
type section struct {
	tag     byte
	present func(*State) bool // nil if every snapshot has it
	append  func(*State, []byte) []byte
	// read gets nil if the snapshot has no such section.
	read func(*State, *head, []byte) error
}

// A head is what reading one finds out beside the state.
type head struct {
	own      bool // the snapshot is that of this group. Otherwise its configuration and sessions are skipped
	isObject bool
	blank    bool // no command of the object has succeeded
	copied   bool // the snapshot is that of a group with another name
}

// sections are written and read in this order.
var sections = [...]section{
	{snaphead.SectionConfig, nil, (*State).appendConfig, (*State).readConfig},
	{snaphead.SectionSessions, nil, func(s *State, b []byte) []byte { return s.sessions.AppendTo(b) }, (*State).readSessions},
	{snaphead.SectionPending, nil, (*State).appendPending, (*State).readPending},
	{snaphead.SectionObject, (*State).IsObject, func(s *State, b []byte) []byte { return append(b, binfmt.ByteOf(s.Object.Blank())) }, (*State).readObject},
	{snaphead.SectionBehavior, func(s *State) bool { return s.Behavior > 0 }, (*State).appendBehavior, (*State).readBehavior},
	{snaphead.SectionHorizon, func(s *State) bool { return s.sessions.Highest() > 0 }, (*State).appendHorizon, (*State).readHorizon},
	{snaphead.SectionLedger, func(s *State) bool { return !s.Ledger.Empty() }, func(s *State, b []byte) []byte { return s.Ledger.AppendTo(b) }, (*State).readLedger},
	{snaphead.SectionCut, func(s *State) bool { return s.Cut != nil }, func(s *State, b []byte) []byte { return s.Cut.AppendTo(b) }, (*State).readCut},
}

// Head encodes everything but the rows and the machine, which Capture writes.
func (s *State) Head() []byte { return s.appendHead(make([]byte, 0, 384), true) }

// WriteHead appends what Head returns.
func (s *State) WriteHead(b *bytes.Buffer) { b.Write(s.appendHead(b.AvailableBuffer(), true)) }

// WriteHeadWithoutSessions is WriteHead for a state with which only another group can begin. That group skips the
// sessions. This one would refuse their empty section as damaged.
func (s *State) WriteHeadWithoutSessions(b *bytes.Buffer) {
	b.Write(s.appendHead(b.AvailableBuffer(), false))
}

func (s *State) appendHead(to []byte, withSessions bool) []byte {
	fixed := snaphead.Fixed{Index: s.Index, Time: s.Time, Sealed: s.Sealed, Rules: s.Rules, RowsFollow: s.hasRows()}
	b := snaphead.NewBuilder(to, fixed)
	for i := range sections {
		switch section := &sections[i]; {
		case section.tag == snaphead.SectionSessions && !withSessions:
			b.Add(section.tag, func(b []byte) []byte { return b })
		case section.present == nil || section.present(s):
			b.Add(section.tag, func(b []byte) []byte { return section.append(s, b) })
		}
	}
	return b.Finish()
}

// readHead restores what comes before the rows and the machine. Without own, the snapshot may come from anywhere.
func (s *State) readHead(r io.Reader, own bool) (*head, error) {
	var skipped []byte
	if !own {
		skipped = []byte{snaphead.SectionConfig, snaphead.SectionSessions}
	}
	fixed, contents, err := snaphead.ReadHead(r, skipped...)
	if err != nil {
		return nil, err
	}
	s.Index, s.Time, s.Sealed, s.Rules, s.rowsFollow = fixed.Index, fixed.Time, fixed.Sealed, fixed.Rules, fixed.RowsFollow
	h := &head{own: own}
	for i := range sections {
		section := &sections[i]
		if slices.Contains(skipped, section.tag) {
			continue
		}
		if err := section.read(s, h, contents[section.tag]); err != nil {
			return nil, err
		}
	}
	return h, nil
}

func badSection(of string) error {
	return fmt.Errorf("snapshot: the section of %s: %w", of, binfmt.ErrMalformed)
}

func (s *State) appendConfig(b []byte) []byte { return append(b, knownConfigOf(*s.Config).encoded...) }

func (s *State) readConfig(_ *head, b []byte) error {
	config, err := decodeKnownConfig(b)
	if err == nil {
		s.Config = config
	}
	return err
}

func (s *State) readSessions(_ *head, b []byte) error {
	sessions, err := session.DecodeSessions(b, s.Config.SessionTTL, s.Config.MaxSessions)
	if err == nil {
		sessions.BelongTo(s.Group)
		s.sessions = sessions
	}
	return err
}

func (s *State) appendPending(b []byte) []byte {
	return schedule.AppendPending(b, &s.Timers, &s.Effects, s.Rules)
}

func (s *State) readPending(_ *head, b []byte) (err error) {
	s.Timers, s.Effects, err = schedule.ReadPending(b)
	return err
}

func (s *State) readObject(h *head, b []byte) error {
	if b == nil {
		return nil
	}
	if len(b) != 1 || !feature.Objects.In(s.Rules) {
		return badSection("an object")
	}
	h.isObject, h.blank = true, b[0] == 1
	return nil
}

func (s *State) appendBehavior(b []byte) []byte { return binary.AppendUvarint(b, uint64(s.Behavior)) }

func (s *State) readBehavior(_ *head, b []byte) error {
	if s.Behavior = 0; b == nil {
		return nil
	}
	version, rest, ok := protocol.ReadBehavior(b)
	if !ok || len(rest) > 0 || !feature.Behaviors.In(s.Rules) {
		return badSection("the behavior")
	}
	s.Behavior = version
	return nil
}

func (s *State) appendHorizon(b []byte) []byte { return s.sessions.AppendHorizon(b) }

// readHorizon also reads that of another group. A group that begins with its state must not apply its commands again, even if it has the same tag.
func (s *State) readHorizon(h *head, b []byte) error {
	if b != nil && (!feature.ImplicitSessions.In(s.Rules) || !s.sessions.ReadHorizon(b, h.own)) {
		return badSection("the horizon")
	}
	return nil
}

func (s *State) readLedger(h *head, b []byte) (err error) {
	h.copied, err = s.Ledger.Read(b, s.Name, !h.own)
	return err
}

// readCut also reads that of another group, which may be recovered during a backup. A copy takes no part in that backup.
func (s *State) readCut(h *head, b []byte) (err error) {
	if s.Cut, err = backupcut.ReadCut(b); h.copied {
		s.Cut = nil
	}
	return err
}
