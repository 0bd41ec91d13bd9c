package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/fleet/fleets3"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/daemon/ports"
	"github.com/raftfleet/raftfleet/internal/testing/seaweed"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

// A gateway stands between the nodes and the S3 server. While it is down, it refuses requests or loses their answers.
type gateway struct {
	options fleets3.Options
	down    atomic.Bool
	failed  atomic.Int64
}

func newGateway(t *testing.T, server *seaweed.Server) *gateway {
	g := &gateway{options: server.Options()}
	to, err := url.Parse(g.options.Endpoint)
	testbed.NoErrors(t, err)
	proxy := httputil.NewSingleHostReverseProxy(to)
	proxy.ErrorLog = log.New(io.Discard, "", 0)
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !g.down.Load() {
			proxy.ServeHTTP(w, r)
			return
		}
		if g.failed.Add(1)%2 == 0 {
			proxy.ServeHTTP(httptest.NewRecorder(), r)
		}
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	t.Cleanup(front.Close)
	g.options.Endpoint = front.URL
	return g
}

// A drillFleet has three processes.
type drillFleet struct {
	t      *testing.T
	ctl    *stand
	client *client.Client
	nodes  [3]struct {
		drillNode
		process *exec.Cmd
		input   io.Closer
	}
}

func startDrillFleet(t *testing.T, server *seaweed.Server, settings drillNode) *drillFleet {
	f, dir := &drillFleet{t: t}, t.TempDir()
	var admins []string
	for range f.nodes {
		settings.Join, admins = append(settings.Join, ports.ForTest(t)), append(admins, ports.ForTest(t))
	}
	t.Cleanup(func() {
		f.destroy()
		for _, n := range f.nodes {
			if text, _ := os.ReadFile(n.Dir + ".log"); t.Failed() {
				t.Logf("the log of %s ends with:\n%s", n.Dir, text[max(0, len(text)-4000):])
			}
		}
	})
	for i := range f.nodes {
		n := &f.nodes[i]
		n.drillNode, n.Name = settings, fmt.Sprint("n", i)
		n.Dir, n.Gossip, n.Listen, n.Admin = filepath.Join(dir, n.Name), settings.Join[i], ports.ForTest(t), admins[i]
		f.start(i)
	}
	f.ctl = &stand{t: t, env: map[string]string{"FLEET_ADDR": strings.Join(admins, ",")}}
	for name, value := range server.Env {
		f.ctl.env[name] = value
	}
	var err error
	f.client, err = client.New(client.Config{Addresses: admins})
	testbed.NoErrors(t, err)
	t.Cleanup(func() { f.client.Close() })
	f.awaitNodes()
	return f
}

func (f *drillFleet) start(i int) {
	n := &f.nodes[i]
	settings, _ := json.Marshal(n.drillNode)
	program, unknown := os.Executable()
	output, err := os.OpenFile(n.Dir+".log", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	testbed.NoErrors(f.t, unknown, err)
	defer output.Close()
	n.process = exec.Command(program)
	n.process.Env, n.process.Stderr = append(os.Environ(), drillVariable+"="+string(settings)), output
	n.input, err = n.process.StdinPipe()
	testbed.NoErrors(f.t, err, n.process.Start())
}

// kill ends some nodes at the same moment.
func (f *drillFleet) kill(nodes ...int) {
	for _, i := range nodes {
		if p := f.nodes[i].process; p != nil {
			p.Process.Kill()
		}
	}
	for _, i := range nodes {
		if p := f.nodes[i].process; p != nil {
			p.Wait()
			f.nodes[i].process = nil
		}
	}
}

// destroy kills all nodes, and deletes their disks.
func (f *drillFleet) destroy() {
	f.kill(0, 1, 2)
	for _, n := range f.nodes {
		testbed.NoErrors(f.t, os.RemoveAll(n.Dir))
	}
}

func (f *drillFleet) deploy(version int) {
	for i := range f.nodes {
		n := &f.nodes[i]
		n.input.Close()
		n.process.Wait()
		n.Version = version
		f.start(i)
		f.awaitNodes()
	}
}

// await waits for as long as the test may run, so that a busy machine cannot fail it.
func (f *drillFleet) await(what string, missing func() error) {
	f.t.Helper()
	deadline, limited := f.t.Deadline()
	for err := missing(); err != nil; err = missing() {
		if limited && time.Until(deadline) < 30*time.Second {
			f.t.Fatalf("waiting for %s: %v", what, err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func (f *drillFleet) status(args ...string) (s view.Status, err error) {
	_, out, errs := f.ctl.run(append([]string{"status", "--output", "json"}, args...)...)
	if json.Unmarshal([]byte(out), &s) != nil {
		return s, fmt.Errorf("there is no status: %s", errs)
	}
	return s, nil
}

func (f *drillFleet) awaitNodes() {
	for _, asked := range f.nodes {
		f.await("the nodes", func() error {
			s, err := f.status("--addr", asked.Admin)
			active := 0
			for _, n := range s.Nodes {
				if n.Alive && n.State == view.StateActive {
					active++
				}
			}
			if err == nil && (active < len(f.nodes) || len(s.Catalog.Voters) < len(f.nodes)) {
				err = fmt.Errorf("%d are active, and the voters are %v", active, s.Catalog.Voters)
			}
			return err
		})
	}
}

// writer returns the number of the node that writes the backup.
func (f *drillFleet) writer() (number int) {
	f.await("a writer", func() error {
		s, err := f.status()
		if err == nil && s.ContinuousBackup != nil {
			_, err = fmt.Sscanf(s.ContinuousBackup.Writer, "n%d", &number)
			return err
		}
		return fmt.Errorf("there is none: %v", err)
	})
	return number
}

// call repeats a call until it succeeds.
func (f *drillFleet) call(what string, do func(context.Context) error) {
	f.t.Helper()
	f.await(what, func() error { return do(f.t.Context()) })
}
