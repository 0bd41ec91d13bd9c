package engine

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/rsm"
	"github.com/raftfleet/raftfleet/internal/running"
)

// The states of a group's members differ if a command depends on a clock, on random numbers or on the order of a map, if a query
// changes the state, or if a snapshot loses a part of it. To find this, the leader now and then proposes an entry that asks for a
// checksum. Each member sends the leader the checksum of its state at that entry. If most voters have the same checksum, every
// member with another one is stopped.
//
// A group that sleeps early, see liveness.ManyAwake, is checked when it is used the next time.
//
// A member must never be stopped although its state is right. So only machines are compared that write equal states as equal
// bytes, and only members whose nodes run the same program: another one may have more fields in its state. Answers and messages
// may be lost. Then nothing is found this time.

const (
	// A busy group is checked after so many entries and so much time.
	checksumEntries = 100
	checksumPause   = 10 * time.Second
	// A group that is idle for checksumIdle may soon sleep. It is checked before, once under each leader and then at most every
	// idleChecksumPause.
	checksumIdle      = time.Second
	idleChecksumPause = 10 * time.Minute
	// The pauses are longer for large states. Encoding a byte takes about 10 ns, and commands wait meanwhile if the machine has
	// no cheap copy. So they wait at most a thousandth of the time.
	checksumPerByte = 10 * time.Microsecond
)

// comparableMachine is a machine whose state can be compared with that of other members.
type comparableMachine interface {
	// EqualBytes reports whether equal states have equal snapshots.
	EqualBytes() bool
	// CommandsRun returns the names of the commands that ran since the last call.
	CommandsRun() []string
}

// audit is what a leader knows about the states of its group's members.
type audit struct {
	term    uint64
	checked uint64 // entries up to this index need no check
	asked   bool   // since it leads
	askedAt int64  // monotonic time of the last check, or else of the begin of the leadership
	applied uint64 // the applied index, which has not changed
	since   int64  // since this monotonic time

	index   uint64 // of the newest entry with an answer
	answers []checksum
	equal   uint64 // last index at which all voters had the same checksum
	divided string // see Info.Divided
}

// checksum is what a member says about its state.
type checksum struct {
	member              consensus.MemberID
	index, program, sum uint64
}

func (c checksum) sameAs(o checksum) bool { return c.program == o.program && c.sum == o.sum }
func (c checksum) differsFrom(o checksum) bool {
	return c.program == o.program && c.sum != o.sum
}

// beginAudit begins an audit with each leadership.
func (m *member) beginAudit() {
	if m.role != consensus.Leader {
		m.audit = nil
	} else if m.audit == nil || m.audit.term != m.term {
		m.audit = &audit{term: m.term, checked: m.core.LastIndex(), askedAt: m.loop.now()}
	}
}

// pause returns how long after the last check, or after the begin of the leadership, a group with a small state is checked
// again. unchecked is the number of entries since. If due is false, there are too few.
func (u *audit) pause(idle bool, unchecked uint64) (pause time.Duration, due bool) {
	switch {
	case idle && !u.asked:
		return 0, true
	case unchecked >= checksumEntries:
		return checksumPause, true
	}
	return idleChecksumPause, idle
}

// wantsChecksum reports whether it is time to compare the members. idle says that the group has been idle for idleBeforeChecksum.
func (m *member) wantsChecksum(idle bool) bool {
	u, a := m.audit, &m.applyState
	if !a.comparable.Load() || u == nil || m.appliedAt <= u.checked || len(m.peers) == 0 || m.host.program == 0 || a.sealed.Load() != 0 {
		return false
	}
	pause, due := u.pause(idle && !m.sleepsEarly(), m.appliedAt-u.checked)
	return due && m.loop.now()-u.askedAt >= int64(pause)+a.snapshotSize.Load()*int64(checksumPerByte) && m.host.takesEntries(m.spec.Group)
}

func (m *member) idleBeforeChecksum() time.Duration {
	if sleep := m.applyState.config.Load().SleepAfter; sleep > 0 {
		return min(checksumIdle, sleep/2)
	}
	return checksumIdle
}

