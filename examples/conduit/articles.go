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

// An Article has no body, so that lists need not read it.
type Article struct {
	ID, Author               uint64
	Slug, Title, Description string
	Tags                     []string
	Created, Updated         time.Time
}

// A Body is the text of an article.
type Body struct {
	Article uint64
	Text    string
}

// A Tag knows how many articles have it.
type Tag struct {
	Name     string
	Articles int
}

// Rows with the same key in an index are in the order of their table, so Reverse gives the newest article first.
var (
	articles         = group.Table(sites, "articles", func(a Article) uint64 { return a.ID })
	articlesBySlug   = group.Index(articles, "slug", func(a Article) string { return a.Slug }).Unique()
	articlesByAuthor = group.Index(articles, "author", func(a Article) uint64 { return a.Author })
	articlesByTag    = group.MultiIndex(articles, "tag", func(a Article) []string { return a.Tags })
	bodies           = group.Table(sites, "bodies", func(b Body) uint64 { return b.Article })

	tags      = group.Table(sites, "tags", func(t Tag) string { return t.Name })
	tagsByUse = group.Index(tags, "use", func(t Tag) int { return -t.Articles })

	favorites          = group.Table(sites, "favorites", func(l Link) Link { return l })
	favoritesByArticle = group.Index(favorites, "article", func(l Link) uint64 { return l.To })
)

// An ArticleForm has the fields that a request sets. The tags of an article never change.
type ArticleForm struct {
	Title, Description, Body *string
	TagList                  []string
}

// An ArticleView is an article as one user sees it.
type ArticleView struct {
	Slug           string       `json:"slug"`
	Title          string       `json:"title"`
	Description    string       `json:"description"`
	Body           string       `json:"body,omitempty"` // empty in lists
	TagList        list[string] `json:"tagList"`
	CreatedAt      string       `json:"createdAt"`
	UpdatedAt      string       `json:"updatedAt"`
	Favorited      bool         `json:"favorited"`
	FavoritesCount int          `json:"favoritesCount"`
	Author         Profile      `json:"author"`
}

func (v visit) summary(a Article) (ArticleView, error) {
	author, noAuthor := v.profileOf(a.Author)
	_, favorited, unread := favorites.In(v.m).Get(Link{v.me.ID, a.ID})
	count, uncounted := favoritesByArticle.In(v.m).Only(a.ID).Count()
	return ArticleView{
		Slug: a.Slug, Title: a.Title, Description: a.Description, TagList: a.Tags, Author: author,
		CreatedAt: timestamp(a.Created), UpdatedAt: timestamp(a.Updated), Favorited: favorited, FavoritesCount: count,
	}, cmp.Or(noAuthor, unread, uncounted)
}

func (v visit) view(a Article) (ArticleView, error) {
	view, err := v.summary(a)
	body, unread := found(bodies.In(v.m).Get(a.ID))
	view.Body = body.Text
	return view, cmp.Or(err, unread)
}

var getArticle = query("article", everyone, func(v visit, _ group.None) (ArticleView, error) { return v.view(v.article) })

var publish = command("publish", members, func(v visit, form ArticleForm) (ArticleView, error) {
	v.site.LastArticle++
	a := Article{ID: v.site.LastArticle, Author: v.me.ID, Created: v.m.Time}
	a.Tags = slices.Compact(slices.Sorted(slices.Values(form.TagList)))
	if len(a.Tags) > 20 || slices.ContainsFunc(a.Tags, func(tag string) bool { return tag == "" || len(tag) > 64 }) {
		return ArticleView{}, fmt.Errorf("%w: tagList can have 20 tags of 1 to 64 bytes", errInvalid)
	}
	if err := v.countTags(a, 1); err != nil {
		return ArticleView{}, err
	}
	return v.store(a, form)
})

var editArticle = command("editArticle", itsAuthor, func(v visit, form ArticleForm) (ArticleView, error) { return v.store(v.article, form) })

var notInSlug = regexp.MustCompile(`[^\pL\pN]+`)

