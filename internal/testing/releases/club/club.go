// Package club is a user's program with global indexes and a transaction function. The fixtures of release 6 and later
// have its rows and commands, so only add to it. Tests also compile it against the last release.
package club

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/group"
)

// TypeName is the name of the type in all builds.
const TypeName = "club"

// Club is the state of an object.
type Club struct{ Cents, Members int }

// A Member is a row of a club.
type Member struct{ Email, City string }

// An Enrollment makes Payer pay a cent to Club for a new member, unless some club has that address already.
type Enrollment struct {
	Key         string // the idempotency key, which Payer stores
	Payer, Club string
	Member      Member
	// Blind skips the lookup of the address. The commit can then be a direct transaction.
	Blind bool
	// Unless is an optional address that must be free too. Since nobody takes it, the commit cannot be direct.
	Unless string `json:",omitempty"`
}

// A Transfer moves a member, and with it a unique key, from one club to another.
type Transfer struct {
	Key      string // the idempotency key, which From stores
	From, To string
	Member   Member
	Listed   bool // it lists its steps instead of running a function
}

// A Program is one build.
type Program struct {
	Type  *group.Definition[Club]
	Pay   *group.Operation[Club, int, int]
	Join  *group.Operation[Club, []Member, group.None]
	Leave *group.Operation[Club, string, bool]
	Read  *group.Operation[Club, group.None, Club]

	ByEmail, ByCity *group.GlobalIndexOf[string, Member]
	BySize          *group.GlobalIndexOf[int, Club]
	// Only the second build has these.
	ByBadge, ByWord *group.GlobalIndexOf[string, Member]
}

// First and Second are the builds.
var First, Second = define(false), define(true)

// While Stalls is set, the indexes of the second build fail at the members from StallCity.
var Stalls atomic.Bool

// StallCity is where the build of an index stops, see Stalls.
const StallCity = "Stallingborough"

func badge(m Member) string {
	if m.City == StallCity && Stalls.Load() {
		panic("the recording holds up this index")
	}
	return "badge of " + m.Email
}

func define(second bool) *Program {
	d := group.DefineObject(TypeName, func() *Club { return new(Club) }).OnDemand(group.OnDemand{})
	email := func(m Member) string { return m.Email }
	members := group.Table(d, "members", email)
	p := &Program{
		Type:    d,
		ByEmail: group.GlobalIndex(members, "email", email).Unique().Shards(2),
		ByCity:  group.GlobalIndex(members, "city", func(m Member) string { return m.City }).Shards(2),
		BySize:  group.GlobalStateIndex(d, "size", func(c Club) int { return c.Members }).Shards(1),
	}
	if second {
		p.ByBadge = group.GlobalIndex(members, "badge", badge).Unique().Shards(1)
		p.ByWord = group.GlobalMultiIndex(members,
			"word", func(m Member) []string { return []string{m.City, badge(m)} }).Shards(1)
	}
	p.Pay = group.Command(d, "pay", func(c *Club, cents int) (int, error) {
		c.Cents += cents
		return c.Cents, nil
	})
	p.Join = group.CommandWithMeta(d, "join", func(m group.Meta, c *Club, all []Member) (none group.None, err error) {
		for _, member := range all {
			if err := members.In(m).Insert(member); err != nil {
				return none, err
			}
		}
		c.Members += len(all)
		return none, nil
	})
	p.Leave = group.CommandWithMeta(d, "leave", func(m group.Meta, c *Club, email string) (bool, error) {
		found, err := members.In(m).Delete(email)
		if found {
			c.Members--
		}
		return found, err
	})
	p.Read = group.Query(d, "read", func(c *Club, _ group.None) (Club, error) { return *c, nil })
	return p
}

// Enroll runs an enrollment as a transaction function, and reports whether it has added the member.
func (p *Program) Enroll(ctx context.Context, c group.Caller, e Enrollment) (bool, error) {
	return group.AtomicallyWithKey(ctx, c, p.Type.KeyIn(e.Payer, e.Key).For(e.Member.Email),
		func(tx group.Caller) (bool, error) {
			if !e.Blind {
				if _, taken, err := p.ByEmail.Get(ctx, tx, e.Member.Email); taken || err != nil {
					return false, err
				}
			}
			if e.Unless != "" {
				if _, taken, err := p.ByEmail.Get(ctx, tx, e.Unless); taken || err != nil {
					return false, err
				}
			}
			if _, err := p.Join.Call(ctx, tx, e.Club, []Member{e.Member}); errors.Is(err, group.ErrDuplicate) {
				return false, nil
			} else if err != nil {
				return false, err
			}
			if _, err := p.Pay.Call(ctx, tx, e.Payer, -1); err != nil {
				return false, err
			}
			_, err := p.Pay.Call(ctx, tx, e.Club, 1)
			return true, err
		})
}

// Move runs a transfer, and reports whether the member has left its club. The function first tries to take the key
// while that is still in use, so its commit also has a step that was refused a key.
func (p *Program) Move(ctx context.Context, c group.Caller, x Transfer) (bool, error) {
	if x.Listed {
		leave := p.Leave.On(x.From, x.Member.Email)
		err := group.TransactWithKey(ctx, c, x.Key, leave, p.Join.On(x.To, []Member{x.Member}))
		return leave.Result(), err
	}
	return group.AtomicallyWithKey(ctx, c, p.Type.KeyIn(x.From, x.Key), func(tx group.Caller) (bool, error) {
		if _, err := p.Join.Call(ctx, tx, x.To, []Member{x.Member}); !errors.Is(err, group.ErrDuplicate) {
			return false, err
		}
		left, err := p.Leave.Call(ctx, tx, x.From, x.Member.Email)
		if err == nil {
			_, err = p.Join.Call(ctx, tx, x.To, []Member{x.Member})
		}
		return left, err
	})
}
