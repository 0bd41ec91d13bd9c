package attempts

import (
	"errors"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errorid"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// This file has a small model of a name and its groups. It shares only the errors with the product.

const (
	maxGroups   = 2
	maxAttempts = 4
)

type phase uint8

const (
	unborn phase = iota
	serving
	lingering // it has ended, and can be woken
	sealed    // it is being removed, which can be canceled
	ended     // for good, but it still answers
	removed   // or ended and forgotten
)

// A reply is what a group says to an attempt.
type reply uint8

const (
	none reply = iota
	// A session stores the following.
	applied
	ownError
	notFound
	noRoom
	keyReused
	withdrawn
	// It does not store the others.
	isLingering
	isSealed
	hasEnded
	expired
	noMember
)

func answerOf(err error) error {
	return errorid.Attach(&group.MachineError{Text: err.Error()}, errorid.Of(err))
}

var errorOf = [...]error{
	ownError: answerOf(errors.New("no funds")), notFound: answerOf(&typedef.Uncreated{Err: group.ErrNotFound}),
	noRoom: answerOf(group.ErrTooManyPending), keyReused: group.ErrKeyReused, isLingering: errortable.ErrDormant,
	isSealed: errortable.ErrRemoved, hasEnded: errortable.ErrEnded, expired: group.ErrSessionExpired,
	noMember: group.ErrNoMember,
}

// An attempt stays in the network forever, so it can arrive late, twice or never. The zero value is no attempt.
type attempt struct {
	id         uint8 // from 1. With a key, each attempt has its own
	group      uint8 // that it was sent to
	withdrawal bool
}

// A world is one state of the fleet, the network and the caller.
type world struct {
	groups [maxGroups]phase
	name   uint8 // the group that has the name, or had it last
	// For each ID: the group that it belongs to, and what its session has stored.
	owner   [maxAttempts + 2]uint8
	session [maxAttempts + 2]reply
	key     reply
	network [maxAttempts + 1]attempt
	applied uint8

	command Command
	id      uint8 // that the caller holds, or 0
	lastID  uint8
	sent    uint8
	step    Step
	answer  reply // that the caller has returned
}

// deliver returns the reply to an attempt. If the command runs, it ends as result says.
func (w *world) deliver(a attempt, result reply) reply {
	g, keyed := a.group, w.command.safeguard == Key
	if keyed { // a node sends it to whichever group has the name by then
		g = w.name
	}
	switch stored := w.session[a.id]; {
	case w.groups[g] == removed:
		return noMember
	case !keyed && w.owner[a.id] != g:
		return expired
	case stored != none:
		return stored
	case w.groups[g] == sealed:
		return isSealed
	case w.groups[g] == ended:
		return hasEnded
	case a.withdrawal:
		result = withdrawn
	case keyed && w.key != none:
		result = w.key
	case w.groups[g] == lingering:
		return isLingering
	case result == applied:
		w.applied++
	}
	if keyed && (result == applied || result == ownError) {
		w.key = result
	}
	if !keyed { // otherwise a second copy would get a new ID too
		w.session[a.id] = result
	}
	return result
}

// results are the ways in which a run of the command can end. Others create, fill and empty the object at any time.
var results = []reply{applied, ownError, notFound, noRoom}

// changes calls visit with each world that can follow without the caller.
func (w world) changes(visit func(world, string)) {
	transitions := map[phase][]phase{
		serving: {lingering, sealed, ended}, lingering: {serving, ended}, sealed: {serving, removed}, ended: {removed},
	}
	for g, from := range w.groups {
		for _, to := range transitions[from] {
			// A group that remembers a key lingers. Its removal drops the key, as the manual says.
			if w.key == none || (to != ended && to != removed) {
				next := w
				next.groups[g] = to
				visit(next, "a group becomes "+[]string{"", "serving", "lingering", "sealed", "ended", "removed"}[to])
			}
		}
	}
	if next := w; next.create() {
		visit(next, "another call creates a group")
	}
	if next := w; w.command.safeguard == Key && w.key == none && w.groups[w.name] == serving {
		next.key = keyReused
		visit(next, "another call takes the key")
	}
	for id := uint8(1); id <= w.lastID && w.command.safeguard != Key; id++ {
		next := w
		next.session[id] = expired
		visit(next, "a session expires")
	}
	for _, a := range w.network {
		for _, result := range results {
			if next := w; a.id != 0 {
				next.deliver(a, result)
				visit(next, "an attempt arrives late")
			}
		}
	}
}

// create gives a free name its next group.
func (w *world) create() bool {
	if w.groups[w.name] < ended || w.name+1 == maxGroups {
		return false
	}
	w.name++
	w.groups[w.name] = serving
	return true
}