// store needs no cleanup after an error: a command that fails changes nothing.
func (v visit) store(a Article, form ArticleForm) (ArticleView, error) {
	body, _, err := bodies.In(v.m).Get(a.ID)
	assign(&a.Title, form.Title)
	assign(&a.Description, form.Description)
	assign(&body.Text, form.Body)
	err = cmp.Or(err, checkLength("title", a.Title, 1, 200), checkLength("description", a.Description, 1, 1000), checkLength("body", body.Text, 1, 100_000))
	if err != nil {
		return ArticleView{}, err
	}
	a.Slug = strings.TrimPrefix(notInSlug.ReplaceAllString(fmt.Sprint(strings.ToLower(a.Title), " ", a.ID), "-"), "-")
	a.Updated = v.m.Time
	if err := cmp.Or(articles.In(v.m).Put(a), bodies.In(v.m).Put(Body{a.ID, body.Text})); err != nil {
		return ArticleView{}, err
	}
	return v.view(a)
}

var deleteArticle = command("deleteArticle", itsAuthor, func(v visit, none group.None) (group.None, error) {
	_, keptArticle := articles.In(v.m).Delete(v.article.ID)
	_, keptBody := bodies.In(v.m).Delete(v.article.ID)
	return none, cmp.Or(keptArticle, keptBody, v.countTags(v.article, -1), sweep.Send(v.m, v.m.Name, v.article.ID))
})

// sweep removes the comments and favorites of a deleted article, a part at a time. It refers to itself, so init defines it.
var sweep *group.Operation[Site, uint64, group.None]

func init() {
	sweep = group.CommandWithMeta(sites, "sweep", func(m group.Meta, _ *Site, article uint64) (none group.None, err error) {
		_, more, err := comments.In(m).Match(CommentKey{Article: article}, 1).DeleteFirst(500)
		if err == nil && !more {
			_, more, err = favoritesByArticle.In(m).Only(article).DeleteFirst(500)
		}
		if err == nil && more {
			err = sweep.Send(m, m.Name, article)
		}
		return none, err
	})
}

var favorite = command("favorite", members, func(v visit, on bool) (ArticleView, error) {
	if err := setLink(favorites.In(v.m), Link{v.me.ID, v.article.ID}, on); err != nil {
		return ArticleView{}, err
	}
	return v.view(v.article)
})

func (v visit) countTags(a Article, change int) error {
	for _, name := range a.Tags {
		tag, _, err := tags.In(v.m).Get(name)
		if n := tag.Articles + change; err == nil && n > 0 {
			err = tags.In(v.m).Put(Tag{name, n})
		} else if err == nil {
			_, err = tags.In(v.m).Delete(name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

var popularTags = query("tags", everyone, func(v visit, _ group.None) (list[string], error) {
	return collect(tagsByUse.In(v.m).Take(100), func(t Tag) (string, error) { return t.Name, nil })
})

// A Comment belongs to an article.
type Comment struct {
	Article, ID, Author uint64
	Body                string
	Created             time.Time
}

// A CommentKey keeps the comments of an article together.
type CommentKey struct{ Article, ID uint64 }

var comments = group.Table(sites, "comments", func(c Comment) CommentKey { return CommentKey{c.Article, c.ID} })

// A CommentForm is a new comment.
type CommentForm struct{ Body string }

// A CommentView is a comment as one user sees it.
type CommentView struct {
	ID        uint64  `json:"id"`
	Body      string  `json:"body"`
	CreatedAt string  `json:"createdAt"`
	UpdatedAt string  `json:"updatedAt"`
	Author    Profile `json:"author"`
}

func (v visit) viewComment(c Comment) (CommentView, error) {
	author, err := v.profileOf(c.Author)
	return CommentView{c.ID, c.Body, timestamp(c.Created), timestamp(c.Created), author}, err
}

var addComment = command("addComment", members, func(v visit, form CommentForm) (CommentView, error) {
	if err := checkLength("body", form.Body, 1, 4000); err != nil {
		return CommentView{}, err
	}
	v.site.LastComment++
	c := Comment{v.article.ID, v.site.LastComment, v.me.ID, form.Body, v.m.Time}
	view, err := v.viewComment(c)
	return view, cmp.Or(err, comments.In(v.m).Insert(c))
})

// listComments returns only the newest ones, since the API has no way to page through them.
var listComments = query("comments", everyone, func(v visit, _ group.None) (list[CommentView], error) {
	return collect(comments.In(v.m).Match(CommentKey{Article: v.article.ID}, 1).Reverse().Take(500), v.viewComment)
})

var deleteComment = command("deleteComment", members, func(v visit, id uint64) (none group.None, err error) {
	key := CommentKey{v.article.ID, id}
	c, err := found(comments.In(v.m).Get(key))
	if err != nil || c.Author != v.me.ID {
		return none, cmp.Or(err, errForbidden)
	}
	_, err = comments.In(v.m).Delete(key)
	return none, err
})
