package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/base/textfile"
)

const (
	outputTable = "table"
	outputJSON  = "json"
)

// app has what all commands share: streams, flags and the client.
type app struct {
	in                                   io.Reader
	out, errs                            io.Writer
	inTerminal, outTerminal, errTerminal bool
	width                                int // columns of the terminal; 0: unknown
	env                                  func(string) string
	poll                                 time.Duration // interval between two requests while waiting
	// dial connects to a node. Only tests set it.
	dial func(ctx context.Context, network, address string) (net.Conn, error)

	addr, output  string
	noHeaders     bool
	timeout       time.Duration
	tokenFile     string
	expectFleet   string
	ca, cert, key string
	connected     *httpapi.Client
	turn          int // which of several addresses is tried first
}

func (a *app) checkFlags() error {
	switch {
	case a.output != outputTable && a.output != outputJSON:
		return usagef("use table or json", "--output is %q", a.output)
	case a.timeout <= 0:
		return usagef("use a duration such as 30s", "--timeout is %s", a.timeout)
	case (a.cert == "") != (a.key == ""):
		return usagef("give both or neither", "--cert and --key must be used together")
	}
	return nil
}

func (a *app) json() bool { return a.output == outputJSON }

// client returns a client for the node that the flags name. Of several, it takes the first that is ready.
func (a *app) client() (*httpapi.Client, error) {
	if a.connected != nil {
		return a.connected, nil
	}
	addr := cmp.Or(a.addr, a.env("FLEET_ADDR"), httpapi.DefaultAddr)
	var err error
	o := httpapi.ClientOptions{Token: strings.TrimSpace(a.env("FLEET_TOKEN")), Dial: a.dial}
	o.FleetName = cmp.Or(a.expectFleet, a.env("FLEET_EXPECT_FLEET"))
	if a.tokenFile == "" && o.Token == "" {
		a.tokenFile = a.env("FLEET_TOKEN_FILE")
	}
	a.ca = cmp.Or(a.ca, a.env("FLEET_CA"))
	if a.tokenFile != "" {
		if o.Token, err = readToken(a.tokenFile); err != nil {
			return nil, err
		}
	}
	if o.TLS, err = a.tls(strings.HasPrefix(addr, "https://")); err != nil {
		return nil, err
	}
	all := strings.Split(addr, ",")
	if strings.Contains(strings.ReplaceAll(addr, "://", ""), "/") { // the path of a proxy may have commas
		all = []string{addr}
	}
	for range all {
		if a.connected, err = httpapi.NewClient(strings.TrimSpace(all[a.turn%len(all)]), o); err != nil || len(all) == 1 || isReady(a.connected) {
			break
		}
		a.turn++
	}
	return a.connected, err
}

func isReady(c *httpapi.Client) bool {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	defer c.Close()
	return c.Ready(ctx) == nil
}

// nextAddress makes the next request prefer another node, if there are several.
func (a *app) nextAddress() {
	a.close()
	a.connected, a.turn = nil, a.turn+1
}

// readToken returns the first line of a file that is no comment. The file of a node may have more.
func readToken(file string) (string, error) {
	text, err := textfile.Read(file)
	if err != nil {
		return "", usagef("give a file that can be read", "--token-file: %v", err)
	}
	for line := range strings.Lines(string(text)) {
		if textfile.Skips(line) {
			continue
		}
		if words := strings.Fields(line); len(words) == 1 {
			return words[0], nil
		}
		return "", usagef("write your own token into its first line, without name and role", "--token-file: %s begins with more than one word", file)
	}
	if words := strings.Fields(string(text)); len(words) == 1 {
		return words[0], nil // a token with a name and a role may begin with #
	}
	return "", nil
}

// readKeyPair reads a certificate and its key.
func readKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	certificate, certErr := textfile.Read(certFile)
	key, keyErr := textfile.Read(keyFile)
	if err := cmp.Or(certErr, keyErr); err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(certificate, key)
}

func (a *app) tls(wanted bool) (*tls.Config, error) {
	if !wanted && a.ca == "" && a.cert == "" {
		return nil, nil
	}
	c := &tls.Config{MinVersion: tls.VersionTLS12}
	if a.ca != "" {
		b, err := textfile.Read(a.ca)
		if err != nil {
			return nil, usagef("give a file that can be read", "--ca: %v", err)
		}
		c.RootCAs = x509.NewCertPool()
		if !c.RootCAs.AppendCertsFromPEM(b) {
			return nil, usagef("give a PEM file", "--ca: no certificate in %s", a.ca)
		}
	}
	if a.cert != "" {
		pair, err := readKeyPair(a.cert, a.key)
		if err != nil {
			return nil, usagef("give PEM files that belong together", "--cert, --key: %v", err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return c, nil
}

func (a *app) close() {
	if a.connected != nil {
		a.connected.Close()
	}
}

// request runs one request with the time limit of --timeout.
func (a *app) request(ctx context.Context, do func(context.Context, *httpapi.Client) error) error {
	c, err := a.client()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	return do(ctx, c)
}

// fetch is like request for a function with a result.
func fetch[T any](ctx context.Context, a *app, do func(context.Context, *httpapi.Client) (T, error)) (v T, err error) {
	err = a.request(ctx, func(ctx context.Context, c *httpapi.Client) error {
		v, err = do(ctx, c)
		return err
	})
	return v, err
}

// ask asks the node that the flags name.
func ask[T any](ctx context.Context, a *app, q api.Of[T], about api.About) (T, error) {
	return fetch(ctx, a, func(ctx context.Context, c *httpapi.Client) (T, error) { return httpapi.Ask(ctx, c, q, about) })
}

// write sends a write that has no name in its path, and returns its answer.
func write[B, A any](ctx context.Context, a *app, w *httpapi.Write[B, A], body B) (A, error) {
	return fetch(ctx, a, func(ctx context.Context, c *httpapi.Client) (A, error) { return w.Call(ctx, c, "", body) })
}

// sending returns a write as a function for request or change. name is the node or group in its path, or empty.
func sending[B, A any](w *httpapi.Write[B, A], name string, body B) func(context.Context, *httpapi.Client) error {
	return func(ctx context.Context, c *httpapi.Client) error { return w.Send(ctx, c, name, body) }
}

// change runs a request that changes something, and reports it.
func (a *app) change(ctx context.Context, do func(context.Context, *httpapi.Client) error, done map[string]any, format string, args ...any) error {
	if err := a.request(ctx, do); err != nil {
		return err
	}
	return a.say(done, format, args...)
}

// say reports a change, as a sentence or as JSON.
func (a *app) say(done any, format string, args ...any) error {
	if a.json() {
		return a.printJSON(done)
	}
	_, err := fmt.Fprintln(a.out, quote.Line(fmt.Sprintf(format, args...)))
	return err
}
