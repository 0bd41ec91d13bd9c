package httpapi

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/quota"
)

const (
	readTimeout   = 15 * time.Second // time limit of a request that changes nothing
	changeTimeout = 60 * time.Second // time limit of a request that changes something
	longestChange = 24 * time.Hour   // the most that TimeoutHeader allows for it: a large state takes time to move
	headTimeout   = 10 * time.Second // time limit of a TLS handshake, and of the head of a request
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
	memory  *quota.Bound
	slots   *room // for requests without a room of their own
	calls   *room // for commands and queries. It is a part of the memory
	waits   *room // for waits for events
	watches *room // for watches, and commands that wait
	follows *room // for open consoles: watchers must not lock operators out
	backups *room // for backups and restores

	connections *connections
	conversions conversions
	turns       turns
	underWay    underWay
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
		memory: quota.New(maxMemory), slots: newRoom(o.MaxConcurrent, "requests"), backups: newRoom(maxBackups, "backups and restores"),
		waits: newRoom(o.MaxConcurrent/4, "waits for events"), follows: newRoom(2*o.MaxConcurrent, "consoles"),
		turns:       turns{byUser: make(map[quota.User]*window)},
		conversions: conversions{byResult: make(map[*byte]*conversion)}, underWay: underWay{all: make(map[*accepted]struct{})},
	}
	fits := o.capacity(o.OpenFiles)
	s.calls = &room{Bound: s.memory, place: max(httpCallBytes, maxMemory/int64(fits.calls)), reason: quota.Requests, what: "small calls"}
	s.watches = &room{
		Bound: quota.New(int64(fits.watches)), place: 1, reason: quota.Watches, what: "watches and waiting commands",
		remedy: "ask another node, or raise --admin-max-watches (Config.AdminMaxWatches) and the limit of open files",
	}
	s.waits.remedy = "ask without wait, or later"
	s.connections = newConnections(fits.connections, o.Logger)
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
	if s.watches.Limit() < int64(s.options.MaxWatches) {
		s.log.Warn("the limit of open files allows fewer watches than configured: raise it, for example with LimitNOFILE", "watches", s.watches.Limit(), "configured", s.options.MaxWatches, "open_files", s.options.OpenFiles)
	}
	secure := s.options.TLS.Clone()
	if secure != nil && len(secure.NextProtos) == 0 {
		secure.NextProtos = []string{"h2", "http/1.1"}
	}
	l = meteredListener{l, &heads{log: s.connections.log}, secure, s.log}
	s.http = &http.Server{
		Handler:           s.handler,
		ReadHeaderTimeout: headTimeout,
		IdleTimeout:       2 * time.Minute,
		WriteTimeout:      maxProfile + time.Minute, // longer than any request; it ends callers that do not read the answer
		MaxHeaderBytes:    maxHeadBytes,
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams: maxStreams,
			MaxReadFrameSize:     16 << 10, // each connection, also a stranger's, keeps a buffer for its largest frame, which no budget counts
		},
		ConnState:   s.connections.changed,
		ConnContext: named,
		ErrorLog:    slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
	}
	s.http.Protocols = new(http.Protocols)
	s.http.Protocols.SetHTTP1(true)
	s.http.Protocols.SetUnencryptedHTTP2(true) // also above TLS, see plainConn. Proxies stream in both directions only over HTTP/2
	s.served = make(chan struct{})
	go func() {
		defer close(s.served)
		if err := s.http.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			s.log.Error("the admin API ended", "addr", s.listener.Addr().String(), "error", err)
		}
	}()
	return nil
}

// SetToken replaces the tokens, and ends the requests of those that are gone or have other rights. There must have been one before.
func (s *Server) SetToken(token string) error {
	o := s.options
	if (token == "") != (o.Token == "") {
		return errors.New("admin: whether a token is wanted cannot change while the server runs")
	}
	o.Token = token
	if err := o.Validate(); err != nil {
		return err
	}
	s.replaceGuard(newGuard(o))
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
