package lan

import (
	"bytes"
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

const (
	insideVariable = "RAFTFLEET_LAN"
	token          = "a-token-for-the-tests"
)

// A lan is a bridge in the test's own namespace, where the name servers run too.
type lan struct {
	*testing.T
	dns   *nameServers
	dir   string
	hosts int
}

// inLAN runs a top-level test in another process, which has its own network and its own resolv.conf.
func inLAN(t *testing.T, test func(*lan)) {
	integration.Only(t)
	if os.Getenv(insideVariable) != "" {
		test(newLAN(t))
		return
	}
	t.Parallel()
	probe := exec.Command("unshare", "--net", "--mount", "ip", "link", "add", "type", "veth")
	if out, err := probe.CombinedOutput(); err != nil {
		t.Skipf("needs root and iproute2: %v: %s", err, out)
	}
	args := []string{"--net", "--mount", os.Args[0], "-test.v", "-test.timeout=20m", "-test.run=^" + t.Name() + "$"}
	flag.Visit(func(f *flag.Flag) {
		if !strings.HasPrefix(f.Name, "test.") {
			args = append(args, "-"+f.Name+"="+f.Value.String())
		}
	})
	cmd := exec.CommandContext(t.Context(), "unshare", args...)
	cmd.Env = append(os.Environ(), insideVariable+"="+fleetd(t))
	out, err := cmd.CombinedOutput()
	if err != nil || !bytes.Contains(out, []byte("--- PASS: "+t.Name())) {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Logf("%s", out)
}

func fleetd(t *testing.T) string {
	if bin := os.Getenv("RAFTFLEET_PROGRAMS"); bin != "" {
		return filepath.Join(bin, "fleetd")
	}
	path := filepath.Join(t.TempDir(), "fleetd")
	if out, err := exec.Command("go", "build", "-o", path, "../../../cmd/fleetd").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return path
}

func newLAN(t *testing.T) *lan {
	l := &lan{T: t, dir: t.TempDir()}
	l.must(os.WriteFile(l.dir+"/resolv.conf", []byte("nameserver 10.9.0.1\nnameserver 10.9.0.2\n"), 0o644))
	l.must(os.WriteFile(l.dir+"/token", []byte(token), 0o600))
	l.shell(nil, `ip link set lo up; ip link add lan type bridge; ip link set lan up
		ip addr add 10.9.0.1/24 dev lan; ip addr add 10.9.0.2/24 dev lan; ip addr add fd09::1/64 dev lan nodad
		mount --bind %s/resolv.conf /etc/resolv.conf`, l.dir)
	l.dns = startNameServers(t, "10.9.0.1", "10.9.0.2")
	return l
}

func (l *lan) must(err error) {
	l.Helper()
	if err != nil {
		l.Fatal(err)
	}
}

func (l *lan) shell(prefix []string, format string, args ...any) {
	l.Helper()
	command := append(prefix, "sh", "-ec", fmt.Sprintf(format, args...))
	if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
		l.Fatalf("%q: %v: %s", command, err, out)
	}
}

func (l *lan) await(what string, holds func() bool) {
	l.Helper()
	for deadline := time.Now().Add(90 * time.Second); !holds(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			l.Fatal("never: " + what)
		}
	}
}

// A host is a network namespace that runs one node.
type host struct {
	*lan
	name, dnsName string
	v4, v6        string // v4 is empty if the host has only IPv6
	pid           string // of a process that keeps the namespace
	flags         []string
	node          *exec.Cmd
}

// addHosts gives each host a name with its first address.
func (l *lan) addHosts(count int, hasV4 bool) (hosts []*host) {
	for range count {
		number := l.hosts
		l.hosts++
		h := &host{lan: l, name: fmt.Sprint("n", number), v6: fmt.Sprint("fd09::", 10+number)}
		keeper := exec.Command("sleep", "1h")
		l.run(keeper, syscall.CLONE_NEWNET)
		h.pid, h.dnsName = strconv.Itoa(keeper.Process.Pid), h.name+".test"
		l.shell(nil, "ip link add %s type veth peer name eth0 netns %s; ip link set %[1]s master lan up", h.name, h.pid)
		h.configure("ip link set lo up; ip addr add %s/64 dev eth0 nodad; ip link set eth0 up", h.v6)
		if hasV4 {
			h.v4 = fmt.Sprint("10.9.0.", 10+number)
			h.configure("ip addr add %s/24 dev eth0", h.v4)
		}
		l.dns.set(h.dnsName, h.ip())
		l.Cleanup(h.showLog)
		hosts = append(hosts, h)
	}
	return hosts
}

