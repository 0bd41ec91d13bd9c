// Package audit finds the members of a group whose states differ. It is pure, and an Audit belongs to the leader's event loop.
//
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
package audit

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
)

const (
	// A busy group is checked after so many entries and so much time.
	checksumEntries = 100
	checksumPause   = 10 * time.Second
	// A group that is idle for IdleAfter may soon sleep. It is checked before, once under each leader and then at most every
	// idleChecksumPause.
	IdleAfter         = time.Second
	idleChecksumPause = 10 * time.Minute
	// The pauses are longer for large states. Encoding a byte takes about 10 ns, and commands wait meanwhile if the machine has
	// no cheap copy. So they wait at most a thousandth of the time.
	checksumPerByte = 10 * time.Microsecond
)

// Audit is what a leader knows about the states of its group's members.
type Audit struct {
	term    uint64
	checked uint64 // entries up to this index need no check
	asked   bool   // since it leads
	askedAt int64  // monotonic time of the last check, or else of the begin of the leadership
	applied uint64 // the applied index, which has not changed
	since   int64  // since this monotonic time

	index   uint64 // of the newest entry with an answer
	answers []Checksum
	equal   uint64 // last index at which all voters had the same checksum

	WhyDivided string // set by the leader, see roster.Info.Divided
}

// Checksum is what a member says about its state.
type Checksum struct {
	Member              consensus.MemberID
	Index, Program, Sum uint64
}

func (c Checksum) sameAs(o Checksum) bool { return c.Program == o.Program && c.Sum == o.Sum }

func (c Checksum) differsFrom(o Checksum) bool {
	return c.Program == o.Program && c.Sum != o.Sum
}

// pause returns how long after the last check, or after the begin of the leadership, a group with a small state is checked
// again. unchecked is the number of entries since. If due is false, there are too few.
func (u *Audit) pause(idle bool, unchecked uint64) (pause time.Duration, due bool) {
	switch {
	case idle && !u.asked:
		return 0, true
	case unchecked >= checksumEntries:
		return checksumPause, true
	}
	return idleChecksumPause, idle
}

// New begins the audit of a leadership whose log ends at last. All times are monotonic.
func New(term, last uint64, now int64) Audit { return Audit{term: term, checked: last, askedAt: now} }

// Term returns the term of the leadership.
func (u *Audit) Term() uint64 { return u.term }

// Due reports whether it is time to compare states of a size. idle says that the group has been idle for IdleAfter, or will soon sleep.
func (u *Audit) Due(idle bool, applied uint64, size int64, now func() int64) bool {
	if applied <= u.checked {
		return false
	}
	pause, due := u.pause(idle, applied-u.checked)
	return due && now()-u.askedAt >= int64(pause)+size*int64(checksumPerByte)
}

// IdleSince notes that nothing was applied since a time.
func (u *Audit) IdleSince(applied uint64, since int64) { u.applied, u.since = applied, since }

// IdleFor returns for how long the applied index has been the same.
func (u *Audit) IdleFor(applied uint64, now int64) time.Duration {
	if u.applied != applied {
		u.IdleSince(applied, now)
	}
	return time.Duration(now - u.since)
}

// Ask notes that the leader asks for checksums. It returns the last index at which all voters had the same one, 0 if that is unknown.
func (u *Audit) Ask(applied uint64, now int64) (equal uint64) {
	u.asked, u.askedAt, u.checked = true, now, applied
	return u.equal
}

// Compare compares the checksum of a member with those of the others. With a Majority, it also returns those that differ from it.
func (u *Audit) Compare(c Checksum, config *consensus.Configuration) (found Finding, differing []Checksum) {
	if c.Index < u.index {
		return Undecided, nil
	}
	if c.Index > u.index {
		u.index, u.answers, u.checked = c.Index, nil, max(u.checked, c.Index)
	}
	if slices.ContainsFunc(u.answers, func(o Checksum) bool { return o.Member == c.Member }) {
		return Undecided, nil // the message came twice
	}
	if u.answers = append(u.answers, c); config.Joint() {
		return Undecided, nil
	}
	common, found := judge(config, u.answers)
	if found != Majority {
		return found, nil
	}
	if len(u.answers) >= len(config.Voters) && !slices.ContainsFunc(u.answers, func(o Checksum) bool { return !o.sameAs(common) }) {
		u.equal = u.index
	}
	return Majority, slices.DeleteFunc(slices.Clone(u.answers), func(a Checksum) bool { return !a.differsFrom(common) })
}

// Finding is what the checksums of a group's members say.
type Finding uint8

const (
	Undecided Finding = iota // checksums that are missing will decide, or nothing can be compared
	Majority                 // most voters have the same state. They are a quorum without the others
	Divided                  // members differ, and no state has a majority
)

// judge returns the checksum that most voters have, and what the checksums say.
func judge(config *consensus.Configuration, answers []Checksum) (common Checksum, f Finding) {
	most, missing := 0, len(config.Voters)
	for _, a := range answers {
		if !config.IsVoter(a.Member) {
			continue
		}
		missing--
		same := 0
		for _, o := range answers {
			if config.IsVoter(o.Member) && o.sameAs(a) {
				same++
			}
		}
		if same > most {
			common, most = a, same
		}
	}
	switch voters := len(config.Voters); {
	case 2*most > voters:
		return common, Majority
	case 2*(most+missing) > voters || !slices.ContainsFunc(answers, func(a Checksum) bool { return slices.ContainsFunc(answers, a.differsFrom) }):
		return common, Undecided
	}
	return common, Divided
}

// Members send each other checksums in messages that begin with Message, which is no consensus.MessageKind. All numbers
// but the first two have eight bytes.
//
//	Message(1) stop(1) to from index program sum
//
// With stop, the leader tells a member that its state at index differs from that of most voters.
const (
	Message              = 0
	checksumMessageBytes = 2 + 5*8
)

// AppendMessage appends such a message.
func AppendMessage(b []byte, to consensus.MemberID, stop bool, c Checksum) []byte {
	if b = append(b, Message, 0); stop {
		b[len(b)-1] = 1
	}
	for _, v := range [...]uint64{uint64(to), uint64(c.Member), c.Index, c.Program, c.Sum} {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	return b
}

// ReadMessage reads one. If it is malformed, it is for no member.
func ReadMessage(b []byte) (to consensus.MemberID, stop bool, c Checksum) {
	if len(b) != checksumMessageBytes {
		return 0, false, c
	}
	at := func(i int) uint64 { return binary.LittleEndian.Uint64(b[2+8*i:]) }
	return consensus.MemberID(at(0)), b[1] != 0, Checksum{consensus.MemberID(at(1)), at(2), at(3), at(4)}
}

// IdleTime returns how long a group must be idle before it is checked, given its Config.SleepAfter. The check comes before the group sleeps.
func IdleTime(sleepAfter time.Duration) time.Duration {
	if sleepAfter > 0 {
		return min(IdleAfter, sleepAfter/2)
	}
	return IdleAfter
}
