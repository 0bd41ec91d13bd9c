package main

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

const sessionLifetime = 30 * 24 * time.Hour

// A User is referred to by ID, because the name can change.
type User struct {
	ID                      uint64
	Name, Email, Bio, Image string
	Password                string // see hashPassword
}

// A Session is one login.
type Session struct {
	Digest  string
	User    uint64
	Expires time.Time
}

var (
	users        = group.Table(sites, "users", func(u User) uint64 { return u.ID })
	usersByName  = group.Index(users, "name", func(u User) string { return strings.ToLower(u.Name) }).Unique()
	usersByEmail = group.Index(users, "email", func(u User) string { return strings.ToLower(u.Email) }).Unique()

	sessions         = group.Table(sites, "sessions", func(s Session) string { return s.Digest })
	sessionsByUser   = group.Index(sessions, "user", func(s Session) uint64 { return s.User })
	sessionsByExpiry = group.Index(sessions, "expiry", func(s Session) time.Time { return s.Expires })

	follows = group.Table(sites, "follows", func(l Link) Link { return l })
)

// An AccountForm has the fields that a request sets. The web server replaces the password with its hash.
type AccountForm struct{ Username, Email, Password, Bio, Image *string }

// A Login begins a session. Password is the hash of the password, and Digest that of the new token.
type Login struct{ Username, Email, Password, Digest string }

// An Account is a user as that user sees it.
type Account struct {
	Username string `json:"username"`
	Email    string `json:"email"`
	Bio      string `json:"bio"`
	Image    string `json:"image"`
	Token    string `json:"token"` // the web server adds it
}

// A Profile is a user as others see it.
type Profile struct {
	Username  string `json:"username"`
	Bio       string `json:"bio"`
	Image     string `json:"image"`
	Following bool   `json:"following"`
}

func userOfSession(m group.Meta, digest string, now time.Time) (User, error) {
	s, ok, err := sessions.In(m).Get(digest)
	if err != nil || !ok || now.After(s.Expires) {
		return User{}, cmp.Or(err, errUnauthorized)
	}
	return found(users.In(m).Get(s.User))
}

var register = command("register", everyone, func(v visit, l Login) (Account, error) {
	v.site.LastUser++
	v.me = User{ID: v.site.LastUser}
	account, err := v.saveAccount(AccountForm{Username: &l.Username, Email: &l.Email, Password: &l.Password})
	return account, cmp.Or(err, v.beginSession(l.Digest))
})

// passwordHash returns "" for an unknown address.
var passwordHash = query("passwordHash", everyone, func(v visit, email string) (string, error) {
	u, _, err := usersByEmail.In(v.m).Get(strings.ToLower(email))
	return u.Password, err
})

// logIn gets the hash with which the web server has compared the password. It fails if the password has changed since.
var logIn = command("logIn", everyone, func(v visit, l Login) (_ Account, err error) {
	v.me, _, err = usersByEmail.In(v.m).Get(strings.ToLower(l.Email))
	if err != nil || v.me.ID == 0 || v.me.Password != l.Password {
		return Account{}, cmp.Or(err, errUnauthorized)
	}
	return v.me.account(), v.beginSession(l.Digest)
})

// beginSession also removes a few expired sessions, so that they do not pile up.
func (v visit) beginSession(digest string) error {
	_, _, err := sessionsByExpiry.In(v.m).Before(v.m.Time).DeleteFirst(10)
	return cmp.Or(err, sessions.In(v.m).Insert(Session{digest, v.me.ID, v.m.Time.Add(sessionLifetime)}))
}

var getAccount = query("account", members, func(v visit, _ group.None) (Account, error) { return v.me.account(), nil })

var editAccount = command("editAccount", members, visit.saveAccount)

// saveAccount ends the user's other sessions if it sets the password.
func (v visit) saveAccount(form AccountForm) (Account, error) {
	assign(&v.me.Name, form.Username)
	assign(&v.me.Email, form.Email)
	assign(&v.me.Password, form.Password)
	assign(&v.me.Bio, form.Bio)
	assign(&v.me.Image, form.Image)
	if err := v.me.check(); err != nil {
		return Account{}, err
	}
	err := users.In(v.m).Put(v.me)
	if errors.Is(err, group.ErrDuplicate) {
		err = fmt.Errorf("%w: the username or email is taken", errInvalid)
	}
	if err == nil && form.Password != nil {
		others := sessionsByUser.In(v.m).Only(v.me.ID).Filter(func(s Session) bool { return s.Digest != v.session })
		var more bool
		if _, more, err = others.DeleteAll(); more && err == nil {
			err = fmt.Errorf("%w: too many sessions to end at once", errInvalid)
		}
	}
	return v.me.account(), err
}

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

func (u User) account() Account {
	return Account{Username: u.Name, Email: u.Email, Bio: u.Bio, Image: u.Image}
}

func (v visit) profileOf(id uint64) (Profile, error) {
	u, err := found(users.In(v.m).Get(id))
	_, following, unread := follows.In(v.m).Get(Link{v.me.ID, id})
	return Profile{u.Name, u.Bio, u.Image, following}, cmp.Or(err, unread)
}

var getProfile = query("profile", everyone, func(v visit, _ group.None) (Profile, error) { return v.profileOf(v.user.ID) })

var follow = command("follow", members, func(v visit, on bool) (Profile, error) {
	return Profile{v.user.Name, v.user.Bio, v.user.Image, on}, setLink(follows.In(v.m), Link{v.me.ID, v.user.ID}, on)
})
