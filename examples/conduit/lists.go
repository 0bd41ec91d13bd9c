package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// A Dated key keeps the articles of one author, tag or fan together, in the order of their times.
type Dated struct {
	Of      string
	Created time.Time
}

// These indexes may lag, so no write waits for them.
var (
	articlesByTime   = group.GlobalStateIndex(articles, "time", func(a Article) time.Time { return a.Created })
	articlesByAuthor = group.GlobalStateIndex(articles, "author", func(a Article) Dated { return Dated{a.Author, a.Created} })
	favoritesByUser  = group.GlobalIndex(favorites, "fan", func(f Favorite) Dated { return Dated{f.User, f.Created} })
	articlesByTag    = group.GlobalStateMultiIndex(articles, "tag", func(a Article) (keys []Dated) {
		for _, tag := range a.Tags {
			keys = append(keys, Dated{tag, a.Created})
		}
		return keys
	})
)

// lookAhead is how many articles a list counts beyond its page.
const lookAhead = 100

// A search selects articles. An empty text matches all.
type search struct {
	tag, author   string
	offset, limit int
}

func (x *exchange) search() (search, error) {
	q := x.URL.Query()
	offset, badOffset := strconv.Atoi(cmp.Or(q.Get("offset"), "0"))
	limit, badLimit := strconv.Atoi(cmp.Or(q.Get("limit"), "20"))
	if badOffset != nil || badLimit != nil || offset < 0 || offset > 2000 || limit < 1 {
		return search{}, fmt.Errorf("%w: offset must be 0 to 2000, and limit must be positive", errInvalid)
	}
	return search{offset: offset, limit: min(limit, 100)}, nil
}

func (h Header) header() Header { return h }

// newest returns the articles of a range that match a search, the newest first. They include those that the user has just written.
func newest[K any, R interface{ header() Header }](x *exchange, all group.GlobalRange[K, R], s search) (hits []group.Hit[Header], err error) {
	for hit, err := range all.Including(x.me.Row.Recent...).Reverse().All(x.Context(), x.node) {
		if err != nil || len(hits) == s.offset+s.limit+lookAhead {
			return hits, err
		}
		if h := hit.Row.header(); (s.tag == "" || slices.Contains(h.Tags, s.tag)) && (s.author == "" || h.Author == s.author) {
			hits = append(hits, group.Hit[Header]{Object: hit.Object, Row: h})
		}
	}
	return hits, nil
}

// listArticles reads the index that is likely to be the narrowest, and filters by the other conditions.
func (x *exchange) listArticles() (any, error) {
	s, invalid := x.search()
	author, noAuthor := x.userNamed(x.URL.Query().Get("author"))
	fan, noFan := x.userNamed(x.URL.Query().Get("favorited"))
	s.tag, s.author = x.URL.Query().Get("tag"), author.Object
	var hits []group.Hit[Header]
	err := cmp.Or(invalid, noAuthor, noFan)
	switch {
	case errors.Is(err, errNotFound):
		return Listing{}, nil
	case err != nil:
	case fan.Object != "":
		hits, err = newest(x, favoritesByUser.Match(Dated{Of: fan.Object}, 1), s)
	case s.author != "":
		hits, err = newest(x, articlesByAuthor.Match(Dated{Of: s.author}, 1), s)
	case s.tag != "":
		hits, err = newest(x, articlesByTag.Match(Dated{Of: s.tag}, 1), s)
	default:
		hits, err = newest(x, articlesByTime.GlobalRange, s)
	}
	if err != nil {
		return nil, err
	}
	return x.listing(hits, s)
}

// feed merges the newest articles of all authors that the user follows.
func (x *exchange) feed() (any, error) {
	s, invalid := x.search()
	authors, err := followed.Call(x.Context(), x.node, x.me.Object)
	if err = cmp.Or(invalid, err); err != nil {
		return nil, err
	}
	var hits []group.Hit[Header]
	for _, author := range authors.Rows {
		some, err := newest(x, articlesByAuthor.Match(Dated{Of: author.User}, 1), s)
		if err != nil {
			return nil, err
		}
		hits = append(hits, some...)
	}
	slices.SortStableFunc(hits, func(a, b group.Hit[Header]) int { return b.Row.Created.Compare(a.Row.Created) })
	return x.listing(hits, s)
}

// A Listing is a page of articles.
type Listing struct {
	Articles list[ArticleView] `json:"articles"`
	Count    int               `json:"articlesCount"` // on all pages, see lookAhead
}

func (x *exchange) listing(hits []group.Hit[Header], s search) (Listing, error) {
	page := Listing{Count: len(hits)}
	for _, hit := range hits[min(s.offset, len(hits)):min(s.offset+s.limit, len(hits))] {
		view, err := x.view(readArticle.Call(x.Context(), x.node, hit.Object, By[bool]{x.me.Object, false}))
		if err == nil {
			page.Articles = append(page.Articles, view)
		} else if !errors.Is(err, group.ErrNotFound) { // it may just have been deleted
			return Listing{}, err
		}
	}
	return page, nil
}

// popularTags returns the tags of the newest articles, the most frequent first.
func (x *exchange) popularTags() (any, error) {
	hits, err := newest(x, articlesByTime.GlobalRange, search{})
	uses := map[string]int{}
	for _, hit := range hits {
		for _, tag := range hit.Row.Tags {
			uses[tag]++
		}
	}
	tags := slices.SortedFunc(maps.Keys(uses), func(a, b string) int { return cmp.Or(uses[b]-uses[a], cmp.Compare(a, b)) })
	return list[string](tags[:min(len(tags), 100)]), err
}
