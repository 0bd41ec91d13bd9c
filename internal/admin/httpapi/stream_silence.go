package httpapi

import (
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

var errSilentStream = errors.New("the stream has been silent for too long")

// silence applies callstream.MaxDelay to clients of releases up to 7, which do not say when they sent a request. A
// request that the network or a pause of this process has held up arrives after a silence. So such a client's stream
// ends when it has been silent for that long, and the client opens another. A stream with watches or queries stays
// open for as long as it gets beats, since they would have to start again, and a long query would never finish.
type silence struct {
	opened time.Time    // zero if the client sends callstream.Request.Sent
	since  atomic.Int64 // when the silence began, as a time.Duration after opened
	reads  atomic.Int32 // watches and queries that are running
}

func (s *silence) begin(r *http.Request) {
	if r.Header.Get(callstream.SentHeader) == "" {
		s.opened = time.Now()
	}
}

// isTooLong reports whether the stream must end.
func (s *silence) isTooLong() bool {
	return !s.opened.IsZero() && time.Since(s.opened)-time.Duration(s.since.Load()) > callstream.MaxDelay
}

// interrupt notes a sign of life. It returns false if that comes too late.
func (s *silence) interrupt() bool {
	if s.opened.IsZero() {
		return true
	}
	now := time.Since(s.opened)
	if now-time.Duration(s.since.Load()) > callstream.MaxDelay {
		return false
	}
	s.since.Store(int64(now))
	return true
}

// beat is called before each beat. It returns false if the stream must end.
func (s *silence) beat() bool {
	if s.reads.Load() > 0 {
		return s.interrupt()
	}
	return !s.isTooLong()
}