// run starts a process that ends with the test.
func (l *lan) run(cmd *exec.Cmd, namespaces uintptr) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: namespaces, Pdeathsig: syscall.SIGKILL}
	l.must(cmd.Start())
	l.Cleanup(func() { kill(cmd) })
}

func kill(cmd *exec.Cmd) {
	_ = cmd.Process.Kill() // it may have ended
	_ = cmd.Wait()
}

func (h *host) ip() string { return cmp.Or(h.v4, h.v6) }

func (h *host) configure(format string, args ...any) {
	h.Helper()
	h.shell([]string{"nsenter", "-t", h.pid, "-n"}, format, args...)
}

func (h *host) logPath() string { return filepath.Join(h.dir, h.name+".log") }

func (h *host) showLog() {
	if log, _ := os.ReadFile(h.logPath()); h.Failed() {
		h.Logf("the log of %s ends with:\n%s", h.name, log[max(0, len(log)-3000):])
	}
}

// start runs a node that listens on all addresses, as the files in deploy do. It keeps the flags of earlier starts.
func (h *host) start(flags ...string) {
	h.flags = append(h.flags, flags...)
	log, err := os.OpenFile(h.logPath(), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	h.must(err)
	defer log.Close()
	h.node = exec.Command("nsenter", append([]string{
		"-t", h.pid, "-n", os.Getenv(insideVariable), "run", "--data", filepath.Join(h.dir, h.name), "--name", h.name,
		"--zone", h.name, "--insecure", "--gossip", "0.0.0.0:7946", "--listen", "0.0.0.0:7947", "--admin", "0.0.0.0:7900",
		"--admin-token-file", h.dir + "/token", "--drain-timeout", "0s",
	}, h.flags...)...)
	h.node.Stderr = log
	h.run(h.node, 0)
}

// byName returns the flags with which the node advertises its name.
func (h *host) byName() []string {
	return []string{"--advertise-gossip", h.dnsName + ":7946", "--advertise-listen", h.dnsName + ":7947"}
}

// request returns the answer of the admin API, or an error unless its status is 200.
func (h *host) request(method, path, body string) ([]byte, error) {
	r, err := http.NewRequest(method, "http://"+net.JoinHostPort(h.ip(), "7900")+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Header.Set("Authorization", "Bearer "+token)
	r.Header.Set("Content-Type", "application/json")
	r.Close = true
	response, err := (&http.Client{Timeout: time.Minute, Transport: new(http.Transport)}).Do(r)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", response.Status, answer)
	}
	return answer, err
}

// status returns the zero value if the node does not answer.
func (h *host) status() (s view.Status) {
	if answer, err := h.request(http.MethodGet, "/v1/status", ""); err == nil {
		h.must(json.Unmarshal(answer, &s))
	}
	return s
}

func (l *lan) awaitReady(hosts ...*host) {
	l.Helper()
	for _, h := range hosts {
		l.await(h.name+" is ready", func() bool {
			_, err := h.request(http.MethodGet, "/caughtupz", "")
			return err == nil
		})
	}
}

func TestHazard499_AWrongMTUIsNamed(t *testing.T) {
	inLAN(t, func(l *lan) {
		hosts := l.addHosts(2, true)
		for _, h := range hosts {
			h.configure("ip link set eth0 mtu 9000 gso_max_segs 1") // the bridge takes 1,500 bytes
		}
		hosts[0].start("--local")
		l.awaitReady(hosts[0])
		hosts[1].start("--local", "--join", hosts[0].v4+":7946", "--join-only")
		l.await("the MTU is named", func() bool {
			namesIt := func(p view.Problem) bool { return strings.Contains(p.Reason, "MTU") }
			return slices.ContainsFunc(hosts[0].status().Problems, namesIt)
		})
		for _, h := range hosts {
			h.configure("ip link set eth0 mtu 1500")
		}
		l.awaitReady(hosts...)
	})
}

// The kernel sends from a machine's first address, or from a temporary one of IPv6.
func TestANodeAdvertisesItsOwnEntryInTheJoinList(t *testing.T) {
	inLAN(t, func(l *lan) {
		hosts := l.addHosts(2, true)
		for i, h := range hosts {
			h.configure("ip addr add 10.9.0.20%d/24 dev eth0", i)
			h.start("--local", "--join", "10.9.0.200:7946,10.9.0.201:7946")
		}
		l.awaitReady(hosts...)
		for _, n := range hosts[0].status().Nodes {
			if !strings.HasPrefix(n.Addr, "10.9.0.20") {
				l.Errorf("%s advertises %s", n.Name, n.Addr)
			}
		}
	})
}
