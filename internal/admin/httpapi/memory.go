package httpapi

import (
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/jsoninput"
	"github.com/raftfleet/raftfleet/internal/base/quota"
)

const (
	// maxMemory is what all requests together may hold: their bodies, commands and results, and the calls that are under way.
	maxMemory = 256 << 20
	// httpCallBytes is about the memory of a call over HTTP: goroutines, buffers, and data of up to smallBytes.
	httpCallBytes = 48 << 10
	// smallBytes is the size up to which a head, a body, a command or a result does not count by itself.
	smallBytes = 16 << 10
)

var errNoMemory = fmt.Errorf("the node's memory for requests has no room for this caller now: %w", group.ErrOverloaded)

// crowded reports whether half of the room for calls is used.
func (s *Server) crowded() bool { return s.memory.Crowded() || s.calls.Crowded() }

// grow counts bytes, and reports whether there is room for them.
func (y *stay) grow(bytes int64) bool {
	if bytes == 0 || y.bytes.Take(bytes) {
		return true
	}
	y.server.options.Refusals.Add(time.Now(), y.user, quota.Memory)
	return false
}

func (s *Server) undelivered(u quota.User) {
	if s.options.OnUndelivered != nil {
		s.options.OnUndelivered(u.Group)
	}
}

// hasRoom reports whether grow would succeed now. It counts nothing, so a caller that only announces bytes takes none.
func (y *stay) hasRoom(bytes int64) bool {
	probe := stay{server: y.server, user: y.user, bytes: y.bytes.Empty()}
	defer probe.bytes.Release()
	return probe.grow(bytes)
}

// headBytes returns about the memory of the URL and the header of a request.
func headBytes(r *http.Request) int64 {
	size := 3*len(r.RequestURI) + len(r.Host) // as it came, parsed, and as an argument
	for name := range r.Trailer {
		size += fieldBytes + len(name)
	}
	for name, values := range r.Header {
		for _, v := range values {
			size += fieldBytes + len(name) + len(v)
		}
	}
	return int64(size)
}

var _ jsoninput.Meter = (*stay)(nil)

// Encoded implements jsoninput.Meter.
func (y *stay) Encoded(bytes int) error {
	if y.encoded += bytes; y.encoded > smallBytes && !y.grow(int64(bytes)) {
		return errNoMemory
	}
	return nil
}

// Convert implements jsoninput.Meter.
func (y *stay) Convert(result []byte, toJSON func([]byte) ([]byte, error)) ([]byte, error) {
	if !y.watch {
		return y.convert(result, toJSON)
	}
	y.sent()
	if len(result) == 0 {
		return toJSON(result)
	}
	c := y.server.conversions.join(result)
	c.once.Do(func() {
		c.holder = stay{server: y.server, user: y.user, bytes: y.server.memory.For(y.user)}
		c.json, c.err = c.holder.convert(result, toJSON)
	})
	y.shown = c
	return c.json, c.err
}

func (y *stay) convert(result []byte, toJSON func([]byte) ([]byte, error)) ([]byte, error) {
	if len(result) > smallBytes && !y.grow(int64(len(result))) {
		y.server.undelivered(y.user)
		return nil, errNoMemory
	}
	defer jsoninput.AdmitResult(len(result))()
	b, err := toJSON(result)
	if len(b) > 4*smallBytes && !y.grow(int64(cap(b))) {
		y.server.undelivered(y.user)
		return nil, errNoMemory
	}
	return b, err
}

// sent is called when a watch no longer needs its result.
func (y *stay) sent() {
	if y.shown != nil {
		y.server.conversions.leave(y.shown)
		y.shown = nil
	}
}

// conversions has the results that watches are sending. The watchers of a query get the same bytes from the node, so they share their JSON too.
type conversions struct {
	mu       sync.Mutex
	byResult map[*byte]*conversion
}

type conversion struct {
	result  *byte // the first
	watches int   // guarded by conversions.mu

	once   sync.Once
	holder stay
	json   []byte
	err    error
}

func (all *conversions) join(result []byte) *conversion {
	all.mu.Lock()
	defer all.mu.Unlock()
	c := all.byResult[&result[0]]
	if c == nil {
		c = &conversion{result: &result[0]}
		all.byResult[c.result] = c
	}
	c.watches++
	return c
}

func (all *conversions) leave(c *conversion) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if c.watches--; c.watches == 0 {
		delete(all.byResult, c.result)
		c.holder.bytes.Release()
	}
}
