package main

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

var (
	errInvalid      = errors.New("invalid request")
	errUnauthorized = errors.New("the credentials are missing or wrong")
	errForbidden    = errors.New("only the author may do this")
	errNotFound     = errors.New("not found")
)

// siteName is the one object that has all data.
const siteName = "conduit"

// Site is the state of the object. It numbers the rows, and never uses a number twice.
type Site struct{ LastUser, LastArticle, LastComment uint64 }

var sites = group.DefineObject("site", func() *Site { return new(Site) }).
	OnDemand(group.OnDemand{}).
	Errors(errInvalid, errUnauthorized, errForbidden, errNotFound)

// A Request is the argument of an operation. It has no password and no token, because the arguments of commands are stored in the log.
type Request[B any] struct {
	Session string    // the digest of the caller's token, if there is one
	Time    time.Time // by the clock of the web server. It decides whether the session has expired
	// What the path names, if anything.
	Slug, Username string
	Body           B
}

// A visit is one request inside the object.
type visit struct {
	m       group.Meta
	site    *Site
	session string
	me      User // zero for a guest

	article Article // of Request.Slug
	user    User    // of Request.Username
}

// An audience says who may call an operation.
type audience int

const (
	everyone audience = iota
	members
	itsAuthor // of the article
)

func command[B, R any](name string, who audience, f func(visit, B) (R, error)) *group.Operation[Site, Request[B], R] {
	return group.CommandWithMeta(sites, name, authorized(who, f))
}

func query[B, R any](name string, who audience, f func(visit, B) (R, error)) *group.Operation[Site, Request[B], R] {
	return group.QueryWithMeta(sites, name, authorized(who, f))
}

// authorized checks the session in the same step as the operation, so a revoked token stops working at once. It also looks up what the path names.
func authorized[B, R any](who audience, f func(visit, B) (R, error)) func(group.Meta, *Site, Request[B]) (R, error) {
	return func(m group.Meta, site *Site, r Request[B]) (result R, err error) {
		v := visit{m: m, site: site, session: r.Session}
		if who != everyone || r.Session != "" {
			v.me, err = userOfSession(m, r.Session, r.Time)
		}
		if err == nil && r.Slug != "" {
			v.article, err = found(articlesBySlug.In(m).Get(r.Slug))
		} else if err == nil && r.Username != "" {
			v.user, err = found(usersByName.In(m).Get(strings.ToLower(r.Username)))
		}
		if err != nil || who == itsAuthor && v.article.Author != v.me.ID {
			return result, cmp.Or(err, errForbidden)
		}
		return f(v, r.Body)
	}
}

// found turns a missing row into errNotFound.
func found[R any](row R, ok bool, err error) (R, error) {
	if err == nil && !ok {
		err = errNotFound
	}
	return row, err
}

// collect converts all rows of a range.
func collect[K, R, V any](rows group.Range[K, R], convert func(R) (V, error)) (all list[V], err error) {
	for row, err := range rows.All() {
		if err != nil {
			return nil, err
		}
		converted, err := convert(row)
		if err != nil {
			return nil, err
		}
		all = append(all, converted)
	}
	return all, nil
}

// A Link says that a user follows another user, or likes an article.
type Link struct{ User, To uint64 }

func setLink(links group.Rows[Link, Link], link Link, on bool) error {
	if on {
		return links.Put(link)
	}
	_, err := links.Delete(link)
	return err
}

func checkLength(field, text string, least, most int) error {
	if len(text) < least || len(text) > most {
		return fmt.Errorf("%w: %s must have %d to %d bytes", errInvalid, field, least, most)
	}
	return nil
}

// assign sets a field if the request has it.
func assign(field, value *string) {
	if value != nil {
		*field = *value
	}
}

func timestamp(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }
