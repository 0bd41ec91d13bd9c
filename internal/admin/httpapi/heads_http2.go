package httpapi

import (
	"context"
	"net/http"
)

// streamBytes is about the memory of a stream of HTTP/2 without its head: goroutines and the buffer of its answer.
const streamBytes = 16 << 10

// A meteredStream counts the head of a request over HTTP/2 whenever no stay does. The stream keeps its head until the caller has taken the whole answer,
// which can be minutes after the handler has returned. Its connection does not count that, because it may carry accepted requests at the same time.
type meteredStream struct {
	headHolder
	size  int64
	ended bool // guarded by heads.mu
}

type streamKey struct{}

// meterStream begins to count a request, unless it is one of HTTP/1 or of the program's own server.
func meterStream(w http.ResponseWriter, r *http.Request) *http.Request {
	conn := meterFor(r)
	//lint:ignore SA1019 the request's context ends with its handler, and only this tells when the stream has ended
	notifier, notifies := w.(http.CloseNotifier)
	if !isHTTP2(r) || !notifies {
		return r
	}
	s := &meteredStream{headHolder: headHolder{conn: conn}, size: headBytes(r) + streamBytes}
	s.count()
	ended := notifier.CloseNotify()
	go func() { // it ends with the connection at the latest
		<-ended
		conn.heads.mu.Lock()
		defer conn.heads.mu.Unlock()
		s.ended = true
		s.hold(0)
	}()
	return r.WithContext(context.WithValue(r.Context(), streamKey{}, s))
}

// streamOf returns nil if meterStream has not counted the request.
func streamOf(r *http.Request) *meteredStream {
	s, _ := r.Context().Value(streamKey{}).(*meteredStream)
	return s
}

// admitted is called when a stay counts the head. Whenever it counts here again, it is in the pool of accepted
// requests, where strangers cannot push it out. s may be nil.
func (s *meteredStream) admitted() {
	if s == nil {
		return
	}
	s.conn.update(func() {
		s.hold(0)
		s.markAccepted()
	})
}

// count makes the head count here, because no stay does. s may be nil.
func (s *meteredStream) count() {
	if s == nil {
		return
	}
	s.conn.update(func() {
		if !s.ended {
			s.hold(s.size)
		}
	})
}
