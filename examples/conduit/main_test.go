package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
)

func init() { iterations = 10 }

func TestConduitIsShort(t *testing.T) {
	files, _ := filepath.Glob("*.go")
	n := 0
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasSuffix(file, "_test.go") {
			n += len(regexp.MustCompile(`(?m)^\t*[^\s/]`).FindAll(text, -1))
		}
	}
	if n > 700 {
		t.Errorf("%d lines of code", n)
	}
}

// A client sends requests with one token.
type client struct {
	t     *testing.T
	fleet *grouptest.Fleet
	token string
}

// An answer has the fields of all responses.
type answer struct {
	User          Account
	Profile       Profile
	Article       ArticleView
	Articles      []ArticleView
	ArticlesCount int
	Comment       CommentView
	Comments      []CommentView
	Tags          []string
}

func newGuest(t *testing.T) client {
	f := grouptest.NewFleet(t, sites)
	f.Advance(time.Since(f.Now())) // the web server's clock decides whether a session has expired
	return client{t: t, fleet: f}
}

// send takes a request as "METHOD PATH BODY".
func (c client) send(status int, request string) (a answer) {
	c.t.Helper()
	parts := append(strings.SplitN(request, " ", 3), "")
	r, w := httptest.NewRequest(parts[0], "/api"+parts[1], strings.NewReader(parts[2])), httptest.NewRecorder()
	if c.token != "" {
		r.Header.Set("Authorization", "Token "+c.token)
	}
	handler(c.fleet).ServeHTTP(w, r)
	if w.Code != status || strings.Contains(w.Body.String(), "null") || status != 204 && json.Unmarshal(w.Body.Bytes(), &a) != nil {
		c.t.Fatalf("%.200s: %d %s, want %d", request, w.Code, w.Body, status)
	}
	return a
}

func (c client) signUp(name string) client {
	c.token = c.send(201, fmt.Sprintf(`POST /users {"user": {"username": %q, "email": "%[1]s@example.com", "password": "open sesame"}}`, name)).User.Token
	return c
}

func (c client) publish(title, tags string) string {
	return c.send(201, fmt.Sprintf(`POST /articles {"article": {"title": %q, "description": "d", "body": "b", "tagList": [%s]}}`, title, tags)).Article.Slug
}

func (c client) lists(path, want string) {
	c.t.Helper()
	a, got := c.send(200, "GET "+path), ""
	for _, article := range a.Articles {
		got += article.Title + " "
	}
	if got += fmt.Sprint("of ", a.ArticlesCount); got != want {
		c.t.Errorf("%s lists %q, want %q", path, got, want)
	}
}

func TestAccountsAndSessions(t *testing.T) {
	guest := newGuest(t)
	eve, other := guest.signUp("eve"), guest
	guest.send(422, `POST /users {"user": {"username": "EVE", "email": "new@example.com", "password": "open sesame"}}`)
	guest.send(422, `POST /users {"user": {"username": "al", "email": "al@example.com", "password": "short"}}`)
	guest.send(422, `POST /users {"user": {"username": "al", "email": "al@example.com"}}`)
	guest.send(422, `POST /users {"user": 1}`)
	guest.send(401, `POST /users/login {"user": {"email": "eve@example.com", "password": "open barley"}}`)
	guest.send(401, `POST /users/login {"user": {"email": "al@example.com", "password": ""}}`)
	guest.send(401, "GET /user")
	other.token = guest.send(200, `POST /users/login {"user": {"email": "EVE@example.com", "password": "open sesame"}}`).User.Token
	other.send(200, `PUT /user {"user": {"username": "eva", "bio": "hello"}}`)
	if u := eve.send(200, `PUT /user {"user": {"password": "open barley"}}`).User; u != (Account{"eva", "eve@example.com", "hello", "", eve.token}) {
		t.Errorf("the account is %+v", u)
	}
	other.send(401, "GET /user")
	eve.send(200, "GET /user")
	guest.send(401, `POST /users/login {"user": {"email": "eve@example.com", "password": "open sesame"}}`)
	guest.send(200, `POST /users/login {"user": {"email": "eve@example.com", "password": "open barley"}}`)
	guest.send(404, "GET /profiles/eve")

	late := Request[group.None]{Session: digest(eve.token), Time: guest.fleet.Now().Add(sessionLifetime + time.Hour)}
	if _, err := getAccount.Call(t.Context(), guest.fleet, siteName, late); !errors.Is(err, errUnauthorized) {
		t.Errorf("an expired session: %v", err)
	}
}

