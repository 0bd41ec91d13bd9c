package httpapi

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftfleet/raftfleet/internal/base/oslimit"
	"github.com/raftfleet/raftfleet/internal/base/quota"
)

// DefaultAddr is the default address of the API, for servers and clients.
const DefaultAddr = "127.0.0.1:7900"

// DefaultMaxWatches is the default of Options.MaxWatches.
const DefaultMaxWatches = 10_000

// minToken is the minimum length of a token.
const minToken = 16

// Options are the settings of a server. The zero value only serves this machine.
type Options struct {
	// Addr is the address to listen on, as host:port. Port 0 uses a free port. The default is DefaultAddr. Other addresses than
	// loopback need Token, or a TLS that verifies clients.
	Addr string
	// Token is the bearer token that all requests need, except those for health. It has at least 16 bytes. Without TLS it is sent in
	// clear text. To give callers different rights, write a line NAME ROLE TOKEN for each: the role read sees the fleet, and the keys of
	// the timers and effects of groups, but not their states; call:TYPE,TYPE may also run commands and queries of groups of these types;
	// state, or state:TYPE,TYPE, may also see the states of groups and query them; edit, or edit:TYPE,TYPE, may also edit and import rows and states;
	// all may do everything. prefix=TEXT after the token limits it to the groups whose names begin so, and rate=N to N calls a second. Changes are logged with the name. Lines that begin with # are comments.
	Token string
	// TLS makes the server use HTTPS. With ClientAuth RequireAndVerifyClientCert, requests need a client certificate.
	TLS *tls.Config
	// AllowedHosts are more host names that requests may use if neither Token nor client certificates are required.
	AllowedHosts []string

	// Registerer registers the metrics with those of the program. Two nodes in one process need one each, for example from
	// prometheus.WrapRegistererWith. The default is a new registry, which also has the metrics of the Go runtime and the process.
	Registerer prometheus.Registerer
	// Gatherer has the metrics for /metrics. The default is Registerer if it is also a Gatherer, as a *prometheus.Registry is, and
	// prometheus.DefaultGatherer otherwise.
	Gatherer prometheus.Gatherer
	// Collectors have more metrics of the node. They are registered as long as the server exists.
	Collectors []prometheus.Collector
	// ReliesOnVoters reports whether /metrics?fleet=voters leaves out the metrics of the whole fleet. If it is nil, they
	// are always included. It is called only after the node has opened.
	ReliesOnVoters func() bool
	// FleetName returns the name of the node's fleet, or "". It is called only after the node has opened, and may be nil.
	FleetName func() string
	// GroupMetrics adds metrics for each group. Off by default, since there can be many groups.
	GroupMetrics bool
	// Profiles serves /debug/pprof/. Off by default.
	Profiles bool

	// MaxConcurrent is the maximum number of concurrent requests other than calls, watches and those for health. The server refuses more
	// with KindOverloaded. Default 128. A quarter as many requests may wait for events, and there may be twice as many open consoles.
	MaxConcurrent int
	// MaxWatches is the maximum number of watches and of commands that wait, together. Default DefaultMaxWatches. It is lowered to what
	// OpenFiles allows.
	MaxWatches int
	// OpenFiles is how many files and connections the process may have open. The default is its limit.
	OpenFiles int
	// Refusals counts who is refused.
	Refusals *quota.Refusals
	// OnUndelivered is called, after Refusals, for a call that its group has answered and whose result there is no memory for. It may be nil.
	OnUndelivered func(group string)
	// Logger logs changes and errors. Default slog.Default().
	Logger *slog.Logger
}

func (o Options) withDefaults() Options {
	o.Addr = cmp.Or(o.Addr, DefaultAddr)
	o.MaxConcurrent = cmp.Or(o.MaxConcurrent, 128)
	o.MaxWatches = cmp.Or(o.MaxWatches, DefaultMaxWatches)
	if o.OpenFiles == 0 {
		o.OpenFiles = oslimit.OpenFiles()
	}
	if o.Refusals == nil {
		o.Refusals = new(quota.Refusals)
	}
	o.Logger = cmp.Or(o.Logger, slog.Default())
	return o
}

// Validate returns an error with the field, its value and the remedy. It does not resolve names.
func (o Options) Validate() error {
	if o.Addr != "" {
		if _, _, err := net.SplitHostPort(o.Addr); err != nil {
			return fmt.Errorf("admin: Addr %q is not host:port: %w", o.Addr, err)
		}
	}
	if o.MaxConcurrent < 0 || o.MaxConcurrent > 0 && o.MaxConcurrent < 4 {
		return fmt.Errorf("admin: MaxConcurrent is %d: set 4 or more, or 0 for the default", o.MaxConcurrent)
	}
	if o.MaxWatches < 0 {
		return fmt.Errorf("admin: MaxWatches is %d: set 1 or more, or 0 for the default", o.MaxWatches)
	}
	for _, host := range o.AllowedHosts {
		if err := CheckHost(host); err != nil {
			return fmt.Errorf("admin: AllowedHosts: %w", err)
		}
	}
	if tokens, err := parseTokens(o.Token); err != nil {
		return fmt.Errorf("admin: Token: %w", err)
	} else if o.Token != "" && len(tokens) == 0 {
		return fmt.Errorf("admin: Token has only comments: write a token")
	}
	if o.TLS != nil && len(o.TLS.Certificates) == 0 && o.TLS.GetCertificate == nil && o.TLS.GetConfigForClient == nil {
		return fmt.Errorf("admin: TLS has no certificate: set Certificates or GetCertificate")
	}
	return nil
}

func verifiesClients(c *tls.Config) bool {
	return c != nil && c.ClientAuth == tls.RequireAndVerifyClientCert
}

// listen listens on Addr, unless that would expose the API.
func (o Options) listen() (net.Listener, error) {
	addr, err := net.ResolveTCPAddr("tcp", o.Addr)
	if err != nil {
		return nil, fmt.Errorf("admin: Addr %q: %w", o.Addr, err)
	}
	if !addr.IP.IsLoopback() && o.Token == "" && !verifiesClients(o.TLS) {
		return nil, fmt.Errorf("%w (Addr is %q)", ErrExposed, o.Addr)
	}
	// Use the address that was checked. Resolving the name again could give another one.
	l, err := net.ListenTCP("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("admin: %w (is another node running here? choose another address)", err)
	}
	return l, nil
}
