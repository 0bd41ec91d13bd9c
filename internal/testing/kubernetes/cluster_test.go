//go:build kubernetes

package kubernetes

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const (
	namespace = "/api/v1/namespaces/default"
	pods      = namespace + "/pods"
	maxPods   = 5
)

// cluster is a control plane with its kubelets, which work only while the test waits.
type cluster struct {
	t          *testing.T
	api, dir   string
	prober     *http.Client
	containers map[string]*container
	down       []string // pods whose containers do not start
	minReady   int      // the test fails whenever fewer pods are ready
}

func program(name string) string { return filepath.Join(os.Getenv("RAFTFLEET_PROGRAMS"), name) }

func newCluster(t *testing.T) *cluster {
	c := &cluster{t: t, api: os.Getenv("RAFTFLEET_KUBERNETES"), dir: t.TempDir(), containers: make(map[string]*container)}
	if c.api == "" {
		t.Fatal("there is no control plane: run this test with .ci/kubernetes")
	}
	t.Cleanup(func() {
		for name, p := range c.containers {
			p.kill()
			if log, err := os.ReadFile(filepath.Join(c.dir, name+".log")); err == nil && t.Failed() {
				t.Logf("%s (ready: %v):\n%s", name, p.ready, log[max(0, len(log)-2000):])
			}
		}
	})
	certs := []string{"certs", c.secret("")}
	for i := range maxPods {
		name := fmt.Sprint("fleetd-", i)
		certs = append(certs, name+"="+address(name))
		c.must("POST", "/api/v1/persistentvolumes", `{"metadata": {"generateName": "v"},
			"spec": {"capacity": {"storage": "1Ti"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/unused"}}}`, nil)
	}
	c.run(exec.Command(program("fleetctl"), certs...))
	c.run(exec.Command(program("fleetctl"), "certs", filepath.Join(c.dir, "other"), "other=127.0.0.1"))
	ca, err := os.ReadFile(c.secret("ca.pem"))
	c.check(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	c.prober = &http.Client{
		Timeout: 5 * time.Second, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}},
	}
	return c
}

func (c *cluster) secret(file string) string { return filepath.Join(c.dir, "secrets", file) }

func (c *cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) run(cmd *exec.Cmd) string {
	c.t.Helper()
	var problems strings.Builder
	cmd.Stderr = &problems
	out, err := cmd.Output()
	if err != nil {
		c.t.Fatalf("%s: %v\n%s%s", cmd, err, out, &problems)
	}
	return strings.TrimSpace(string(out))
}

func (c *cluster) kubectl(args ...string) string {
	c.t.Helper()
	own := []string{"--kubeconfig", os.DevNull, "--server", c.api, "--cache-dir", filepath.Join(c.dir, "cache")}
	return c.run(exec.Command("kubectl", append(own, args...)...))
}

// fleetctl runs with the environment of fleetd-1, as with kubectl exec.
func (c *cluster) fleetctl(args ...string) string {
	c.t.Helper()
	cmd := exec.Command(program("fleetctl"), args...)
	cmd.Env = c.containers["fleetd-1"].cmd.Env
	return c.run(cmd)
}

// request calls the API server. If the call succeeds and into is not nil, it decodes the answer.
func (c *cluster) request(method, path, body string, into any) (ok bool, answer string) {
	c.t.Helper()
	r, err := http.NewRequestWithContext(c.t.Context(), method, c.api+path, strings.NewReader(body))
	c.check(err)
	r.Header.Set("Content-Type", "application/json")
	if method == "PATCH" {
		r.Header.Set("Content-Type", "application/strategic-merge-patch+json")
	}
	response, err := http.DefaultClient.Do(r)
	c.check(err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	c.check(err)
	ok = response.StatusCode/100 == 2
	if ok && into != nil {
		c.check(json.Unmarshal(text, into))
	}
	return ok, string(text)
}

func (c *cluster) must(method, path, body string, into any) {
	c.t.Helper()
	if ok, answer := c.request(method, path, body, into); !ok {
		c.t.Fatalf("%s %s: %s", method, path, answer)
	}
}

func (c *cluster) addMachines(names ...string) {
	for _, name := range names {
		c.must("POST", "/api/v1/nodes", fmt.Sprintf(`{"metadata": {"name": %q, "labels": {"kubernetes.io/hostname": %[1]q}},
			"status": {"capacity": {"cpu": "16", "memory": "64Gi", "pods": "110"}}}`, name), nil)
	}
}

// evict reports whether the disruption budget has allowed the eviction.
func (c *cluster) evict(name string) bool {
	c.t.Helper()
	body := fmt.Sprintf(`{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": %q}}`, name)
	ok, answer := c.request("POST", pods+"/"+name+"/eviction", body, nil)
	if !ok && !strings.Contains(answer, "disruption budget") {
		c.t.Fatal(answer)
	}
	return ok
}

// await runs the kubelets until a condition holds. It gives up in time to stop their processes.
func (c *cluster) await(what string, holds func() bool) {
	c.t.Helper()
	began := time.Now()
	for c.tick(); !holds(); c.tick() {
		if end, limited := c.t.Deadline(); limited && time.Until(end) < time.Minute {
			c.t.Fatal("timed out waiting until ", what)
		}
	}
	c.t.Logf("%s (%.0f s)", what, time.Since(began).Seconds())
}

func (c *cluster) awaitReady(n int, image string) {
	c.t.Helper()
	c.await(fmt.Sprintf("%d pods are ready with %s", n, image), func() bool { return c.ready(image) == n })
}

// awaitEvent waits for an event about an object with a text in its message.
func (c *cluster) awaitEvent(object, text string) {
	c.t.Helper()
	c.await(fmt.Sprintf("an event of %s says %q", object, text), func() bool {
		_, events := c.request("GET", namespace+"/events?fieldSelector=involvedObject.name="+object, "", nil)
		return strings.Contains(events, text)
	})
}

// idle runs the kubelets for a while, to give something that must not happen its chance.
func (c *cluster) idle(ticks int) {
	for range ticks {
		c.tick()
	}
}
