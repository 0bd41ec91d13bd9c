package main

import (
	"cmp"
	"crypto/rand"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// An Account is a user as that user sees it.
type Account struct {
	Username string `json:"username"`
	Email    string `json:"email"`
	Bio      string `json:"bio"`
	Image    string `json:"image"`
	Token    string `json:"token"`
}

// A Profile is a user as others see it.
type Profile struct {
	Username  string `json:"username"`
	Bio       string `json:"bio"`
	Image     string `json:"image"`
	Following bool   `json:"following"`
}

func (u User) account(token string) Account { return Account{u.Name, u.Email, u.Bio, u.Image, token} }

func (x *exchange) register() (any, error) {
	l, err := form[Login](x)
	if err = cmp.Or(err, protect(&l.Password)); err != nil {
		return nil, err
	}
	return x.withNewToken(register, "user/"+rand.Text(), l)
}

func (x *exchange) logIn() (any, error) {
	l, err := form[Login](x)
	if err != nil {
		return nil, err
	}
	user, _, err := usersByEmail.Get(x.Context(), x.node, strings.ToLower(l.Email))
	if err != nil || !passwordMatches(l.Password, user.Row.Password) {
		return nil, cmp.Or(err, errUnauthorized)
	}
	return x.withNewToken(logIn, user.Object, Login{Password: user.Row.Password})
}

func (x *exchange) withNewToken(o *group.Operation[User, Login, User], user string, l Login) (Account, error) {
	token := rand.Text()
	l.Digest = digest(token)
	u, err := o.Call(x.Context(), x.node, user, l)
	return u.account(token), err
}

func (x *exchange) account() (any, error) { return x.me.Row.account(x.token), nil }

func (x *exchange) editAccount() (any, error) {
	f, err := form[AccountForm](x)
	if err = cmp.Or(err, protect(f.Password)); err != nil {
		return nil, err
	}
	f.Digest = digest(x.token)
	u, err := editAccount.Call(x.Context(), x.node, x.me.Object, f)
	return u.account(x.token), err
}

// profileOf reads each user once for a request.
func (x *exchange) profileOf(user string) (p Profile, err error) {
	if p, known := x.profiles[user]; known {
		return p, nil
	}
	u, err := getUser.Call(x.Context(), x.node, user)
	p = Profile{u.Name, u.Bio, u.Image, false}
	if err == nil && x.me.Object != "" {
		p.Following, err = isFollowing.Call(x.Context(), x.node, x.me.Object, user)
	}
	x.profiles[user] = p
	return p, err
}

func (x *exchange) profile() (any, error) { return x.profileOf(x.user.Object) }

func (x *exchange) follow() (any, error) { return x.setFollowing(follow) }

func (x *exchange) unfollow() (any, error) { return x.setFollowing(unfollow) }

func (x *exchange) setFollowing(o *group.Operation[User, string, bool]) (Profile, error) {
	following, err := o.Call(x.Context(), x.node, x.me.Object, x.user.Object)
	return Profile{x.user.Row.Name, x.user.Row.Bio, x.user.Row.Image, following}, err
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

// view takes the results of a call.
func (x *exchange) view(r Reading, err error) (ArticleView, error) {
	if err != nil {
		return ArticleView{}, err
	}
	author, err := x.profileOf(r.Author)
	return ArticleView{r.Slug, r.Title, r.Description, r.Body, r.Tags, timestamp(r.Created), timestamp(r.Updated), r.Favorited, r.Favorites, author}, err
}

func timestamp(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

// onArticle calls the request's article as the request's user.
func onArticle[A, R any](x *exchange, o *group.Operation[Article, By[A], R], arg A) (R, error) {
	return o.Call(x.Context(), x.node, x.article, By[A]{x.me.Object, arg})
}

// addToLists is onArticle for a command that adds keys to the lagging indexes. Other writes need no note: a list never has a row that is gone.
func addToLists[A any](x *exchange, o *group.Operation[Article, By[A], Reading], arg A) (Reading, error) {
	if _, err := noteRecent.Call(x.Context(), x.node, x.me.Object, x.article); err != nil {
		return Reading{}, err
	}
	return onArticle(x, o, arg)
}

func (x *exchange) publish() (any, error) {
	f, err := form[ArticleForm](x)
	if err != nil {
		return nil, err
	}
	x.article = "article/" + rand.Text()
	return x.view(addToLists(x, publish, f))
}

func (x *exchange) readArticle() (any, error) { return x.view(onArticle(x, readArticle, true)) }

func (x *exchange) editArticle() (any, error) {
	f, err := form[ArticleForm](x)
	if err != nil {
		return nil, err
	}
	return x.view(onArticle(x, editArticle, f))
}

func (x *exchange) deleteArticle() (any, error) { return onArticle(x, deleteArticle, group.None{}) }

func (x *exchange) favorite() (any, error) { return x.view(addToLists(x, favorite, true)) }

func (x *exchange) unfavorite() (any, error) { return x.view(onArticle(x, favorite, false)) }

// A CommentView is a comment as one user sees it.
type CommentView struct {
	ID        uint64  `json:"id"`
	Body      string  `json:"body"`
	CreatedAt string  `json:"createdAt"`
	UpdatedAt string  `json:"updatedAt"`
	Author    Profile `json:"author"`
}

func (x *exchange) viewComment(c Comment) (CommentView, error) {
	author, err := x.profileOf(c.Author)
	return CommentView{c.ID, c.Body, timestamp(c.Created), timestamp(c.Created), author}, err
}

func (x *exchange) addComment() (any, error) {
	f, err := form[struct{ Body string }](x)
	if err != nil {
		return nil, err
	}
	c, err := onArticle(x, addComment, f.Body)
	if err != nil {
		return nil, err
	}
	return x.viewComment(c)
}

func (x *exchange) listComments() (any, error) {
	page, err := listComments.Call(x.Context(), x.node, x.article)
	views := make(list[CommentView], len(page.Rows))
	for i := 0; i < len(views) && err == nil; i++ {
		views[i], err = x.viewComment(page.Rows[i])
	}
	return views, err
}

func (x *exchange) deleteComment() (any, error) {
	id, _ := strconv.ParseUint(x.PathValue("id"), 10, 64) // no comment has the ID 0
	return onArticle(x, deleteComment, id)
}
