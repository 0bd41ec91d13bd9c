package nodes_test

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"iter"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/transport/credentials"
)

const (
	proxyURL   = "https://proxy.test/fleet" // only nginx.dial is used to reach it
	proxyToken = "token-of-the-administrator"
)

var (
	notes      = group.DefineObject("note", func() *string { return new(string) }).OnDemand(group.OnDemand{})
	appendNote = group.Command(notes, "append", func(s *string, text string) (int, error) { *s += text; return len(*s), nil })
	noteLength = group.Query0(notes, "length", func(s *string) (int, error) { return len(*s), nil })
)

// nginx runs nginx/fleet.conf on a Unix socket.
type nginx struct {
	*testing.T
	program, dir string
	trust        *tls.Config
}

// prepareNginx writes the certificates of the proxy and the nodes.
func prepareNginx(t *testing.T) *nginx {
	integration.Only(t)
	program, err := exec.LookPath("nginx")
	if err != nil && os.Getenv("CI") != "" {
		t.Fatal("there is no nginx: .ci/install has it")
	} else if err != nil {
		t.Skip("there is no nginx on the PATH: run .ci/install nginx")
	}
	dir, err := os.MkdirTemp("", "nginx") // the path of a socket must be short
	noErrors(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	n := &nginx{T: t, program: program, dir: dir, trust: &tls.Config{RootCAs: x509.NewCertPool()}}
	until := time.Now().Add(24 * time.Hour)
	authority, ca, _, err := credentials.NewAuthority(until)
	noErrors(t, err)
	n.trust.RootCAs.AppendCertsFromPEM(ca)
	n.write("ca.pem", string(ca))
	for name, host := range map[string]string{"proxy": "proxy.test", "node": "nodes.fleet"} {
		certificate, key, err := authority.Issue(name, []string{host}, until)
		noErrors(t, err)
		n.write(name+".pem", string(certificate))
		n.write(name+".key", string(key))
	}
	return n
}

func (n *nginx) path(name string) string { return filepath.Join(n.dir, name) }

func (n *nginx) write(name, text string) {
	noErrors(n.T, os.WriteFile(n.path(name), []byte(text), 0o600))
}

// withoutTLS makes the changes that the file describes for nodes without TLS.
func withoutTLS(conf string) string {
	conf = regexp.MustCompile(`(?m)^ *(proxy|grpc)_ssl.*$`).ReplaceAllString(conf, "")
	return strings.NewReplacer("https://", "http://", "grpcs://", "grpc://").Replace(conf)
}

// start returns when nginx listens. The addresses replace the three of the file.
func (n *nginx) start(conf string, nodes ...string) {
	conf = strings.NewReplacer(
		"10.0.0.1:7900", nodes[0], "10.0.0.2:7900", nodes[1%len(nodes)], "10.0.0.3:7900", nodes[2%len(nodes)],
		"/etc/nginx/fleet", n.dir, "listen 443", "listen unix:"+n.path("socket"),
	).Replace(conf)
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "scgi", "uwsgi"} {
		conf += kind + "_temp_path " + n.path(kind) + ";\n"
	}
	n.write("nginx.conf", "daemon off; master_process off; error_log stderr; pid "+n.path("pid")+"; events {} http { access_log off;\n"+conf+"}")
	process := exec.CommandContext(n.Context(), n.program, "-e", "stderr", "-p", n.dir, "-c", n.path("nginx.conf"))
	process.Stderr = n.Output()
	noErrors(n.T, process.Start())
	ended := make(chan struct{})
	go func() { process.Wait(); close(ended) }()
	n.Cleanup(func() { <-ended })
	for {
		if c, err := n.dial(n.Context(), "", ""); err == nil {
			c.Close()
			return
		}
		select {
		case <-ended:
			n.Fatal("nginx has ended")
		case <-time.After(10 * time.Millisecond):
		}
	}
}

func (n *nginx) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "unix", n.path("socket"))
}

// admin returns the client of fleetctl.
func (n *nginx) admin() *httpapi.Client {
	c, err := httpapi.NewClient(proxyURL, httpapi.ClientOptions{Token: proxyToken, TLS: n.trust.Clone(), Dial: n.dial})
	noErrors(n.T, err)
	n.Cleanup(c.Close)
	return c
}

// firstLine returns the first line of an answer that begins with a text.
func (n *nginx) firstLine(path, begin string) string {
	r, err := http.NewRequestWithContext(n.Context(), http.MethodGet, proxyURL+path, nil)
	noErrors(n.T, err)
	r.Header.Set("Authorization", "Bearer "+proxyToken)
	answer, err := (&http.Transport{DialContext: n.dial, TLSClientConfig: n.trust.Clone(), DisableKeepAlives: true}).RoundTrip(r)
	noErrors(n.T, err)
	defer answer.Body.Close()
	for lines := bufio.NewReader(answer.Body); ; {
		line, err := lines.ReadString('\n')
		if strings.HasPrefix(line, begin) {
			return line
		} else if err != nil {
			n.Fatalf("%s: %s, and no line begins with %q: %v", path, answer.Status, begin, err)
		}
	}
}