// proposeChecksum proposes an entry that asks for checksums if it is time. It runs on the event loop at each tick, and for quiet members when they are idle.
func (m *member) proposeChecksum() {
	u, a, now := m.audit, &m.applyState, m.loop.now()
	if u == nil {
		return
	}
	if m.pace() == liveness.Quiet {
		u.applied, u.since = m.appliedAt, m.place.UsedAt()
	} else if u.applied != m.appliedAt {
		u.applied, u.since = m.appliedAt, now
	}
	if !m.wantsChecksum(now-u.since >= int64(m.idleBeforeChecksum())) {
		return
	}
	ask := rsm.Item{Kind: rsm.ItemChecksum, Body: appendUint64(nil, u.equal)}
	switch {
	case a.rules.Load() >= rsm.ChecksumRules:
		u.asked, u.askedAt, u.checked = true, now, m.appliedAt
	case m.nextRules() >= rsm.ChecksumRules:
		ask, u.since = rsm.Item{Kind: rsm.ItemTime}, now // any entry raises the rules. Ask later
	default:
		return
	}
	m.waiting = append(m.waiting, proposal{member: m, item: ask, done: func([]byte, error) {}})
	m.loop.touch(m)
}

// commandsRun are the commands that ran since the states were equal. Only the apply worker uses them.
type commandsRun struct {
	after uint64 // since the entry with this index
	until uint64 // the last entry that asked for a checksum
	names []string
}

// add adds the commands that ran before the entry at index.
func (c *commandsRun) add(names []string, index, equal uint64) {
	if equal != 0 && equal == c.until {
		*c = commandsRun{after: equal}
	}
	c.until = index
	c.names = append(c.names, names...)
	slices.Sort(c.names)
	c.names = slices.Compact(c.names)
}

// beginCommands is called when the machine is new.
func (a *applyState) beginCommands() {
	machine, ok := a.state.Machine().(comparableMachine)
	a.comparable.Store(ok && machine.EqualBytes())
	a.commands = commandsRun{after: a.state.Index}
}

// takeChecksum sends the leader the checksum of the state at an entry that asks for it. The entry says at which index all
// voters had the same checksum last, 0 if unknown. It runs on the apply worker.
func (m *member) takeChecksum(index, equal uint64) {
	a := &m.applyState
	if a.state.IsObject() {
		return // since this very entry, if comparable is still set
	}
	if !a.comparable.Load() || index == a.commands.until {
		return // the entry may ask twice, with commands in between: only the first time counts
	}
	a.commands.add(a.state.Machine().(comparableMachine).CommandsRun(), index, equal)
	write, inPlace, err := m.capture()
	if err != nil {
		return // the next snapshot says why
	}
	head := a.state.ChecksumHead()
	send := func() bool {
		if sum, err := m.checksumOf(inPlace, head, write); err == nil {
			m.loop.call(func() { m.sendChecksum(checksum{consensus.MemberID(m.spec.Member), index, m.host.program, sum}) })
		}
		return false
	}
	if inPlace { // now, before the next command changes the state. Queries can go on
		a.machineMu.Unlock()
		send()
		a.machineMu.Lock()
	} else {
		m.host.snapshotWorkers.Push(send)
	}
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksumOf returns the checksum and the length of an encoded state in one number. applying is true on an apply worker.
func (m *member) checksumOf(applying bool, head []byte, write func(io.Writer) error) (sum uint64, err error) {
	m.encoding(applying, func(slot *running.Slot) { sum, err = m.checksumIn(slot, applying, head, write) })
	return sum, err
}

func (m *member) checksumIn(slot *running.Slot, applying bool, head []byte, write func(io.Writer) error) (sum uint64, err error) {
	hash := crc32.New(castagnoli)
	out := &snapshotWriter{w: hash, host: m.host, slot: slot, applying: applying}
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the machine panicked while its state was written: %v", p)
		}
		if out.back != nil {
			out.back()
		}
	}()
	if _, err := out.Write(head); err != nil {
		return 0, err
	}
	err = write(out)
	return uint64(out.size)<<32 | uint64(hash.Sum32()), err
}

// Members send each other checksums in messages that begin with checksumMessage, which is no consensus.MessageKind. All numbers
// but the first two have eight bytes.
//
//	checksumMessage(1) stop(1) to from index program sum
//
// With stop, the leader tells a member that its state at index differs from that of most voters.
const (
	checksumMessage      = 0
	checksumMessageBytes = 2 + 5*8
)

func (m *member) sendChecksumMessage(to consensus.MemberID, stop bool, c checksum) {
	node := m.nodeOf(to)
	if node == 0 {
		return
	}
	_ = m.host.transport.Send(node, func(b []byte) []byte {
		b = append(appendUint64(b, uint64(m.spec.Group)), checksumMessage, 0)
		if stop {
			b[len(b)-1] = 1
		}
		for _, v := range [...]uint64{uint64(to), uint64(c.member), c.index, c.program, c.sum} {
			b = appendUint64(b, v)
		}
		return b
	})
}

