package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// handler serves the API. Any process can serve any request.
func handler(node group.Caller) http.Handler {
	mux := http.NewServeMux()
	route := func(pattern string, status int, envelope string, serve endpoint) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			ctx, cancel := context.WithTimeout(r.Context(), 20*time.Second)
			defer cancel()
			r.Body = http.MaxBytesReader(w, r.Body, 256<<10)
			result, err := serve(exchange{r.WithContext(ctx), node, envelope})
			respond(w, status, envelope, result, err)
		})
	}
	route("POST /api/users", 201, "user", serveRegistration)
	route("POST /api/users/login", 200, "user", serveLogin)
	route("GET /api/user", 200, "user", withToken(getAccount, noBody))
	route("PUT /api/user", 200, "user", withToken(editAccount, accountForm))
	route("GET /api/profiles/{username}", 200, "profile", calling(getProfile, noBody))
	route("POST /api/profiles/{username}/follow", 200, "profile", calling(follow, isPost))
	route("DELETE /api/profiles/{username}/follow", 200, "profile", calling(follow, isPost))
	route("GET /api/articles", 200, "", calling(listArticles, search))
	route("GET /api/articles/feed", 200, "", calling(feed, search))
	route("POST /api/articles", 201, "article", calling(publish, form))
	route("GET /api/articles/{slug}", 200, "article", calling(getArticle, noBody))
	route("PUT /api/articles/{slug}", 200, "article", calling(editArticle, form))
	route("DELETE /api/articles/{slug}", 204, "", calling(deleteArticle, noBody))
	route("POST /api/articles/{slug}/favorite", 200, "article", calling(favorite, isPost))
	route("DELETE /api/articles/{slug}/favorite", 200, "article", calling(favorite, isPost))
	route("GET /api/articles/{slug}/comments", 200, "comments", calling(listComments, noBody))
	route("POST /api/articles/{slug}/comments", 200, "comment", calling(addComment, form))
	route("DELETE /api/articles/{slug}/comments/{id}", 204, "", calling(deleteComment, commentID))
	route("GET /api/tags", 200, "tags", calling(popularTags, noBody))
	return mux
}

// An exchange is an HTTP request with what it takes to answer it.
type exchange struct {
	*http.Request
	node     group.Caller
	envelope string // the one field of the JSON objects in the request and the response, such as "article"
}

// An endpoint returns what is sent as JSON.
type endpoint func(exchange) (any, error)

func (x exchange) token() string { return strings.TrimPrefix(x.Header.Get("Authorization"), "Token ") }

// call reads the body of a request, and calls an operation with it.
func call[B, R any](x exchange, o *group.Operation[Site, Request[B], R], read func(exchange) (B, error)) (result R, err error) {
	body, err := read(x)
	if err != nil {
		return result, err
	}
	return o.Call(x.Context(), x.node, siteName, Request[B]{digest(x.token()), time.Now(), x.PathValue("slug"), x.PathValue("username"), body})
}

func calling[B, R any](o *group.Operation[Site, Request[B], R], read func(exchange) (B, error)) endpoint {
	return func(x exchange) (any, error) { return call(x, o, read) }
}

func withToken[B any](o *group.Operation[Site, Request[B], Account], read func(exchange) (B, error)) endpoint {
	return func(x exchange) (any, error) {
		account, err := call(x, o, read)
		account.Token = x.token()
		return account, err
	}
}

func serveRegistration(x exchange) (any, error) {
	l, err := form[Login](x)
	if err = cmp.Or(err, protect(&l.Password)); err != nil {
		return nil, err
	}
	return withNewToken(x, register, l)
}

func serveLogin(x exchange) (any, error) {
	l, err := form[Login](x)
	if err != nil {
		return nil, err
	}
	hash, err := passwordHash.Call(x.Context(), x.node, siteName, Request[string]{Body: l.Email})
	if err != nil || !passwordMatches(l.Password, hash) {
		return nil, cmp.Or(err, errUnauthorized)
	}
	return withNewToken(x, logIn, Login{Email: l.Email, Password: hash})
}

func withNewToken(x exchange, o *group.Operation[Site, Request[Login], Account], l Login) (Account, error) {
	token := rand.Text()
	l.Digest = digest(token)
	account, err := o.Call(x.Context(), x.node, siteName, Request[Login]{Body: l})
	account.Token = token
	return account, err
}

func noBody(exchange) (none group.None, err error) { return none, nil }

func isPost(x exchange) (bool, error) { return x.Method == http.MethodPost, nil }

func form[F any](x exchange) (f F, err error) {
	var body map[string]json.RawMessage
	if json.NewDecoder(x.Body).Decode(&body) != nil || json.Unmarshal(body[x.envelope], &f) != nil {
		err = fmt.Errorf("%w: the body must be JSON of at most 256 KiB, with a valid %q", errInvalid, x.envelope)
	}
	return f, err
}

func accountForm(x exchange) (AccountForm, error) {
	f, err := form[AccountForm](x)
	return f, cmp.Or(err, protect(f.Password))
}

func commentID(x exchange) (uint64, error) {
	id, _ := strconv.ParseUint(x.PathValue("id"), 10, 64) // no comment has the ID 0
	return id, nil
}

func search(x exchange) (Search, error) {
	q := x.URL.Query()
	offset, badOffset := strconv.Atoi(cmp.Or(q.Get("offset"), "0"))
	limit, badLimit := strconv.Atoi(cmp.Or(q.Get("limit"), "20"))
	if badOffset != nil || badLimit != nil || offset < 0 || offset > 10_000 || limit < 1 {
		return Search{}, fmt.Errorf("%w: offset must be 0 to 10000, and limit must be positive", errInvalid)
	}
	return Search{q.Get("tag"), q.Get("author"), q.Get("favorited"), offset, min(limit, 100)}, nil
}

var statuses = map[error]int{errUnauthorized: 401, errForbidden: 403, errNotFound: 404, errInvalid: 422, group.ErrTableLimit: 422}

// explain returns the status and the message for an error. The details of an unexpected one are only logged.
func explain(err error) (int, string) {
	for known, status := range statuses {
		if errors.Is(err, known) && !errors.Is(err, group.ErrTablesFull) {
			return status, err.Error()
		}
	}
	log.Print(err)
	return http.StatusServiceUnavailable, "the service is unavailable, and a change may or may not have been made"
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
