package admin

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
)

const (
	// maxBodies is how much memory the bodies of all requests together may use. Thousands of requests can be under way, and most of them
	// are not counted as concurrent before their body has arrived. Bodies that are no argument of an operation are refused beyond a quarter of it.
	maxBodies = 256 << 20
	// smallBody is how much of each body is read in any case, so that large ones do not keep small requests out.
	smallBody = 16 << 10
)

// bodies counts the bytes of all bodies that are in memory.
type bodies struct {
	limit int64 // maxBodies
	bytes atomic.Int64
}

// arriving is a body that is being read. It fails if there is no room for it.
type arriving struct {
	io.Reader
	all   *bodies
	bytes int64
	limit int64 // for all bodies together
}

var errNoRoom = errors.New("there is no room for the body")

func (a *arriving) Read(p []byte) (int, error) {
	n, err := a.Reader.Read(p)
	a.bytes += int64(n)
	if a.all.bytes.Add(int64(n)) > a.limit && a.bytes > smallBody {
		return n, errNoRoom
	}
	return n, err
}

// read reads a body of at most limit bytes. The caller calls release when the request is done. If it refuses a body, it reads and drops a
// part of the rest, since closing the connection while the caller still sends would reset it, and the caller would not get the error.
func (b *bodies) read(r *http.Request, limit int) (body []byte, release func(), err error) {
	if r.ContentLength > int64(limit) {
		if r.Header.Get("Expect") == "" { // otherwise the caller waits, and reading would tell it to send
			io.CopyN(io.Discard, r.Body, 2*MaxBodyBytes)
		}
		return nil, func() {}, tooLarge(limit)
	}
	a := &arriving{Reader: r.Body, all: b, limit: b.limit}
	if limit < MaxBodyBytes { // even a token for reading can send these
		a.limit /= 4
	}
	release = func() { b.bytes.Add(-a.bytes) }
	body, err = io.ReadAll(io.LimitReader(a, int64(limit)+1))
	switch {
	case errors.Is(err, errNoRoom):
		release()
		io.CopyN(io.Discard, r.Body, MaxBodyBytes)
		return nil, func() {}, newError(KindOverloaded, "", "the node holds too many large requests already")
	case err != nil:
		err = newError(KindInvalid, "send the whole body, without long pauses", fmt.Sprintf("the body could not be read: %v", err))
	case len(body) > limit:
		io.CopyN(io.Discard, r.Body, MaxBodyBytes)
		err = tooLarge(limit)
	}
	return body, release, err
}

type bodyKey struct{}

// bodyOf returns the body of an accepted request.
func bodyOf(r *http.Request) []byte {
	b, _ := r.Context().Value(bodyKey{}).([]byte)
	return b
}
