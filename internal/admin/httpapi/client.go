package httpapi

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/oserror"
	"github.com/raftfleet/raftfleet/internal/transport/adminurl"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
	"github.com/raftfleet/raftfleet/internal/transport/hostdial"
)

// maxAnswerBytes is the maximum size of an answer.
const maxAnswerBytes = 64 << 20

// ClientOptions are the settings of a client. The zero value uses plain HTTP.
type ClientOptions struct {
	// Token is the bearer token, if any.
	Token string
	// TLS makes the client use HTTPS, if it is set.
	TLS *tls.Config
	// FleetName is the name that the node's fleet must have. Default: any.
	FleetName string
	// DialTimeout is the time limit for connecting to one IP address. Default 5 s.
	DialTimeout time.Duration
	// Dial connects to the node. Default: TCP.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Client sends requests to one node. Its methods return an *Error. Its kind is KindUnreachable if no node answers at the address,
// KindUnavailable if a question got no answer in time, and KindUnknownOutcome if a change was sent and no complete answer came.
// The client sends the deadline of the context to the node, so that the node can answer why it was not done in time.
type Client struct {
	base  string
	token string
	http  *http.Client

	fleet        string      // ClientOptions.FleetName
	fleetChecked atomic.Bool // the node has shown that it checks that name
}

// NewClient returns a client for the node at addr: host, host:port, or a URL with
// http or https, and perhaps the path prefix of a proxy. See [adminurl.Parse]. It does not connect yet.
func NewClient(addr string, o ClientOptions) (*Client, error) {
	base, err := adminurl.Parse(addr, o.TLS != nil)
	if err != nil {
		return nil, newError(KindInvalid, "give host:port, such as "+DefaultAddr, err.Error())
	}
	if strings.ContainsFunc(o.FleetName, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return nil, newError(KindInvalid, "give the name that the nodes have",
			fmt.Sprintf("no fleet is named %q", o.FleetName))
	}
	if o.DialTimeout <= 0 {
		o.DialTimeout = 5 * time.Second
	}
	if o.Dial == nil {
		o.Dial = (&hostdial.Dialer{DialIP: (&net.Dialer{Timeout: o.DialTimeout}).DialContext}).DialContext
	}
	return &Client{base: base, token: o.Token, fleet: o.FleetName, http: &http.Client{
		Transport: &http.Transport{
			DialContext:         o.Dial,
			TLSClientConfig:     o.TLS,
			TLSHandshakeTimeout: o.DialTimeout,
			IdleConnTimeout:     time.Minute,
			ForceAttemptHTTP2:   true,
		},
		// The API never redirects. Another server must not get the token.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}, nil
}

// URL returns the address of the node.
func (c *Client) URL() string { return c.base }

// Close closes idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// segment escapes one segment of a path, also "." and "..".
func segment(s string) string {
	if s == "." || s == ".." {
		return strings.ReplaceAll(s, ".", "%2E")
	}
	return url.PathEscape(s)
}

// request is an HTTP request. changes says whether it can change something.
type request struct {
	route   string // "POST /v1/groups/{name}/call/{op}"
	thing   string // {node}, {name} or {type}
	op      string
	query   url.Values
	key     string // of a command
	body    []byte
	stream  io.Reader // in place of body, if it is set
	changes bool
	receive func(io.Reader) error // takes the body of the answer, if it is set and nothing went wrong
}

// do sends a request and returns the body of the answer.
func (c *Client) do(ctx context.Context, o request) ([]byte, error) {
	var target strings.Builder
	target.WriteString(c.base)
	method, path, _ := strings.Cut(o.route, " ")
	for _, s := range strings.Split(path, "/")[1:] {
		switch s {
		case "{node}", "{name}", "{type}":
			s = o.thing
		case "{op}":
			s = o.op
		}
		if s == "" {
			return nil, newError(KindInvalid, "give it", "a name is missing")
		}
		target.WriteByte('/')
		target.WriteString(segment(s))
	}
	if len(o.query) > 0 {
		target.WriteByte('?')
		target.WriteString(o.query.Encode())
	}
	if limit := bodyLimit(o.route); len(o.body) > limit {
		return nil, tooLarge(limit)
	}
	if err := c.ensureFleetCheck(ctx); err != nil {
		return nil, err
	}
	var sent atomic.Bool // the node may have received the request
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { sent.Store(true) }})
	var body io.Reader = bytes.NewReader(o.body)
	if o.stream != nil {
		body = o.stream
	}
	r, err := http.NewRequestWithContext(ctx, method, target.String(), body)
	if err != nil {
		return nil, newError(KindInvalid, "check the address and the names", err.Error())
	}
	r.Header.Set("Accept", "application/json")
	if method != http.MethodGet {
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set(AdminHeader, "1")
	}
	if o.key != "" {
		if err := checkKey(o.key); err != nil {
			return nil, err
		}
		r.Header.Set(KeyHeader, quoteKey(o.key))
	}
	if c.token != "" {
		r.Header.Set("Authorization", "Bearer "+c.token)
	}
	if c.fleet != "" {
		r.Header.Set(callstream.FleetHeader, c.fleet)
	}
	if end, bounded := ctx.Deadline(); bounded {
		left := time.Until(end)
		if left -= min(left/10, maxHeadStart); left > 0 {
			r.Header.Set(TimeoutHeader, left.String())
		}
	}
	answer, err := c.http.Do(r)
	if err != nil {
		return nil, c.transportError(err, sent.Load(), o.changes)
	}
	defer answer.Body.Close()
	if o.receive != nil && answer.StatusCode == http.StatusOK {
		return nil, o.receive(answer.Body)
	}
	b, err := io.ReadAll(io.LimitReader(answer.Body, maxAnswerBytes+1))
	if err == nil && len(b) > maxAnswerBytes {
		err = fmt.Errorf("it is larger than %d bytes", maxAnswerBytes)
	}
	if err != nil {
		return nil, c.transportError(fmt.Errorf("the answer could not be read: %w", err), true, o.changes)
	}
	if answer.StatusCode != http.StatusOK {
		return nil, c.answerError(answer, b, o)
	}
	if !json.Valid(b) {
		return nil, c.foreign(answer)
	}
	return b, nil
}

// ensureFleetCheck fails if the node would ignore the expected name of its fleet, and carry out any request.
func (c *Client) ensureFleetCheck(ctx context.Context) error {
	if c.fleet == "" || c.fleetChecked.Load() {
		return nil
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, c.base+callstream.ProofPath, nil)
	if err != nil {
		return newError(KindInvalid, "check the address", err.Error())
	}
	r.Header.Set(callstream.FleetHeader, c.fleet)
	answer, err := c.http.Do(r)
	if err != nil {
		return c.transportError(err, false, false)
	}
	defer answer.Body.Close()
	_, _ = io.Copy(io.Discard, io.LimitReader(answer.Body, 8<<10)) // frees the connection for the request
	if answer.Header.Get(callstream.FleetCheckedHeader) == "" {
		return newError(KindRefused, "check the address; upgrade an older node, or do not give the name",
			fmt.Sprintf("the server at %s answers %s, and does not check the name of its fleet", c.base, answer.Status))
	}
	c.fleetChecked.Store(true)
	return nil
}

// maxHeadStart is the maximum time that the node stops before the caller does.
const maxHeadStart = time.Second

func (c *Client) transportError(err error, sent, changes bool) error {
	var at *url.Error
	if errors.As(err, &at) {
		err = at.Err
	}
	out := newError(KindUnreachable, "check the address and that the node runs", fmt.Sprintf("no answer from the node at %s: %v", c.base, err))
	var unknown x509.UnknownAuthorityError
	var host x509.HostnameError
	var invalid x509.CertificateInvalidError
	switch {
	case errors.As(err, &host):
		out.Remedy = "use an address that the node's certificate names, or issue a certificate that names this one"
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		out.Remedy = "renew the node's certificate; the node reads it again by itself"
	case errors.As(err, &unknown):
		out.Remedy = "give the authority that signed the node's certificate with --ca"
	case !changes && sent && (errors.Is(err, io.EOF) || oserror.Is(err, syscall.ECONNRESET)):
		out.Remedy = "check that this is the admin address of a node: something else may be listening there"
	case sent && changes:
		out = newError(KindUnknownOutcome, kinds[KindUnknownOutcome].remedy, fmt.Sprintf("the node at %s took the request and did not answer, so it may have been done: %v", c.base, err))
	case sent && errors.Is(err, context.DeadlineExceeded):
		out = newError(KindUnavailable, "allow more time, ask another node, or look at the load of this one", fmt.Sprintf("the node at %s took the request and did not answer in time", c.base))
	}
	out.cause = err
	return out
}

// answerError reads the error in an answer.
func (c *Client) answerError(answer *http.Response, b []byte, o request) error {
	var e Error
	if err := json.Unmarshal(b, &e); err != nil || e.Kind == "" || e.Message == "" {
		if e := c.proxyError(answer, o); e != nil {
			return e.withStatus(answer.StatusCode)
		}
		if bytes.Contains(b, []byte("HTTP request to an HTTPS server")) { // from net/http
			return newError(KindUnreachable, "give an address that begins with https://, and the authority with --ca", fmt.Sprintf("the node at %s speaks HTTPS", c.base)).withStatus(answer.StatusCode)
		}
		return c.foreign(answer)
	}
	if e.Status = answer.StatusCode; e.Kind == KindNotFound && strings.HasPrefix(e.Message, "there is no path /v1/") {
		e.Remedy = "upgrade the node if it runs an older release; otherwise " + e.Remedy
	}
	return &e
}

func (c *Client) foreign(answer *http.Response) error {
	return newError(KindUnreachable, "check the address, and the path prefix if it is a proxy: something else may be listening there", fmt.Sprintf("what answers at %s is not the admin API of a node (%s)", c.base, answer.Status)).withStatus(answer.StatusCode)
}

// decode reads an answer into the value that to points at.
func (c *Client) decode(b []byte, to any) error {
	if err := json.Unmarshal(b, to); err != nil {
		return newError(KindInternal, "use the fleetctl of the same version as the node", fmt.Sprintf("the answer of the node at %s cannot be read: %v", c.base, err))
	}
	return nil
}
