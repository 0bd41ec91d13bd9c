package linearizable

import (
	"fmt"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/lock"
)

type lockState struct {
	lease lock.Lease
	last  lock.Token
	ends  bool // the lease, at any moment
	// open is set if the lease comes from a command whose result is unknown. Then its end is not known. Its token is either that in
	// lease, because the command renewed it, or above last.
	open bool
}

// free reports whether the lock can be free.
func (s lockState) free() bool { return !s.lease.Held || s.ends }

// after returns the state after an answer that has shown who has the lock, and whether that can be true.
func (s lockState) after(l lock.Lease) (lockState, bool) {
	if !l.Held {
		return lockState{last: s.last}, s.free()
	}
	if s.open && l.Owner == s.lease.Owner && (l.Token == s.lease.Token || l.Token > s.last) {
		s.lease, s.last, s.open = l, max(s.last, l.Token), false
	}
	return s, !s.open && l == s.lease
}

// acquired returns the possible states after a lease was asked for, without the result.
func (s lockState) acquired(a lock.AcquireArgument) []any {
	next := lockState{lease: lock.Lease{Held: true, Owner: a.Owner}, last: s.last, ends: mayBeOver(a.TTLMillis), open: true}
	renewed := next
	renewed.lease.Token = s.lease.Token
	states := []any{s}
	if s.lease.Held && s.lease.Owner == a.Owner {
		states = append(states, renewed)
	}
	if s.free() && a.Token == "" {
		states = append(states, next)
	}
	return states
}

var lockModel = Model{
	Type: lock.Type, state: lockState{},
	Work: func(c *Client) {
		acquire := lock.AcquireArgument{Owner: fmt.Sprint("client ", c.Number), TTLMillis: c.millis()}
		got, _ := command[lock.AcquireResult](c, "acquire", acquire)
		if !got.Acquired || c.Random.IntN(4) == 0 {
			query[lock.Lease](c, "holder", group.None{})
			return
		}
		if c.Random.IntN(2) == 0 {
			acquire.Token = got.Token
			command[lock.AcquireResult](c, "acquire", acquire)
		}
		command[lock.ReleaseResult](c, "release", lock.ReleaseArgument{Token: got.Token})
	},
	step: func(state, argument, result any) []any {
		s := state.(lockState)
		free := lockState{last: s.last}
		switch r := result.(type) {
		case lock.Lease:
			return allowed(s.after(r))
		case lock.ReleaseResult:
			mine := s.lease.Held && s.lease.Token == argument.(lock.ReleaseArgument).Token
			switch {
			case r.Released:
				return allowed(free, mine)
			case mine:
				return allowed(free, s.ends)
			}
			return []any{s}
		case lock.AcquireResult:
			a := argument.(lock.AcquireArgument)
			now := lock.Lease{Held: r.Owner != "", Owner: r.Owner, Token: r.Token, Expires: r.Expires}
			next := lockState{lease: now, last: max(s.last, r.Token), ends: mayBeOver(a.TTLMillis)}
			switch {
			case !r.Acquired && !now.Held: // the lease to renew was over
				return allowed(free, s.free() && a.Token != "")
			case !r.Acquired: // the result does not show the token, so an open lease stays open
				same := s.lease.Held && s.lease.Owner == r.Owner && (s.open || s.lease.Expires == r.Expires)
				return allowed(s, same && (r.Owner != a.Owner || a.Token != "" && (s.open || a.Token != s.lease.Token)))
			case s.lease.Held && r.Token == s.lease.Token: // renewed
				return allowed(next, r.Owner == s.lease.Owner && r.Owner == a.Owner)
			case s.open && r.Owner == s.lease.Owner: // renewed, or new
				return allowed(next, r.Token > s.last && r.Owner == a.Owner)
			}
			return allowed(next, s.free() && r.Token > s.last && r.Owner == a.Owner && a.Token == "")
		}
		switch a := argument.(type) { // the outcome is unknown
		case lock.AcquireArgument:
			return s.acquired(a)
		case lock.ReleaseArgument:
			if s.lease.Token == a.Token {
				return []any{s, free}
			}
		}
		return []any{s}
	},
}
