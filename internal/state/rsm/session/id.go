package session

import (
	"cmp"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// sessionID returns the id of the session that the i-th item of an entry registers. It depends on the group's id too: a
// group that is added again under the same name must not know the command ids of the former one.
func sessionID(g ident.GroupID, index uint64, i int) uint64 {
	id := (index<<16 | uint64(i&0xffff)) ^ sessionMask(g)
	if id == 0 {
		id = 1 // 0 means no session
	}
	return id
}

// FirstSession returns the id of the session with which a group begins. It needs no registration: its first command opens it. Only one
// process may use it, and give it to one sessionclient.Client: the process that got the catalog's answer that its command began the group. If
// that process ends, nobody uses the session any longer. Only nodes of release 2 use it.
func FirstSession(g ident.GroupID) uint64 { return sessionID(g, 0, 0) }

func sessionMask(g ident.GroupID) uint64 {
	x := uint64(g) * 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// An implicit session needs no registration either, and each process can have one with each group. Its id has a random token of the process,
// and a tag of the group. It counts its commands by the clock: see Sessions for the reason.
const (
	// TokenBits is the size of a token.
	TokenBits = 42
	tagBits   = 64 - TokenBits

	countShift = 12 // a count is 4096 ns, and counts last until the year 2116
	// leastImplicit is below the sequences of implicit sessions from 1973 on. Registered sessions count from 1, and never reach it.
	leastImplicit = 1 << 58
)

// ImplicitSession returns the id of the implicit session that the process with a token has with a group.
func ImplicitSession(token uint64, g ident.GroupID) uint64 { return token<<tagBits | sessionTag(g) }

// sessionTag differs between groups that were created at about the same time. For others it is random.
func sessionTag(g ident.GroupID) uint64 {
	return (uint64(g) + sessionMask(g>>tagBits)) % (1 << tagBits)
}

// CountAt returns the lowest count for a command of an implicit session that begins at a time, in ns since 1970. It returns 0 if the
// time is out of range.
func CountAt(now int64) uint64 {
	if count := uint64(now) >> countShift; count > leastImplicit>>SlotBits && count < 1<<(64-SlotBits)-1<<32 {
		return count
	}
	return 0
}

// IsImplicit reports whether a command is one of an implicit session.
func IsImplicit(id group.CommandID) bool { return id.Sequence > leastImplicit }

// SessionOwner returns which of the groups has the session of a command. If none has, it returns any of them, or 0.
func SessionOwner(id group.CommandID, groups []ident.GroupID) ident.GroupID {
	if IsImplicit(id) {
		if i := slices.IndexFunc(groups, func(g ident.GroupID) bool { return sessionTag(g) == id.Session%(1<<tagBits) }); i >= 0 {
			return groups[i]
		}
		return 0
	}
	if len(groups) == 0 {
		return 0
	}
	// For its owner, the session was registered at a low index. For another group, the index would be a random number.
	return slices.MinFunc(groups, func(a, b ident.GroupID) int { return cmp.Compare(id.Session^sessionMask(a), id.Session^sessionMask(b)) })
}
