package main

import (
	"errors"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

var errNotFound = errors.New("not found")

// Users are small and rarely change, so they are rows of one object. examples/conduit gives each an object, and uses global indexes.
const directory = "users"

// A User can post in all channels.
type User struct{ Name, Address string }

// A Visit says that a user has posts in a channel.
type Visit struct{ User, Channel string }

var (
	directories = group.DefineObject("directory", func() *group.None { return new(group.None) }).OnDemand(group.OnDemand{}).Errors(errNotFound)
	users       = group.Table(directories, "users", func(u User) string { return u.Name })
	byAddress   = group.Index(users, "address", func(u User) string { return strings.ToLower(u.Address) }).Unique()
	visits      = group.Table(directories, "visits", func(v Visit) Visit { return v })
)

var signUp = group.CommandWithMeta(directories, "signUp", func(m group.Meta, _ *group.None, u User) (User, error) {
	return u, users.In(m).Insert(u)
})

var findUser = group.QueryWithMeta(directories, "find", func(m group.Meta, _ *group.None, address string) (User, error) {
	return found(byAddress.In(m).Get(strings.ToLower(address)))
})

// visited comes from a channel. The user may have been removed while it was under way.
var visited = group.CommandWithMeta(directories, "visited", func(m group.Meta, _ *group.None, v Visit) (none group.None, err error) {
	if _, err = found(users.In(m).Get(v.User)); err == errNotFound {
		return none, purge.Send(m, v.Channel, v.User)
	}
	return none, errors.Join(err, visits.In(m).Put(v))
})

var removeUser = group.CommandWithMeta(directories, "remove", func(m group.Meta, _ *group.None, name string) (bool, error) {
	for v, err := range visits.In(m).Match(Visit{User: name}, 1).All() {
		if err == nil {
			_, err = visits.In(m).Delete(v)
		}
		if err = errors.Join(err, purge.Send(m, v.Channel, name)); err != nil {
			return false, err
		}
	}
	return users.In(m).Delete(name)
})

// A Channel is an object with its posts as rows.
type Channel struct{ Last uint64 }

// A Post is one message of a user.
type Post struct {
	Seq          uint64
	Author, Text string
}

var (
	channels = group.DefineObject("channel", func() *Channel { return new(Channel) }).OnDemand(group.OnDemand{}).Errors(errNotFound)
	posts    = group.Table(channels, "posts", func(p Post) uint64 { return p.Seq }).KeyFields("Seq")
	byAuthor = group.Index(posts, "author", func(p Post) string { return p.Author })
	changes  = group.Changes(channels, "changes", posts).KeepFor(time.Hour)
	_        = group.Consume(changes, "export", export)
)

var say = group.CommandWithMeta(channels, "say", func(m group.Meta, c *Channel, p Post) (Post, error) {
	_, err := found(byAuthor.In(m).Get(p.Author))
	if err == errNotFound {
		err = visited.Send(m, directory, Visit{p.Author, m.Name})
	}
	c.Last++
	p.Seq = c.Last
	return p, errors.Join(err, posts.In(m).Put(p))
})

var edit = group.CommandWithMeta(channels, "edit", func(m group.Meta, _ *Channel, p Post) (Post, error) {
	old, ok, err := posts.In(m).Get(p.Seq)
	if _, err = found(old, ok && old.Author == p.Author, err); err != nil {
		return p, err
	}
	return p, posts.In(m).Put(p)
})

// History is a page of posts, the newest first. Live updates go on from Position.
type History struct {
	Page     group.Page[Post]
	Position group.Position
}

var history = group.QueryWithMeta(channels, "history", func(m group.Meta, _ *Channel, cursor string) (h History, err error) {
	if h.Page, err = posts.In(m).Reverse().Page(cursor, 50); err == nil {
		h.Position, err = changes.In(m).Last()
	}
	return h, err
})

// purge removes the posts of a user. It refers to itself, so init defines it.
var purge *group.Operation[Channel, string, int]

func init() {
	purge = group.CommandWithMeta(channels, "purge", func(m group.Meta, _ *Channel, user string) (int, error) {
		n, more, err := byAuthor.In(m).Only(user).DeleteFirst(500)
		if more && err == nil {
			err = purge.Send(m, m.Name, user)
		}
		return n, err
	})
}

func found[R any](row R, ok bool, err error) (R, error) {
	if err == nil && !ok {
		err = errNotFound
	}
	return row, err
}
