package main

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

const sessionLifetime = 30 * 24 * time.Hour

// A User is the state of an object. Others refer to it by the object's name, which is random, because the user's name can change.
type User struct {
	Name, Email, Bio, Image string
	Password                string   // see hashPassword
	Recent                  []string // the articles that the user has just published or favorited
}

// A Session is one login, and has the digest of its token.
type Session struct{ Digest string }

// A Follow has the object of a followed user.
type Follow struct{ User string }

var (
	users    = group.DefineObject("user", func() *User { return new(User) }).OnDemand(group.OnDemand{MaxGroups: 1_000_000}).Errors(errInvalid, errUnauthorized)
	sessions = group.Table(users, "sessions", func(s Session) string { return s.Digest })
	follows  = group.Table(users, "follows", func(f Follow) string { return f.User })

	// A command that would take the name or address of another user fails with group.ErrDuplicate, and changes nothing.
	usersByName      = group.GlobalStateIndex(users, "name", func(u User) string { return strings.ToLower(u.Name) }).Unique()
	usersByEmail     = group.GlobalStateIndex(users, "email", func(u User) string { return strings.ToLower(u.Email) }).Unique()
	sessionsByDigest = group.GlobalIndex(sessions, "session", func(s Session) string { return s.Digest }).Unique()
)

var getUser = group.Query0(users, "get", func(u *User) (User, error) { return *u, nil })

// A Login begins a session. Password is the hash of the password, and Digest that of the new token.
type Login struct{ Username, Email, Password, Digest string }

var register = group.CommandWithMeta(users, "register", func(m group.Meta, u *User, l Login) (User, error) {
	*u = User{Name: l.Username, Email: l.Email, Password: l.Password}
	return *u, cmp.Or(u.check(), beginSession(m, l.Digest))
}).CreatesNew()

// logIn gets the hash with which the web server has compared the password. It fails if the password has changed since.
var logIn = group.CommandWithMeta(users, "logIn", func(m group.Meta, u *User, l Login) (User, error) {
	if u.Password != l.Password {
		return User{}, errUnauthorized
	}
	return *u, beginSession(m, l.Digest)
})

func beginSession(m group.Meta, digest string) error {
	expires := m.Now().Add(sessionLifetime)
	return cmp.Or(sessions.In(m).Insert(Session{digest}), endSession.Schedule(m, digest, expires, digest))
}

var endSession = group.CommandWithMeta(users, "endSession", func(m group.Meta, _ *User, digest string) (bool, error) {
	return sessions.In(m).Delete(digest)
})

// An AccountForm has the fields that a request sets. The web server replaces the password with its hash, and adds the digest of the caller's token.
type AccountForm struct {
	Username, Email, Password, Bio, Image *string
	Digest                                string
}

// editAccount ends the user's other sessions if it sets the password. It checks its own session again, in case another call has just done the same.
var editAccount = group.CommandWithMeta(users, "edit", func(m group.Meta, u *User, form AccountForm) (User, error) {
	_, valid, err := sessions.In(m).Get(form.Digest)
	if !valid {
		return User{}, cmp.Or(err, errUnauthorized)
	}
	assign(&u.Name, form.Username)
	assign(&u.Email, form.Email)
	assign(&u.Password, form.Password)
	assign(&u.Bio, form.Bio)
	assign(&u.Image, form.Image)
	var more bool
	if form.Password != nil {
		_, more, err = sessions.In(m).Filter(func(s Session) bool { return s.Digest != form.Digest }).DeleteAll()
	}
	if more {
		err = fmt.Errorf("%w: too many sessions to end at once", errInvalid)
	}
	return *u, cmp.Or(err, u.check())
})

var validName = regexp.MustCompile(`^\w[\w.-]{0,63}$`)

var validEmail = regexp.MustCompile(`^[^@\s]+@[^@\s]+$`)

func (u User) check() error {
	switch {
	case !validName.MatchString(u.Name):
		return fmt.Errorf("%w: username must have 1 to 64 letters, digits, underscores, dots or hyphens", errInvalid)
	case !validEmail.MatchString(u.Email):
		return fmt.Errorf("%w: email must be an address", errInvalid)
	}
	return cmp.Or(checkLength("email", u.Email, 3, 254), checkLength("bio", u.Bio, 0, 1000), checkLength("image", u.Image, 0, 1000))
}

const maxFollows = 1000

var follow = group.CommandWithMeta(users, "follow", func(m group.Meta, _ *User, other string) (bool, error) {
	if err := follows.In(m).Put(Follow{other}); err != nil {
		return false, err
	}
	n, err := follows.In(m).Count()
	if n > maxFollows {
		err = fmt.Errorf("%w: a user can follow %d others", errInvalid, maxFollows)
	}
	return true, err
})

var unfollow = group.CommandWithMeta(users, "unfollow", func(m group.Meta, _ *User, other string) (bool, error) {
	_, err := follows.In(m).Delete(other)
	return false, err
})

var isFollowing = group.QueryWithMeta(users, "isFollowing", func(m group.Meta, _ *User, other string) (bool, error) {
	_, following, err := follows.In(m).Get(other)
	return following, err
})

var followed = group.Query0WithMeta(users, "followed", func(m group.Meta, _ *User) (group.Page[Follow], error) {
	return follows.In(m).Page("", maxFollows)
})

// noteRecent remembers an article for a minute, so that the user's lists can include it on any node, even if their index lags.
var noteRecent = group.CommandWithMeta(users, "noteRecent", func(m group.Meta, u *User, article string) (none group.None, err error) {
	u.Recent = append(u.Recent[max(0, len(u.Recent)-15):], article)
	return none, forgetRecent.Schedule(m, "", m.Now().Add(time.Minute), none)
})

var forgetRecent = group.Command(users, "forgetRecent", func(u *User, none group.None) (group.None, error) {
	u.Recent = nil
	return none, nil
})
