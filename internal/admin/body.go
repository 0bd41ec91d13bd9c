package admin

import (
	"errors"
	"fmt"
	"io"
	"net/http"
)

// arriving is a body that is being read. It fails if there is no room for it.
type arriving struct {
	io.Reader
	stay  *stay
	bytes int64
}

func (a *arriving) Read(p []byte) (int, error) {
	n, err := a.Reader.Read(p)
	if a.bytes += int64(n); a.bytes > smallBytes && !a.stay.grow(int64(n)) {
		return n, errNoMemory
	}
	return n, err
}

// readBody reads a body of at most limit bytes. If it refuses a body, it reads and drops a part of the rest, since closing the connection while
// the caller still sends would reset it, and the caller would not get the error.
func (y *stay) readBody(r *http.Request, limit int) ([]byte, error) {
	if r.ContentLength > int64(limit) {
		if r.Header.Get("Expect") == "" { // otherwise the caller waits, and reading would tell it to send
			io.CopyN(io.Discard, r.Body, 2*MaxBodyBytes)
		}
		return nil, tooLarge(limit)
	}
	body, err := io.ReadAll(io.LimitReader(&arriving{Reader: r.Body, stay: y}, int64(limit)+1))
	switch {
	case errors.Is(err, errNoMemory):
		err = NewError(KindOverloaded, "", err)
	case err != nil:
		return nil, newError(KindInvalid, "send the whole body, without long pauses", fmt.Sprintf("the body could not be read: %v", err))
	case len(body) > limit:
		err = tooLarge(limit)
	default:
		return body, nil
	}
	y.bytes.Release()
	io.CopyN(io.Discard, r.Body, MaxBodyBytes)
	return nil, err
}

// bodyOf returns the body of an accepted request.
func bodyOf(r *http.Request) []byte {
	if y, ok := r.Context().Value(stayKey{}).(*stay); ok {
		return y.body
	}
	return nil
}
