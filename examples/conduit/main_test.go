package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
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
	if n > 750 {
		t.Errorf("%d lines of code", n)
	}
}

// A client sends requests with one token.
type client struct {
	t     *testing.T
	fleet *grouptest.Fleet
	node  group.Caller // if it is not nil, it takes the place of fleet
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
	return client{t: t, fleet: grouptest.NewFleet(t, users, articles)}
}

// send takes a request as "METHOD PATH BODY".
func (c client) send(status int, request string) (a answer) {
	c.t.Helper()
	parts := append(strings.SplitN(request, " ", 3), "")
	r, w := httptest.NewRequest(parts[0], "/api"+parts[1], strings.NewReader(parts[2])), httptest.NewRecorder()
	if c.token != "" {
		r.Header.Set("Authorization", "Token "+c.token)
	}
	handler(cmp.Or(c.node, group.Caller(c.fleet))).ServeHTTP(w, r)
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
	c.fleet.Advance(time.Second)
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

	al := guest.signUp("eve2")
	al.send(422, `PUT /user {"user": {"username": "Eva", "email": "free@example.com"}}`)
	al.send(422, `PUT /user {"user": {"email": "eve@example.com"}}`)
	guest.signUp("free")
	eve.send(200, `PUT /user {"user": {"email": "eva@example.com"}}`)
	al.send(200, `PUT /user {"user": {"username": "eve", "email": "eve@example.com"}}`)
	long := strings.Repeat("x", 5000)
	guest.send(404, "GET /profiles/"+long)
	guest.send(404, "GET /articles/"+long)
	guest.lists("/articles?tag="+long, "of 0")

	guest.fleet.Advance(sessionLifetime + time.Hour)
	eve.send(401, "GET /user")
	eve.send(200, `POST /users/login {"user": {"email": "eva@example.com", "password": "open barley"}}`)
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

func TestOnlyAuthorsChangeWhatTheyWrote(t *testing.T) {
	guest := newGuest(t)
	ann, eve := guest.signUp("ann"), guest.signUp("eve")
	ann.send(422, `POST /articles {"article": {"title": "No body", "description": "d"}}`)
	old := "/articles/" + ann.publish("Old", "")
	eve.send(403, "PUT "+old+` {"article": {"title": "Mine"}}`)
	eve.send(403, "DELETE "+old)
	path := "/articles/" + ann.send(200, "PUT "+old+` {"article": {"title": "¡A new title!"}}`).Article.Slug
	if guest.send(404, "GET "+old); !strings.HasPrefix(path, "/articles/a-new-title-") {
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
	eve.send(404, "POST "+path+"/favorite")
	if left, err := guest.fleet.GroupNames(t.Context(), "article", group.Filter{}, 10); len(left) > 0 || err != nil {
		t.Errorf("the articles %v are left: %v", left, err)
	}
}

// Only the indexes of real nodes lag.
func TestUsersReadTheirOwnWritesOnAnyNode(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		f := fleettest.Start(t, 3, users, articles)
		writer := client{t: t, node: f.Node(0)}.signUp("ann")
		reader := client{t: t, node: f.Node(1), token: writer.token}
		slug := writer.send(201, `POST /articles {"article": {"title": "A", "description": "d", "body": "b", "tagList": ["go"]}}`).Article.Slug
		reader.lists("/articles?tag=go", "A of 1")
		writer.send(200, "POST /articles/"+slug+"/favorite")
		reader.lists("/articles?favorited=ann", "A of 1")
		writer.send(204, "DELETE /articles/"+slug)
		reader.lists("/articles", "of 0")
	})
}
