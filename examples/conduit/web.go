package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net/http"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// An audience says who may use a route.
type audience int

const (
	guests audience = iota // a token is ignored, since it may have expired
	everyone
	members
)

// handler serves the API. Any process can serve any request.
func handler(node group.Caller) http.Handler {
	mux := http.NewServeMux()
	route := func(pattern string, who audience, status int, envelope string, serve func(*exchange) (any, error)) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			ctx, cancel := context.WithTimeout(r.Context(), 20*time.Second)
			defer cancel()
			r.Body = http.MaxBytesReader(w, r.Body, 256<<10)
			x := &exchange{Request: r.WithContext(ctx), node: node, envelope: envelope, profiles: map[string]Profile{}}
			var result any
			err := cmp.Or(x.authenticate(who), x.lookUpPath())
			if err == nil {
				result, err = serve(x)
			}
			respond(w, status, envelope, result, err)
		})
	}
	route("POST /api/users", guests, 201, "user", (*exchange).register)
	route("POST /api/users/login", guests, 200, "user", (*exchange).logIn)
	route("GET /api/user", members, 200, "user", (*exchange).account)
	route("PUT /api/user", members, 200, "user", (*exchange).editAccount)
	route("GET /api/profiles/{username}", everyone, 200, "profile", (*exchange).profile)
	route("POST /api/profiles/{username}/follow", members, 200, "profile", (*exchange).follow)
	route("DELETE /api/profiles/{username}/follow", members, 200, "profile", (*exchange).unfollow)
	route("GET /api/articles", everyone, 200, "", (*exchange).listArticles)
	route("GET /api/articles/feed", members, 200, "", (*exchange).feed)
	route("POST /api/articles", members, 201, "article", (*exchange).publish)
	route("GET /api/articles/{slug}", everyone, 200, "article", (*exchange).readArticle)
	route("PUT /api/articles/{slug}", members, 200, "article", (*exchange).editArticle)
	route("DELETE /api/articles/{slug}", members, 204, "", (*exchange).deleteArticle)
	route("POST /api/articles/{slug}/favorite", members, 200, "article", (*exchange).favorite)
	route("DELETE /api/articles/{slug}/favorite", members, 200, "article", (*exchange).unfavorite)
	route("GET /api/articles/{slug}/comments", everyone, 200, "comments", (*exchange).listComments)
	route("POST /api/articles/{slug}/comments", members, 200, "comment", (*exchange).addComment)
	route("DELETE /api/articles/{slug}/comments/{id}", members, 204, "", (*exchange).deleteComment)
	route("GET /api/tags", everyone, 200, "tags", (*exchange).popularTags)
	return mux
}

// An exchange is an HTTP request with what it takes to answer it.
type exchange struct {
	*http.Request
	node     group.Caller
	envelope string // the one field of the JSON objects in the request and the response, such as "article"
	token    string
	me       group.Hit[User] // zero for a guest
	// What the path names, if anything.
	user     group.Hit[User]
	article  string
	profiles map[string]Profile // by object
}

// authenticate sets x.me. A lookup in a unique index is never stale, so a revoked token stops working at once.
func (x *exchange) authenticate(who audience) error {
	x.token = strings.TrimPrefix(x.Header.Get("Authorization"), "Token ")
	if who == guests || who == everyone && x.token == "" {
		return nil
	}
	session, valid, err := sessionsByDigest.Get(x.Context(), x.node, digest(x.token))
	if !valid {
		return cmp.Or(err, errUnauthorized)
	}
	x.me.Object = session.Object
	x.me.Row, err = getUser.Call(x.Context(), x.node, session.Object)
	return err
}

func (x *exchange) lookUpPath() (err error) {
	if slug := x.PathValue("slug"); slug != "" {
		hit, err := found(articlesBySlug.Get(x.Context(), x.node, slug))
		x.article = hit.Object
		return err
	}
	x.user, err = x.userNamed(x.PathValue("username"))
	return err
}

// userNamed returns nobody for "".
func (x *exchange) userNamed(name string) (nobody group.Hit[User], err error) {
	if name == "" {
		return nobody, nil
	}
	return found(usersByName.Get(x.Context(), x.node, strings.ToLower(name)))
}

func form[F any](x *exchange) (f F, err error) {
	var body map[string]json.RawMessage
	if json.NewDecoder(x.Body).Decode(&body) != nil || json.Unmarshal(body[x.envelope], &f) != nil {
		err = fmt.Errorf("%w: the body must be JSON of at most 256 KiB, with a valid %q", errInvalid, x.envelope)
	}
	return f, err
}

var statuses = map[error]int{errUnauthorized: 401, errForbidden: 403, errNotFound: 404, errInvalid: 422}

// explain returns the status and the message for an error. The details of an unexpected one are only logged.
func explain(err error) (int, string) {
	if errors.Is(err, group.ErrDuplicate) {
		return http.StatusUnprocessableEntity, "the username, email or slug is taken"
	}
	for known, status := range statuses {
		if errors.Is(err, known) {
			return status, err.Error()
		}
	}
	log.Print(err)
	status, _ := group.HTTPStatus(err)
	return status, http.StatusText(status)
}

func respond(w http.ResponseWriter, status int, envelope string, result any, err error) {
	if err != nil {
		var message string
		status, message = explain(err)
		envelope, result = "errors", map[string][]string{"body": {message}}
	}
	if envelope != "" {
		result = map[string]any{envelope: result}
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	if status != http.StatusNoContent {
		json.NewEncoder(w).Encode(result)
	}
}

// A list is a slice that is never null in JSON.
type list[T any] []T

func (l list[T]) MarshalJSON() ([]byte, error) { return json.Marshal(append([]T{}, l...)) }
