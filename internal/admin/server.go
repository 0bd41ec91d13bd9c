package admin

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

const (
	readTimeout   = 15 * time.Second // time limit of a request that changes nothing
	changeTimeout = 60 * time.Second // time limit of a request that changes something
	longestChange = time.Hour        // the most that TimeoutHeader allows for it: a large state takes time to move
	eventWait     = 25 * time.Second // how long a request waits for events
)

// Server serves the API of one node.
type Server struct {
	node    Node
	options Options
	log     *slog.Logger
	guard   atomic.Pointer[guard]
	metrics *metrics
	handler http.Handler
	slots   chan struct{} // one for each concurrent request, without those that have slots of their own
	calls   chan struct{} // one for each concurrent command or query: groups without a quorum must not prevent a diagnosis
	waits   chan struct{} // one for each wait for events
	watches chan struct{} // one for each watch, and for each command that waits
	follows chan struct{} // one for each open console: watchers must not lock operators out
	backups chan struct{} // one for each backup or restore

	connections *connections
	bodies      bodies
	pages       *live

	life context.Context // ends with Shutdown, which ends the waits for events
	end  context.CancelFunc

	mu       sync.Mutex
	stopped  bool
	listener net.Listener
	http     *http.Server
	served   chan struct{} // closed when serving has ended
}

// NewServer returns a server that does not listen yet. It registers the metrics, and Shutdown unregisters them.
func NewServer(node Node, o Options) (*Server, error) {
	if node == nil {
		return nil, errors.New("admin: a server needs a node")
	}
	if err := o.Validate(); err != nil {
		return nil, err
	}
	o = o.withDefaults()
	m, err := newMetrics(node, o)
	if err != nil {
		return nil, err
	}
	s := &Server{
		node: node, options: o, log: o.Logger, metrics: m,
		slots: make(chan struct{}, o.MaxConcurrent), calls: make(chan struct{}, o.MaxConcurrent),
		waits: make(chan struct{}, o.MaxConcurrent/4), follows: make(chan struct{}, 2*o.MaxConcurrent), backups: make(chan struct{}, maxBackups),
		watches: make(chan struct{}, o.watchesWithin(openFileLimit())), bodies: bodies{limit: maxBodies},
	}
	s.connections = newConnections(func() int { return connectionsPerRequest*o.MaxConcurrent + len(s.watches) })
	s.guard.Store(newGuard(o))
	s.life, s.end = context.WithCancel(context.Background())
	s.pages = newLive(s.life, node.Questions(), o.MaxConcurrent, o.Logger)
	s.handler = s.routes()
	return s, nil
}

// Handler returns the API for a program that serves it itself. The handler checks the token, the host name and the origin.
func (s *Server) Handler() http.Handler { return s.handler }

// Start serves until Shutdown. It returns when the server listens.
func (s *Server) Start() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.stopped:
		return errors.New("admin: the server was shut down: make another one")
	case s.http != nil:
		return errors.New("admin: the server was started before")
	}
	l, err := s.options.listen()
	if err != nil {
		return err
	}
	s.listener = l
	if cap(s.watches) < s.options.MaxWatches {
		s.log.Warn("the limit of open files allows fewer watches than configured: raise it, for example with LimitNOFILE", "watches", cap(s.watches), "configured", s.options.MaxWatches, "open_files", openFileLimit())
	}
	if c := s.options.TLS; c != nil {
		c = c.Clone()
		if len(c.NextProtos) == 0 {
			c.NextProtos = []string{"h2", "http/1.1"}
		}
		l = tls.NewListener(l, c)
	}
	s.http = &http.Server{
		Handler:           s.handler,
		ReadHeaderTimeout: 10 * time.Second,
		IdleTimeout:       2 * time.Minute,
		WriteTimeout:      maxProfile + time.Minute, // longer than any request; it ends callers that do not read the answer
		MaxHeaderBytes:    64 << 10,
		HTTP2:             &http.HTTP2Config{MaxConcurrentStreams: 32}, // the pages of one browser share a connection
		ConnState:         s.connections.changed,
		ConnContext:       named,
		ErrorLog:          slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
	}
	s.served = make(chan struct{})
	go func() {
		defer close(s.served)
		if err := s.http.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			s.log.Error("the admin API ended", "addr", s.listener.Addr().String(), "error", err)
		}
	}()
	return nil
}

// SetToken replaces the token. There must have been one before.
func (s *Server) SetToken(token string) error {
	o := s.options
	if (token == "") != (o.Token == "") {
		return errors.New("admin: whether a token is wanted cannot change while the server runs")
	}
	o.Token = token
	if err := o.Validate(); err != nil {
		return err
	}
	s.guard.Store(newGuard(o))
	return nil
}

// Addr returns the address of the server. It is empty before Start.
func (s *Server) Addr() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.listener == nil {
		return ""
	}
	return s.listener.Addr().String()
}

// Shutdown refuses new requests, ends the waits for events, and waits for other requests until ctx ends. It may be called more than
// once.
func (s *Server) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	first := !s.stopped
	s.stopped = true
	server, served := s.http, s.served
	s.mu.Unlock()
	if first {
		s.end()
		s.metrics.unregister()
	}
	if server == nil {
		return nil
	}
	err := server.Shutdown(ctx)
	if err != nil {
		err = fmt.Errorf("admin: requests were still in work and were cut off: %w", errors.Join(err, server.Close()))
	}
	<-served
	return err
}
