package main

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// A Header is what lists select and sort articles by. It never changes.
type Header struct {
	Author  string // a user's object
	Tags    []string
	Created time.Time
}

// An Article is the state of an object. The body is in a table, so that lists need not read it.
type Article struct {
	Header
	Slug, Title, Description string
	Updated                  time.Time
	LastComment              uint64
}

// A Body is the text of an article, and the only row of its table.
type Body struct{ Text string }

// A Favorite says that a user likes the article.
type Favorite struct {
	Header
	User string
}

// A Comment belongs to an article.
type Comment struct {
	ID           uint64
	Author, Body string
	Created      time.Time
}

var (
	articles = group.DefineObject("article", func() *Article { return new(Article) }).
			OnDemand(group.OnDemand{MaxGroups: 1_000_000}).
			Errors(errInvalid, errForbidden, errNotFound)
	bodies    = group.Table(articles, "body", func(Body) int { return 0 })
	favorites = group.Table(articles, "favorites", func(f Favorite) string { return f.User })
	comments  = group.Table(articles, "comments", func(c Comment) uint64 { return c.ID })

	articlesBySlug = group.GlobalStateIndex(articles, "slug", func(a Article) string { return a.Slug }).Unique()
)

// By is an argument together with the object of the user who sends it, or "" for a guest.
type By[A any] struct {
	User string
	Arg  A
}

// A Reading is an article as one user sees it.
type Reading struct {
	Article
	Body      string
	Favorited bool
	Favorites int
}

var readArticle = group.QueryWithMeta(articles, "read", read)

// read includes the body if by.Arg is true.
func read(m group.Meta, a *Article, by By[bool]) (_ Reading, err error) {
	var body Body
	if by.Arg {
		body, _, err = bodies.In(m).Get(0)
	}
	_, favorited, unread := favorites.In(m).Get(by.User)
	count, uncounted := favorites.In(m).Count()
	return Reading{*a, body.Text, favorited, count}, cmp.Or(err, unread, uncounted)
}

// An ArticleForm has the fields that a request sets. The tags of an article never change.
type ArticleForm struct {
	Title, Description, Body *string
	TagList                  []string
}

// publish is the only command that creates an article. All others fail with group.ErrNotFound once it is deleted.
var publish = group.CommandWithMeta(articles, "publish", func(m group.Meta, a *Article, by By[ArticleForm]) (Reading, error) {
	a.Header = Header{by.User, slices.Compact(slices.Sorted(slices.Values(by.Arg.TagList))), m.Time}
	if len(a.Tags) > 20 || slices.ContainsFunc(a.Tags, func(tag string) bool { return tag == "" || len(tag) > 64 }) {
		return Reading{}, fmt.Errorf("%w: tagList can have 20 tags of 1 to 64 bytes", errInvalid)
	}
	return edit(m, a, by)
}).CreatesNew()

var editArticle = group.CommandWithMeta(articles, "edit", edit)

var notInSlug = regexp.MustCompile(`[^\pL\pN]+`)

// edit needs no cleanup after an error: a command that fails changes nothing.
func edit(m group.Meta, a *Article, by By[ArticleForm]) (Reading, error) {
	if by.User != a.Author {
		return Reading{}, errForbidden
	}
	body, _, err := bodies.In(m).Get(0)
	assign(&a.Title, by.Arg.Title)
	assign(&a.Description, by.Arg.Description)
	assign(&body.Text, by.Arg.Body)
	err = cmp.Or(err, checkLength("title", a.Title, 1, 200), checkLength("description", a.Description, 1, 1000), checkLength("body", body.Text, 1, 100_000))
	if err = cmp.Or(err, bodies.In(m).Put(body)); err != nil {
		return Reading{}, err
	}
	suffix := m.Name[max(0, len(m.Name)-8):] // so that articles can share a title
	a.Slug = strings.TrimPrefix(notInSlug.ReplaceAllString(strings.ToLower(a.Title+" "+suffix), "-"), "-")
	a.Updated = m.Time
	return read(m, a, By[bool]{by.User, true})
}

// deleteArticle ends the object. That deletes its comments and favorites too, and takes it out of all indexes.
var deleteArticle = group.CommandWithMeta(articles, "delete", remove)

func remove(m group.Meta, a *Article, by By[group.None]) (none group.None, err error) {
	if by.User != a.Author {
		return none, errForbidden
	}
	group.End(m)
	return none, nil
}

var favorite = group.CommandWithMeta(articles, "favorite", setFavorite)

func setFavorite(m group.Meta, a *Article, by By[bool]) (_ Reading, err error) {
	if by.Arg {
		err = favorites.In(m).Put(Favorite{a.Header, by.User})
	} else {
		_, err = favorites.In(m).Delete(by.User)
	}
	reading, unread := read(m, a, By[bool]{by.User, true})
	return reading, cmp.Or(err, unread)
}

var addComment = group.CommandWithMeta(articles, "comment", comment)

func comment(m group.Meta, a *Article, by By[string]) (Comment, error) {
	a.LastComment++
	c := Comment{a.LastComment, by.User, by.Arg, m.Time}
	return c, cmp.Or(checkLength("body", c.Body, 1, 4000), comments.In(m).Insert(c))
}

// listComments returns only the newest ones, since the API has no way to page through them.
var listComments = group.Query0WithMeta(articles, "comments", func(m group.Meta, _ *Article) (group.Page[Comment], error) {
	return comments.In(m).Reverse().Page("", 500)
})

var deleteComment = group.CommandWithMeta(articles, "deleteComment", func(m group.Meta, _ *Article, by By[uint64]) (bool, error) {
	c, err := found(comments.In(m).Get(by.Arg))
	if err != nil || c.Author != by.User {
		return false, cmp.Or(err, errForbidden)
	}
	return comments.In(m).Delete(by.Arg)
})