func TestListsOfArticles(t *testing.T) {
	guest := newGuest(t)
	guest.lists("/articles", "of 0")
	ann, bob, eve := guest.signUp("ann"), guest.signUp("bob"), guest.signUp("eve")
	a, b := ann.publish("A", `"go", "raft", "go"`), bob.publish("B", `"go"`)
	ann.publish("C", "")
	eve.publish("D", `"raft", "go"`)
	for _, path := range []string{"/articles/" + a + "/favorite", "/articles/" + b + "/favorite", "/profiles/ann/follow", "/profiles/bob/follow"} {
		guest.send(401, "POST "+path)
		eve.send(200, "POST "+path)
	}
	for path, want := range map[string]string{
		"": "D C B A of 4", "?offset=1&limit=2": "C B of 4", "?offset=9": "of 4", "?tag=go": "D B A of 3", "?tag=g": "of 0",
		"?author=ann": "C A of 2", "?author=ann&tag=raft": "A of 1", "?author=nobody": "of 0",
		"?favorited=eve": "B A of 2", "?favorited=eve&tag=raft": "A of 1", "/feed": "C B A of 3", "/feed?offset=1&limit=1": "B of 3",
	} {
		eve.lists("/articles"+path, want)
	}
	guest.send(422, "GET /articles?offset=-1")
	guest.send(401, "GET /articles/feed")
	if seen := eve.send(200, "GET /articles/"+a).Article; !seen.Favorited || seen.FavoritesCount != 1 || !seen.Author.Following || seen.Body != "b" {
		t.Errorf("the article is %+v", seen)
	}
	eve.send(200, "DELETE /profiles/ann/follow")
	eve.lists("/articles/feed", "B of 1")
	ann.send(204, "DELETE /articles/"+a)
	eve.lists("/articles?favorited=eve", "B of 1")
	eve.lists("/articles?tag=raft", "D of 1")
	if tags := guest.send(200, "GET /tags").Tags; fmt.Sprint(tags) != "[go raft]" {
		t.Errorf("the tags are %v", tags)
	}
}

var leftovers = group.QueryWithMeta(sites, "leftovers", func(m group.Meta, _ *Site, _ group.None) (int, error) {
	c, err := comments.In(m).Count()
	f, unread := favorites.In(m).Count()
	return c + f, errors.Join(err, unread)
})

func TestOnlyAuthorsChangeWhatTheyWrote(t *testing.T) {
	guest := newGuest(t)
	ann, eve := guest.signUp("ann"), guest.signUp("eve")
	ann.send(422, `POST /articles {"article": {"title": "No body", "description": "d"}}`)
	old := "/articles/" + ann.publish("Old", "")
	eve.send(403, "PUT "+old+` {"article": {"title": "Mine"}}`)
	eve.send(403, "DELETE "+old)
	path := "/articles/" + ann.send(200, "PUT "+old+` {"article": {"title": "¡A new title!"}}`).Article.Slug
	if guest.send(404, "GET "+old); path != "/articles/a-new-title-1" {
		t.Errorf("the path is %s", path)
	}
	first := fmt.Sprint(path, "/comments/", eve.send(200, "POST "+path+`/comments {"comment": {"body": "first"}}`).Comment.ID)
	eve.send(200, "POST "+path+`/comments {"comment": {"body": "second"}}`)
	eve.send(200, "POST "+path+"/favorite")
	ann.send(403, "DELETE "+first)
	eve.send(204, "DELETE "+first)
	eve.send(404, "DELETE "+first)
	if left := guest.send(200, "GET "+path+"/comments").Comments; len(left) != 1 || left[0].Body != "second" {
		t.Errorf("the comments are %+v", left)
	}
	ann.send(204, "DELETE "+path)
	undelivered := guest.fleet.Deliver()
	if n, err := leftovers.Call(t.Context(), guest.fleet, siteName, group.None{}); n != 0 || err != nil || undelivered != nil {
		t.Errorf("%d rows are left of the article: %v, %v", n, err, undelivered)
	}
}
