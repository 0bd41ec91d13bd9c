//go:build kubernetes

package kubernetes

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
)

// isolatedImage runs a node that its peers cannot reach, as after a mistake in the configuration.
const isolatedImage = "fleetd:isolated"

type pod struct {
	Metadata struct{ Name, Namespace, UID, DeletionTimestamp string }
	Spec     struct {
		NodeName   string
		Containers [1]struct {
			Image   string
			EnvFrom []struct{ ConfigMapRef struct{ Name string } }
			Env     []struct {
				Name, Value string
				ValueFrom   struct{ FieldRef struct{ FieldPath string } }
			}
			ReadinessProbe struct {
				HTTPGet          struct{ Path string }
				FailureThreshold int
			}
		}
	}
}

// container is the process of a pod.
type container struct {
	pod             pod
	cmd             *exec.Cmd
	exited          chan struct{}
	ready, stopping bool
	failures        int // of the probe, in a row
}

func (p *container) runs() bool {
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

func (p *container) kill() {
	_ = p.cmd.Process.Kill() // it may have exited
	<-p.exited
}

var podHost = regexp.MustCompile(`fleetd-(\d)\.fleetd`)

// resolve replaces the host names of pods with their loopback addresses.
func resolve(text string) string { return podHost.ReplaceAllString(text, "127.0.0.1$1") }

func address(name string) string { return resolve(name + ".fleetd") }

// environment translates the variables of a pod to the addresses and directories of the test.
func (c *cluster) environment(p pod) (env []string) {
	name, spec := p.Metadata.Name, p.Spec.Containers[0]
	values := map[string]string{"FLEET_DATA": filepath.Join(c.dir, name)}
	for _, from := range spec.EnvFrom {
		var config struct{ Data map[string]string }
		c.request("GET", namespace+"/configmaps/"+from.ConfigMapRef.Name, "", &config)
		maps.Copy(values, config.Data)
	}
	fields := map[string]string{
		"metadata.name": name, "metadata.namespace": p.Metadata.Namespace, "spec.nodeName": p.Spec.NodeName,
	}
	local := strings.NewReplacer("0.0.0.0", address(name), "/etc/fleetd/$(FLEET_NAME)", c.secret(name+"/node"),
		"/etc/fleetd", c.secret(""), "$(FLEET_NAME)", name)
	for _, v := range spec.Env {
		values[v.Name] = resolve(local.Replace(v.Value)) + fields[v.ValueFrom.FieldRef.FieldPath]
	}
	if spec.Image == isolatedImage {
		values["FLEET_GOSSIP_KEYS_FILE"] = filepath.Join(c.dir, "other", "gossip.keys")
		values["FLEET_LISTEN"] = address(name) + ":7948"
	}
	for key, value := range values {
		env = append(env, key+"="+value)
	}
	return env
}

func (c *cluster) start(p pod) {
	log, err := os.OpenFile(filepath.Join(c.dir, p.Metadata.Name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	c.check(err)
	defer log.Close()
	started := &container{pod: p, cmd: exec.Command(program("fleetd"), "run"), exited: make(chan struct{})}
	started.cmd.Env, started.cmd.Stderr = c.environment(p), log
	c.check(started.cmd.Start())
	go func() {
		_ = started.cmd.Wait() // a StatefulSet ignores exit codes
		close(started.exited)
	}()
	c.containers[p.Metadata.Name] = started
	c.setReady(started, false)
}

func (c *cluster) setReady(p *container, ready bool) {
	p.ready = ready
	const patch = `{"status": {"phase": "Running", ` +
		`"conditions": [{"type": "Ready", "status": %q, "lastTransitionTime": %q}]}}`
	status := map[bool]string{true: "True", false: "False"}[ready]
	c.must("PATCH", pods+"/"+p.pod.Metadata.Name+"/status",
		fmt.Sprintf(patch, status, time.Now().UTC().Format(time.RFC3339)), nil)
}

func (c *cluster) probe(p *container) {
	probe := p.pod.Spec.Containers[0].ReadinessProbe
	p.failures++
	if r, err := c.prober.Get("https://" + address(p.pod.Metadata.Name) + ":7900" + probe.HTTPGet.Path); err == nil {
		r.Body.Close()
		if r.StatusCode == http.StatusOK {
			p.failures = 0
		}
	}
	if ready := p.failures == 0 || p.ready && p.failures < probe.FailureThreshold; ready != p.ready {
		c.setReady(p, ready)
	}
}

// tick does the work of all kubelets once, and waits for a second.
func (c *cluster) tick() {
	var list struct{ Items []pod }
	c.must("GET", pods, "", &list)
	for _, p := range list.Items {
		name := p.Metadata.Name
		now, deleted := c.containers[name], p.Metadata.DeletionTimestamp != ""
		runs := now != nil && now.runs()
		switch {
		case deleted && !runs:
			c.request("DELETE", pods+"/"+name,
				fmt.Sprintf(`{"gracePeriodSeconds": 0, "preconditions": {"uid": %q}}`, p.Metadata.UID), nil)
			delete(c.containers, name)
		case deleted:
			if !now.stopping {
				now.stopping, now.ready = true, false
				c.check(now.cmd.Process.Signal(syscall.SIGTERM))
			}
		case !runs && p.Spec.NodeName != "" && !slices.Contains(c.down, name):
			c.start(p)
		case now != nil:
			c.probe(now)
		}
	}
	if ready := c.ready(""); ready < c.minReady {
		c.t.Fatalf("only %d pods are ready, want at least %d", ready, c.minReady)
	}
	time.Sleep(time.Second)
}

// ready counts the ready pods with an image, or with any image if it is empty.
func (c *cluster) ready(image string) (n int) {
	for _, p := range c.containers {
		if p.ready && (image == "" || p.pod.Spec.Containers[0].Image == image) {
			n++
		}
	}
	return n
}
