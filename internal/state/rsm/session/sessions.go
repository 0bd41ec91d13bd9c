// Package session makes sure that a command is applied once, however often it is retried or proposed.
//
// The table is replicated, and changes only when an entry is applied. While a leader evaluates an entry, Claims predict what the table will say,
// so there is nothing to undo. The table has two sections of a snapshot: see AppendTo and AppendHorizon.
package session

import (
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// The session table makes sure that a command which is retried, or proposed twice, is applied once. It is part of the
// replicated state: every member changes it at the same indexes with the same arguments. So ttl and limit come from the
// group's replicated settings, and all times are those of the log.
//
// A session has slots like those of NFS 4.1 (RFC 8881, section 2.10.6.1). A client has at most one pending command in a
// slot, and the next command there acknowledges the answer of the last one. So a call that hangs blocks only its own
// slot. The table remembers the last command of each slot. If that command is repeated, the caller gets the same answer
// again. Older commands are never applied again.
//
// A session is removed only when it has been idle for long, never to make room for another one: retries of its commands
// would be refused. Answers take more memory, so they are dropped to make room, and when their callers have received
// them. Their commands are refused when they are retried.
//
// An implicit session opens with its first command. So the table must tell a first command from a late copy of one whose
// session has ended. It keeps one number for that, the horizon: the highest sequence of all sessions that have ended. Only a
// command above the horizon opens a session, and the new session refuses all that are not. That is safe with any clocks.
// Clients count by their clocks only so that their new commands are above the horizon. One that is refused registers a session.
const (
	SlotBits = 14
	// SessionSlots is how many commands of one session may be pending at once.
	SessionSlots = 1 << SlotBits

	// These limits keep the encoded table far below MaxHeadBytes, even with a million sessions.
	maxAnswerBytes = 64 << 20 // all kept answers of a group
	maxTableSlots  = 1 << 20  // slots of all its sessions, beyond the first of each

	// listedSessions is how many sessions a table finds without a map. Most groups have few, and a map is larger than they are.
	listedSessions = 8
)

// SlotOf returns the slot of a command. The upper bits of a sequence count the session's commands, so a later command always has
// the larger sequence.
func SlotOf(sequence uint64) int { return int(sequence % SessionSlots) }

// Verdict is what the table says about a command before it is applied.
type Verdict uint8

const (
	// VerdictFresh: not applied before; apply it and store the answer.
	VerdictFresh Verdict = iota
	// VerdictDuplicate: applied before; here is its answer.
	VerdictDuplicate
	// VerdictExpired: unknown session, or a command whose answer is gone: never apply it.
	VerdictExpired
	// VerdictOverloaded: the table has no room for another slot; not applied now, it may be later.
	VerdictOverloaded
	// VerdictFull: likewise, but the table has no room for the session.
	VerdictFull
)

// errSessionsFull names the setting. The text of the public error cannot change, since state machines may have stored it in answers.
var errSessionsFull = fmt.Errorf("it has reached MaxSessions: %w", group.ErrTooManySessions)

// Err returns the caller's error for a command that is not applied, nil for other verdicts.
func (v Verdict) Err() error {
	switch v {
	case VerdictExpired:
		return group.ErrSessionExpired
	case VerdictOverloaded:
		return group.ErrOverloaded
	case VerdictFull:
		return errSessionsFull
	default:
		return nil
	}
}

// session is one client's part of the table.
type session struct {
	id     uint64
	active int64 // log time of its last stored command, or of its registration
	slots  []*slot
	floor  uint64 // the highest sequence in the slots that were removed
	owner  uint32 // see owner.go

	older, newer *session // all sessions, by active and then by the order of the log

	// Most sessions have one slot. It needs no allocation.
	firstSlot slot
	oneSlot   [1]*slot
}

// highest returns the highest sequence that the session has seen applied.
func (s *session) highest() uint64 {
	highest := s.floor
	for _, last := range s.slots {
		highest = max(highest, last.sequence)
	}
	return highest
}

// slot remembers the last command that was applied in it.
type slot struct {
	session  *session
	sequence uint64
	answer   []byte // nil when it is not kept

	older, newer *slot // all slots with an answer, by the order of the log
}

// Sessions holds the sessions of one group. It is not safe for concurrent use.
type Sessions struct {
	ttl   int64 // nanoseconds
	limit int

	now            int64  // newest log time seen
	first          uint64 // the session that the next command of it opens, 0 if it was opened; see FirstSession
	count          int
	sessions       map[uint64]*session // nil while there are few
	last           *session            // the session that was used last; often the next command belongs to it too
	oldest, newest *session

	implicit bool   // the rules of the group know implicit sessions
	tag      uint32 // of the group, see sessionTag
	highest  uint64 // of all sequences of implicit sessions that were applied
	horizon  uint64 // at most highest

	slots                      int // of all sessions
	bytes, maxBytes            int // of all kept answers
	largeBytes                 int // see LargeAnswerBytes
	oldestAnswer, newestAnswer *slot
}

// emptyAnswer is an answer without bytes; nil means that none is kept.
var emptyAnswer = []byte{}

// NewSessions returns an empty table for at most limit sessions. Sessions that are idle for longer than ttl end.
func NewSessions(ttl time.Duration, limit int) *Sessions {
	return &Sessions{ttl: int64(ttl), limit: limit, maxBytes: maxAnswerBytes}
}

// BelongTo says which group the table is of. Only commands for that group open implicit sessions.
func (t *Sessions) BelongTo(g ident.GroupID) { t.tag = uint32(sessionTag(g)) }

// OfferFirst lets the first command of a new group's FirstSession open it.
func (t *Sessions) OfferFirst(g ident.GroupID) { t.first = FirstSession(g) }

// Follow tells the table the version of its group.
func (t *Sessions) Follow(rules uint8) { t.implicit = feature.ImplicitSessions.In(rules) }

// Len returns the number of sessions.
func (t *Sessions) Len() int { return t.count }

// Highest returns the highest sequence that an implicit session has applied, or 0.
func (t *Sessions) Highest() uint64 { return t.highest }

// RegisterAt serves the ItemRegister at a position in the log of a group.
func (t *Sessions) RegisterAt(g ident.GroupID, index uint64, item int, now int64) (uint64, error) {
	return t.Register(sessionID(g, index, item), now)
}

// Configure changes the settings, at the same index on all members. Sessions beyond a lower limit stay until they expire.
func (t *Sessions) Configure(ttl time.Duration, limit int) {
	t.ttl, t.limit = int64(ttl), limit
}

// Register adds a session with the id that sessionID has computed. A group never uses an id twice.
func (t *Sessions) Register(id uint64, now int64) (uint64, error) {
	t.Expire(now)
	if t.count >= t.limit || t.find(id) != nil {
		return 0, errSessionsFull // also for an id that is taken: two clients must never share a session
	}
	t.open(id)
	return id, nil
}

func (t *Sessions) open(id uint64) *session {
	s := &session{id: id, active: t.now, floor: SessionSlots - 1} // the count of commands begins with 1
	t.insert(s)
	return s
}

// Lookup reports whether a command must be applied. slots is how many slots the client used when it began the command, 0 if
// unknown. For a duplicate lookup returns the stored answer, which must not be changed.
func (t *Sessions) Lookup(id, sequence uint64, slots int) (Verdict, []byte) {
	s := t.session(id)
	if s == nil && id == t.first && id != 0 {
		s = t.open(id)
		t.first = 0 // if it expires, it must not open again for a late command
	}
	if s == nil && t.implicit {
		return t.opening(id, sequence, t.horizon, t.count), nil
	}
	if s == nil {
		return VerdictExpired, nil
	}
	at := SlotOf(sequence)
	if slots > at {
		t.dropSlots(s, slots, sequence)
	}
	if at < len(s.slots) {
		switch last := s.slots[at]; {
		case sequence > last.sequence:
			return VerdictFresh, nil
		case sequence == last.sequence && last.answer != nil:
			return VerdictDuplicate, last.answer
		}
		return VerdictExpired, nil
	}
	switch {
	case sequence <= s.floor:
		return VerdictExpired, nil
	case at > 0 && t.slots+at-len(s.slots) >= maxTableSlots:
		return VerdictOverloaded, nil // a session's first slot is always granted, so each can go on
	}
	return VerdictFresh, nil
}

// opening returns the verdict for a command without a session, in a table with the given horizon and number of sessions.
func (t *Sessions) opening(id, sequence, horizon uint64, count int) Verdict {
	switch at := SlotOf(sequence); {
	case sequence <= max(horizon, leastImplicit) || id%(1<<tagBits) != uint64(t.tag):
		return VerdictExpired
	case count >= t.limit:
		return VerdictFull
	case at > 0 && t.slots+at >= maxTableSlots:
		return VerdictOverloaded
	}
	return VerdictFresh
}

// fresh reports whether Lookup finds a command fresh in an evaluated entry with the given time, whose commands before it open at most
// opened sessions. It changes nothing.
func (t *Sessions) fresh(id, sequence uint64, now int64, opened int) bool {
	s, at := t.find(id), SlotOf(sequence)
	switch now = max(t.now, now); {
	case s == nil && id == t.first:
		return sequence >= SessionSlots
	case s == nil || now-s.active > t.ttl:
		horizon, count := t.horizon, t.count+opened
		for idle := t.oldest; idle != nil && now-idle.active > t.ttl; idle = idle.newer {
			horizon, count = max(horizon, t.horizonOf(idle)), count-1
		}
		return t.opening(id, sequence, horizon, count) == VerdictFresh
	case at < len(s.slots):
		return sequence > s.slots[at].sequence
	}
	return sequence > s.floor && (at == 0 || t.slots+at-len(s.slots) < maxTableSlots)
}

// Store keeps the answer of a command that lookup found fresh. It opens an implicit session. It does not copy the result.
func (t *Sessions) Store(id, sequence uint64, now int64, result []byte) {
	s := t.session(id)
	if t.implicit && sequence > leastImplicit {
		if t.highest = max(t.highest, sequence); s == nil {
			s = t.open(id)
			s.floor = max(t.horizon, leastImplicit)
		}
	}
	if s == nil {
		return
	}
	t.touch(s, now)
	at := SlotOf(sequence)
	for len(s.slots) <= at {
		t.addSlot(s, s.floor)
	}
	if result == nil {
		result = emptyAnswer
	}
	last := s.slots[at]
	t.forget(last)
	last.sequence = sequence
	t.keep(last, result)
}

// dropSlots removes all slots but the first n. The client used only these when it began the command with the given
// sequence.
//
// Later commands may have arrived before this one. So a slot stays if a later command has used it. And all slots stay
// if some were already removed for a later command. Otherwise the floor could refuse a command that is still on its way
// to one of them.
func (t *Sessions) dropSlots(s *session, n int, sequence uint64) {
	if sequence <= s.floor {
		return
	}
	for last := len(s.slots) - 1; last >= n && s.slots[last].sequence < sequence; last-- {
		t.forget(s.slots[last])
		s.floor = max(s.floor, s.slots[last].sequence)
		s.slots[last] = nil
		s.slots = s.slots[:last]
		t.slots--
	}
	if cap(s.slots) > 256 && len(s.slots) < cap(s.slots)/4 {
		s.slots = slices.Clone(s.slots)
	}
}

func (t *Sessions) addSlot(s *session, sequence uint64) *slot {
	var added *slot
	if len(s.slots) == 0 {
		added, s.slots = &s.firstSlot, s.oneSlot[:0]
	} else {
		added = new(slot)
	}
	*added = slot{session: s, sequence: sequence}
	s.slots = append(s.slots, added)
	t.slots++
	return added
}

// keep stores an answer as the newest, and drops the oldest ones until all fit.
func (t *Sessions) keep(s *slot, answer []byte) {
	s.answer = answer
	t.bytes += len(answer)
	t.largeBytes += largeSize(answer)
	s.older = t.newestAnswer
	if t.newestAnswer != nil {
		t.newestAnswer.newer = s
	} else {
		t.oldestAnswer = s
	}
	t.newestAnswer = s
	for t.bytes > t.maxBytes {
		t.forget(t.oldestAnswer)
	}
}

// forget drops a slot's answer, if there is one.
func (t *Sessions) forget(s *slot) {
	if s.answer == nil {
		return
	}
	t.bytes -= len(s.answer)
	t.largeBytes -= largeSize(s.answer)
	if s.older != nil {
		s.older.newer = s.newer
	} else {
		t.oldestAnswer = s.newer
	}
	if s.newer != nil {
		s.newer.older = s.older
	} else {
		t.newestAnswer = s.older
	}
	s.answer, s.older, s.newer = nil, nil, nil
}

// Expire removes the sessions that have been idle for longer than ttl. It must be called with the time of each entry before its
// commands are looked up.
func (t *Sessions) Expire(now int64) {
	t.now = max(t.now, now)
	for t.oldest != nil && t.now-t.oldest.active > t.ttl {
		t.remove(t.oldest)
	}
}

func (t *Sessions) session(id uint64) *session {
	if s := t.last; s != nil && s.id == id {
		return s
	}
	s := t.find(id)
	if s != nil {
		t.last = s
	}
	return s
}

func (t *Sessions) find(id uint64) *session {
	if t.sessions != nil {
		return t.sessions[id]
	}
	s := t.newest
	for s != nil && s.id != id {
		s = s.older
	}
	return s
}

func (t *Sessions) insert(s *session) {
	t.linkNewest(s)
	if t.count++; t.sessions != nil {
		t.sessions[s.id] = s
	} else if t.count > listedSessions {
		t.sessions = make(map[uint64]*session)
		for s := t.oldest; s != nil; s = s.newer {
			t.sessions[s.id] = s
		}
	}
}

// horizonOf returns the lowest horizon of a table in which a session has ended.
func (t *Sessions) horizonOf(s *session) uint64 { return min(s.highest(), t.highest) }

func (t *Sessions) remove(s *session) {
	t.horizon = max(t.horizon, t.horizonOf(s))
	for _, last := range s.slots {
		t.forget(last)
	}
	t.slots -= len(s.slots)
	delete(t.sessions, s.id)
	t.unlink(s)
	if t.last == s {
		t.last = nil
	}
	if t.count--; t.count <= listedSessions/2 {
		t.sessions = nil
	}
}

// touch makes s the last session in the list. The log's time never goes back, so the list stays sorted.
func (t *Sessions) touch(s *session, now int64) {
	t.now = max(t.now, now)
	s.active = t.now
	if t.newest != s {
		t.unlink(s)
		t.linkNewest(s)
	}
}

func (t *Sessions) linkNewest(s *session) {
	s.older, s.newer = t.newest, nil
	if t.newest != nil {
		t.newest.newer = s
	} else {
		t.oldest = s
	}
	t.newest = s
}

func (t *Sessions) unlink(s *session) {
	if s.older != nil {
		s.older.newer = s.newer
	} else {
		t.oldest = s.newer
	}
	if s.newer != nil {
		s.newer.older = s.older
	} else {
		t.newest = s.older
	}
	s.older, s.newer = nil, nil
}
