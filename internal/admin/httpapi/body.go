package httpapi

import (
	"errors"
	"fmt"
	"io"
	"net/http"
)

// arriving is a body that is being read. It fails if there is no room for it.
type arriving struct {
	io.Reader
	free  int64 // so many bytes need no room
	grow  func(bytes int64) bool
	bytes int64
}

func (a *arriving) Read(p []byte) (int, error) {
	n, err := a.Reader.Read(p)
	if a.bytes += int64(n); a.bytes > a.free && !a.grow(int64(n)) {
		return 0, errNoMemory
	}
	return n, err
}

// readBody reads a body of at most limit bytes. After an error, see dropBody.
func (y *stay) readBody(r *http.Request, limit int) ([]byte, error) {
	if r.ContentLength > int64(limit) {
		return nil, tooLarge(limit)
	}
	if isHTTP2(r) && r.ContentLength == 0 { // HTTP/2 has no http.NoBody
		return nil, nil
	}
	if isHTTP2(r) { // the request has no place yet, and the limit of connections does not limit streams
		waiting := stay{server: y.server, user: y.user, bytes: y.bytes.Empty()}
		defer waiting.bytes.Release()
		if !waiting.grow(streamBytes + min(headBytes(r), smallBytes) + smallBytes) {
			return nil, NewError(KindOverloaded, "", errNoMemory)
		}
	}
	var body []byte
	err := errNoMemory
	if r.ContentLength <= smallBytes || y.hasRoom(r.ContentLength) { // else it would be collected only to be dropped
		body, err = io.ReadAll(io.LimitReader(&arriving{Reader: r.Body, free: smallBytes, grow: y.grow}, int64(limit)+1))
	}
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
	return nil, err
}

// dropBody sends a refusal that was written, and then reads a part of what is left of a large body. Most callers stop sending when they see the
// refusal. Others read it only after they have sent all, and closing their connection would reset it.
func dropBody(w http.ResponseWriter, r *http.Request, status int) {
	if r.ProtoMajor == 1 && (status == http.StatusRequestEntityTooLarge || status == http.StatusTooManyRequests) && (r.ContentLength < 0 || r.ContentLength > smallBytes) {
		http.NewResponseController(w).Flush() // an error means that the caller has gone
		io.CopyN(io.Discard, r.Body, 2*MaxBodyBytes)
	}
}

// bodyOf returns the body of an accepted request.
func bodyOf(r *http.Request) []byte {
	if y, ok := r.Context().Value(stayKey{}).(*stay); ok {
		return y.body
	}
	return nil
}