// hearChecksum handles a message of another node.
func (m *member) hearChecksum(from ident.NodeID, b []byte) {
	if len(b) != checksumMessageBytes {
		return
	}
	at := func(i int) uint64 { return binary.LittleEndian.Uint64(b[2+8*i:]) }
	c := checksum{consensus.MemberID(at(1)), at(2), at(3), at(4)}
	switch {
	case consensus.MemberID(at(0)) != m.core.ID() || !m.speaksFor(from, c.member):
	case b[1] != 0:
		m.stateDiffers(c.index)
	default:
		m.compare(c)
	}
}

// sendChecksum gives the leader the checksum of this member.
func (m *member) sendChecksum(c checksum) {
	if !m.running() || c.program == 0 {
		return
	}
	switch leader := m.core.Leader(); leader {
	case 0:
	case m.core.ID():
		m.compare(c)
	default:
		m.sendChecksumMessage(leader, false, c)
	}
}

// compare compares the checksum of a member with those of the others. Only a leader does.
func (m *member) compare(c checksum) {
	u := m.audit
	if u == nil || c.index < u.index || c.index > m.core.LastIndex() {
		return
	}
	if c.index > u.index {
		u.index, u.answers, u.checked = c.index, nil, max(u.checked, c.index)
	}
	if slices.ContainsFunc(u.answers, func(o checksum) bool { return o.member == c.member }) {
		return // the message came twice
	}
	u.answers = append(u.answers, c)
	config := m.core.Configuration()
	if config.Joint() {
		return
	}
	switch common, found := judge(config, u.answers); found {
	case majority:
		if len(u.answers) >= len(config.Voters) && !slices.ContainsFunc(u.answers, func(o checksum) bool { return !o.sameAs(common) }) {
			u.equal = u.index
		}
		m.setDivided("")
		for _, a := range u.answers {
			if a.differsFrom(common) {
				m.stopDiffering(a)
			}
		}
	case divided:
		m.explain(u.index, func(why string) {
			if m.audit == u {
				m.setDivided(why)
			}
		})
	}
}

// finding is what the checksums of a group's members say.
type finding uint8

const (
	undecided finding = iota // checksums that are missing will decide, or nothing can be compared
	majority                 // most voters have the same state. They are a quorum without the others
	divided                  // members differ, and no state has a majority
)

// judge returns the checksum that most voters have, and what the checksums say.
func judge(config *consensus.Configuration, answers []checksum) (common checksum, f finding) {
	most, missing := 0, len(config.Voters)
	for _, a := range answers {
		if !config.IsVoter(a.member) {
			continue
		}
		missing--
		same := 0
		for _, o := range answers {
			if config.IsVoter(o.member) && o.sameAs(a) {
				same++
			}
		}
		if same > most {
			common, most = a, same
		}
	}
	switch voters := len(config.Voters); {
	case 2*most > voters:
		return common, majority
	case 2*(most+missing) > voters || !slices.ContainsFunc(answers, func(a checksum) bool { return slices.ContainsFunc(answers, a.differsFrom) }):
		return common, undecided
	}
	return common, divided
}

func (m *member) setDivided(why string) {
	if m.audit.divided == why {
		return
	}
	if m.audit.divided == "" {
		m.host.log.Error("the states of the members differ, and no majority has the same state", "group", m.spec.Name, "reason", why)
	}
	m.audit.divided = why
	m.publish()
}

// stopDiffering stops a member whose state is not the common one. The others must be awake to replace it, or to elect a leader.
func (m *member) stopDiffering(c checksum) {
	m.core.Wake()
	m.loop.touch(m)
	if c.member == m.core.ID() {
		m.stateDiffers(c.index)
		return
	}
	m.sendChecksumMessage(c.member, true, checksum{member: m.core.ID(), index: c.index})
}

// stateDiffers stops this member for good, because its state differed from the common one at an index.
func (m *member) stateDiffers(index uint64) {
	m.explain(index, func(why string) {
		if m.running() {
			m.failForGood(why)
		}
	})
}

// explain passes on where the states of members differ, and the commands that may be the cause. It passes nothing if this
// member has not reached the index, or if a snapshot has replaced its state since.
func (m *member) explain(index uint64, then func(why string)) {
	m.enqueueTask(applyTask{do: func() {
		a := &m.applyState
		if a.restored >= index || a.commands.until < index {
			return
		}
		why := fmt.Sprintf("type %q, index %d: a command is not deterministic, a query changes the state, or a snapshot loses a part of it", m.spec.Type, index)
		if len(a.commands.names) > 0 {
			why += fmt.Sprintf("; after index %d these commands ran: %s", a.commands.after, strings.Join(a.commands.names, ", "))
		}
		m.loop.call(func() { then(why) })
	}})
}