// watcher returns a function that returns when a watch has shown a value.
func watcher[T any](t *testing.T, watch iter.Seq2[T, error], format string) func(want int) {
	next, stop := iter.Pull2(watch)
	t.Cleanup(stop)
	return func(want int) {
		t.Helper()
		for {
			got, err, ok := next()
			if err != nil || !ok {
				t.Fatalf("the watch has ended before %d: %v", want, err)
			}
			if fmt.Sprintf(format, got) == fmt.Sprint(want) {
				return
			}
		}
	}
}

func TestAFleetBehindNginx(t *testing.T) {
	t.Parallel()
	for _, secure := range []bool{true, false} {
		t.Run(fmt.Sprint("nodes with TLS=", secure), func(t *testing.T) {
			n, ctx, conf := prepareNginx(t), t.Context(), readDeployFile(t, "nginx/fleet.conf")
			t.Parallel()
			config := fleet.Config{Types: []group.Type{notes}, Admin: "127.0.0.1:0", AdminToken: proxyToken}
			if secure {
				config.AdminTLSFiles = fleet.TLSFiles{Cert: n.path("node.pem"), Key: n.path("node.key")}
			} else {
				conf, config.AdminToken, config.AdminHosts = withoutTLS(conf), "", []string{"proxy.test"}
			}
			f := fleettest.StartWith(t, config, config, config)
			n.start(conf, f.Node(0).AdminAddr(), f.Node(1).AdminAddr(), f.Node(2).AdminAddr())
			ctl := n.admin()
			c, err := client.New(client.Config{Addresses: []string{proxyURL}, Token: proxyToken, TLS: n.trust, Dial: n.dial, CallTimeout: time.Minute})
			noErrors(t, err)
			defer c.Close()
			add := func(name, text string, want int) {
				t.Helper()
				if got, err := appendNote.Call(ctx, c, name, text); got != want || err != nil {
					t.Fatalf("%s has %d bytes, %v; want %d", name, got, err, want)
				}
			}

			for _, name := range []string{"room/42", "a/../b", "..", "/", "50% ü?"} {
				_, err := ctl.Call(ctx, httpapi.Operation{Type: "note", Group: name, Name: "append", Argument: []byte(`"x"`)}, "")
				noErrors(t, err)
				add(name, "x", 2)
			}
			noErrors(t, httpapi.RemoveGroup.Send(ctx, ctl, "a/../b", httpapi.RemoveBody{}))

			overHTTP := watcher(t, ctl.Watch(ctx, httpapi.Operation{Group: "room/42", Name: "length"}), "%s")
			overStream := watcher(t, noteLength.Watch(ctx, c, "room/42"), "%d")
			overHTTP(2)
			overStream(2)
			add("room/42", "x", 3)
			overHTTP(3)
			overStream(3)

			n.firstLine("/", "<html")
			n.firstLine("/console/main.js", "import ")
			n.firstLine("/v1/follow?ask=%2Fv1%2Fstatus", `data: {"/v1/status"`)

			// The stream and the backup exceed nginx's default limit of 1 MiB.
			var noise strings.Builder
			for noise.Len() < 700_000 {
				noise.WriteString(rand.Text())
			}
			for i := range 3 {
				add(fmt.Sprint("big", i), noise.String(), noise.Len())
			}
			var backup bytes.Buffer
			noErrors(t, ctl.Backup(ctx, view.Selection{}, nil, func(r io.Reader) error {
				_, err := backup.ReadFrom(r)
				return err
			}))
			_, err = ctl.Restore(ctx, io.MultiReader(&backup), view.RestoreOptions{Selection: view.Selection{Names: []string{"big2"}}, As: "copy"})
			noErrors(t, err)
			add("copy", "x", noise.Len()+1)

			f.Stop(0) // nginx has given the stream to the first node
			add("room/42", "x", 4)
			overStream(4)
		})
	}
}

func TestNginxSendsAChangeOnlyOnce(t *testing.T) {
	t.Parallel()
	n := prepareNginx(t)
	var requests atomic.Int32
	dying := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		requests.Add(1)
		panic(http.ErrAbortHandler)
	}))
	defer dying.Close()
	n.start(withoutTLS(readDeployFile(t, "nginx/fleet.conf")), dying.Listener.Addr().String())
	_, command := n.admin().Call(t.Context(), httpapi.Operation{Group: "a", Name: "append"}, "")
	for _, err := range []error{command, httpapi.RemoveGroup.Send(t.Context(), n.admin(), "a", httpapi.RemoveBody{})} {
		if e, ok := errors.AsType[*httpapi.Error](err); !ok || e.Outcome != httpapi.OutcomeUnknown || e.Status != http.StatusBadGateway {
			t.Errorf("got %#v; want 502 with an unknown outcome", err)
		}
	}
	if got := requests.Load(); got != 2 {
		t.Errorf("2 changes arrived as %d requests", got)
	}
}
