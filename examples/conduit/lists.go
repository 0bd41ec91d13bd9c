package main

import (
	"cmp"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/group"
)

// A Search selects articles. An empty text matches all.
type Search struct {
	Tag, Author, Favorited string
	Offset, Limit          int
}

// A Listing is a page of articles, the newest first.
type Listing struct {
	Articles list[ArticleView] `json:"articles"`
	Count    int               `json:"articlesCount"` // on all pages
}

// listArticles reads through the index that is likely to be the narrowest, and filters by the other conditions.
var listArticles = query("articles", everyone, func(v visit, s Search) (Listing, error) {
	author, _, noAuthor := usersByName.In(v.m).Get(strings.ToLower(s.Author)) // an unknown user has the ID 0, which no row has
	fan, _, noFan := usersByName.In(v.m).Get(strings.ToLower(s.Favorited))
	matches := func(a Article) bool {
		return (s.Tag == "" || slices.Contains(a.Tags, s.Tag)) && (s.Author == "" || a.Author == author.ID)
	}
	switch err := cmp.Or(noAuthor, noFan); {
	case err != nil:
		return Listing{}, err
	case s.Favorited != "":
		return v.favoritesOf(fan, matches, s)
	case s.Author != "" && s.Tag != "":
		return listing(v, articlesByAuthor.In(v.m).Only(author.ID).Filter(matches), s)
	case s.Author != "":
		return listing(v, articlesByAuthor.In(v.m).Only(author.ID), s)
	case s.Tag != "":
		return listing(v, articlesByTag.In(v.m).Only(s.Tag), s)
	}
	return listing(v, articles.In(v.m).Range, s)
})

func listing[K any](v visit, all group.Range[K, Article], s Search) (Listing, error) {
	count, uncounted := all.Count()
	page, err := collect(all.Reverse().Skip(s.Offset).Take(s.Limit), v.summary)
	return Listing{page, count}, cmp.Or(uncounted, err)
}

func (v visit) favoritesOf(fan User, matches func(Article) bool, s Search) (Listing, error) {
	all, err := collect(favorites.In(v.m).Match(Link{User: fan.ID}, 1), func(l Link) (Article, error) {
		a, _, err := articles.In(v.m).Get(l.To) // it is zero if the article is deleted, and sweep has not got this far
		return a, err
	})
	if err != nil {
		return Listing{}, err
	}
	all = slices.DeleteFunc(all, func(a Article) bool { return a.ID == 0 || !matches(a) })
	return v.newest(all, len(all), s)
}

// feed merges the newest articles of all authors that the user follows.
var feed = query("feed", members, func(v visit, s Search) (Listing, error) {
	total := 0
	byAuthor, err := collect(follows.In(v.m).Match(Link{User: v.me.ID}, 1), func(l Link) (list[Article], error) {
		all := articlesByAuthor.In(v.m).Only(l.To)
		count, uncounted := all.Count()
		total += count
		some, err := collect(all.Reverse().Take(s.Offset+s.Limit), func(a Article) (Article, error) { return a, nil })
		return some, cmp.Or(uncounted, err)
	})
	if err != nil {
		return Listing{}, err
	}
	return v.newest(slices.Concat(byAuthor...), total, s)
})

// newest returns the page of a search from articles in any order.
func (v visit) newest(all []Article, total int, s Search) (Listing, error) {
	slices.SortFunc(all, func(a, b Article) int { return cmp.Compare(b.ID, a.ID) })
	page := Listing{Count: total}
	for _, a := range all[min(s.Offset, len(all)):min(s.Offset+s.Limit, len(all))] {
		view, err := v.summary(a)
		if err != nil {
			return Listing{}, err
		}
		page.Articles = append(page.Articles, view)
	}
	return page, nil
}
