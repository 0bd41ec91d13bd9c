// Package sessionclient gives the commands of a caller the ids with which they can be repeated safely. Package rsm has the group's side of a session.
// Any goroutine may use it.
package sessionclient

import (
	"context"
	"math/bits"
	"slices"
	"sync"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/state/rsm/session"
)

// ErrNoSession is returned by Client.Begin before a session is registered.
var ErrNoSession = errortable.ErrNoSession

// maxRetained is how many commands of a session can still be repeated after their callers gave up without knowing the
// outcome.
const maxRetained = 1024

// Client is the client side of a session. It gives each command a slot, which no other command gets while this
// one may still be repeated. Many callers share a Client.
//
// For a new command, call Begin, or BeginImplicit. To repeat a command whose id the application gives, call Resume. Send the command with
// its id and its number of slots, as often as necessary. Then call Done if its outcome is known, and Retain if it is
// not.
//
// The zero value is ready for use. All methods are safe for concurrent use. Only Establish blocks.
type Client struct {
	mu      sync.Mutex
	session uint64 // 0 if none is registered
	begun   uint64 // the count of the last command

	// slots has the sequence of the command in each slot, 0 if the slot is free. The last slot is never free.
	slots []uint64
	// taken has a bit for each slot, set if a command is in it. A new command gets the lowest free slot, so that the
	// group has few slots to remember.
	taken []uint64
	// retained has the sequences of the commands whose outcome is unknown and for which no caller waits, the oldest
	// first.
	retained []uint64

	registering chan struct{} // closed when the running registration ends; nil if there is none
}

// Establish returns when a session is registered. One caller at a time runs register, which registers a session in the
// group and returns its id. The other callers wait for it. Establish returns the error of the caller's own register, or
// of ctx.
func (c *Client) Establish(ctx context.Context, x scheduler.Exec, register func(context.Context) (session uint64, err error)) error {
	c.mu.Lock()
	for c.session == 0 && c.registering != nil { // if that registration fails, this caller tries it
		wait := c.registering
		c.mu.Unlock()
		if _, err := scheduler.Await(ctx, x, wait); err != nil {
			return err
		}
		c.mu.Lock()
	}
	if c.session != 0 {
		c.mu.Unlock()
		return nil
	}
	c.registering = make(chan struct{})
	c.mu.Unlock()
	var session uint64
	var err error
	defer func() { // also if register panics: otherwise the other callers would wait forever
		c.mu.Lock()
		defer c.mu.Unlock()
		close(c.registering)
		c.registering = nil
		if err == nil && session != 0 && c.session == 0 {
			c.set(session)
		}
	}()
	session, err = register(ctx)
	if err == nil && session == 0 {
		err = ErrNoSession
	}
	return err
}

// SetSession replaces the session by one that the caller has registered.
func (c *Client) SetSession(session uint64) {
	c.mu.Lock()
	c.set(session)
	c.mu.Unlock()
}

func (c *Client) set(session uint64) {
	c.session, c.begun = session, 0
	c.slots, c.taken, c.retained = nil, nil, nil
}

// Session returns the id of the session, 0 if none is registered.
func (c *Client) Session() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.session
}

// Reset forgets a session that has expired. Many callers may learn that, but only the first one must reset. So Reset
// does nothing if there is another session already.
func (c *Client) Reset(session uint64) {
	c.mu.Lock()
	if c.session == session {
		c.set(0)
	}
	c.mu.Unlock()
}

// Begin returns the id of a new command, and the number of slots in use. Send both with every attempt. Begin fails with
// ErrNoSession if no session is registered, and with group.ErrOverloaded if session.SessionSlots commands are pending.
func (c *Client) Begin() (id group.CommandID, slots int, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.session == 0 {
		return group.CommandID{}, 0, ErrNoSession
	}
	return c.begin()
}

// BeginImplicit is Begin for a command of an implicit session, see session.ImplicitSession. Its count must be higher than that of all earlier commands
// of the session. The client needs to know nothing else about those: when it is idle, it can be dropped, or used for another session.
func (c *Client) BeginImplicit(session, count uint64) (id group.CommandID, slots int, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.session, c.begun = session, count-1
	return c.begin()
}

func (c *Client) begin() (id group.CommandID, slots int, err error) {
	at := c.lowestFree()
	for ; at == session.SessionSlots; at = c.lowestFree() {
		if !c.forgetOldestRetained() {
			return group.CommandID{}, 0, group.ErrOverloaded
		}
	}
	c.begun++
	id = group.CommandID{Session: c.session, Sequence: c.begun<<session.SlotBits | uint64(at)}
	if at == len(c.slots) {
		c.slots = append(c.slots, 0)
		if at/64 == len(c.taken) {
			c.taken = append(c.taken, 0)
		}
	}
	c.slots[at] = id.Sequence
	c.taken[at/64] |= 1 << (at % 64)
	return id, len(c.slots), nil
}

// lowestFree returns the number of the lowest free slot, which may be len(c.slots). It returns session.SessionSlots if no slot
// is free.
func (c *Client) lowestFree() int {
	for i, word := range c.taken {
		if free := bits.TrailingZeros64(^word); free < 64 {
			return i*64 + free
		}
	}
	return len(c.taken) * 64
}

// Call Resume before you repeat a command that was passed to Retain. It returns false if the command has lost its slot,
// or if another caller is repeating it now. Then do not call Done or Retain; the group may no longer have the answer.
func (c *Client) Resume(id group.CommandID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.Index(c.retained, id.Sequence)
	if id.Session != c.session || i < 0 {
		return false
	}
	c.retained = slices.Delete(c.retained, i, i+1)
	return true
}

// Done frees the slot of a command whose answer has arrived, or which was never proposed and never will be.
// idle says that no other command is under way or may still be repeated.
func (c *Client) Done(id group.CommandID) (idle bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.holds(id) {
		c.free(id.Sequence)
	}
	return len(c.slots) == 0
}

// Call Retain when nobody waits for a command any longer and its outcome is unknown. The command keeps its slot, and
// can be repeated after Resume. It loses the slot if it is the oldest such command, and there are more than maxRetained
// of them or no slot is free.
func (c *Client) Retain(id group.CommandID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.holds(id) {
		return
	}
	c.retained = append(c.retained, id.Sequence)
	if len(c.retained) > maxRetained {
		c.forgetOldestRetained()
	}
}

// holds reports whether the command still has its slot. A command of an earlier session has none.
func (c *Client) holds(id group.CommandID) bool {
	at := session.SlotOf(id.Sequence)
	return id.Session == c.session && at < len(c.slots) && c.slots[at] == id.Sequence
}

func (c *Client) free(sequence uint64) {
	at := session.SlotOf(sequence)
	c.slots[at] = 0
	c.taken[at/64] &^= 1 << (at % 64)
	for n := len(c.slots); n > 0 && c.slots[n-1] == 0; n = len(c.slots) {
		c.slots = c.slots[:n-1]
	}
}

func (c *Client) forgetOldestRetained() bool {
	if len(c.retained) == 0 {
		return false
	}
	c.free(c.retained[0])
	c.retained = slices.Delete(c.retained, 0, 1)
	return true
}
