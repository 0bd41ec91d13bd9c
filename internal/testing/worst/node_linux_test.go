package worst

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

const (
	container = 1 << 30
	// documentBytes is about the most that an object can hold.
	documentBytes  = 7 << 20
	folderVariable = "WORST_NODE_FOLDER"
)

type (
	document struct{ Text string }
	// A line is large in memory, however short its JSON is.
	line struct {
		A, B, C, D, E, F, G, H string
		Lines                  []line
	}
)

var (
	documents = group.DefineObject("document", func() *document { return new(document) }).OnDemand(group.OnDemand{}).MaxStateBytes(8 << 20)

	fill = group.Command(documents, "fill", func(d *document, n int) (int, error) { d.Text = strings.Repeat("x", n); return n, nil })
	// The argument of read makes watches differ.
	read = group.Query(documents, "read", func(d *document, n int) (string, error) { return d.Text, nil })
	_    = group.Command0(documents, "echo", func(d *document) (string, error) { return d.Text[:len(d.Text)*3/4], nil })
	_    = group.Command(documents, "lines", func(_ *document, l []line) (int, error) { return len(l), nil })
	_    = group.Query(documents, "fields", func(_ *document, f map[string][]string) (int, error) { return len(f), nil })
	text = group.Command(documents, "text", func(_ *document, s string) (int, error) { return len(s), nil })
)

func TestMain(m *testing.M) {
	folder := os.Getenv(folderVariable)
	if folder == "" {
		os.Exit(m.Run())
	}
	n, err := fleet.Activate(context.Background(), "zone", fleet.Config{
		Name: "node", DataDir: folder, Types: []group.Type{documents}, Logger: slog.New(slog.DiscardHandler),
		Gossip: "127.0.0.1:0", Listen: "127.0.0.1:0", Admin: "127.0.0.1:0",
	})
	if err != nil {
		panic(err)
	}
	fmt.Println(n.AdminAddr())
	io.Copy(io.Discard, os.Stdin) // until the test has ended
}

var heavy = flag.Bool("heavy", false, "also run the tests that take long")

func onlyHeavy(t *testing.T) {
	if !*heavy {
		t.Skip("it needs the flag -heavy")
	}
}

type node struct {
	*testing.T
	addr string
	pid  int
}

// start returns a node. At the end of the test, it must have stayed within its container.
func start(t *testing.T) *node {
	integration.Only(t)
	cmd := exec.Command(os.Args[0])
	cmd.Env, cmd.Stderr = append(os.Environ(), "GOMEMLIMIT=921MiB", folderVariable+"="+t.TempDir()), os.Stderr
	in, _ := cmd.StdinPipe() // these fail only after Start
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	n := &node{T: t, pid: cmd.Process.Pid}
	var guard sync.WaitGroup
	guard.Go(func() {
		peak := 0
		for ; t.Context().Err() == nil && peak <= container; time.Sleep(20 * time.Millisecond) {
			peak = n.peak()
		}
		if t.Logf("the node had at most %d MiB", peak>>20); peak > container {
			t.Error("that is more than its container has")
			cmd.Process.Kill()
		}
	})
	t.Cleanup(func() { guard.Wait(); in.Close(); cmd.Process.Kill(); cmd.Wait() })
	if _, err := fmt.Fscanln(out, &n.addr); err != nil {
		t.Fatal(err)
	}
	return n
}

var peakLine = regexp.MustCompile(`VmHWM:\s*(\d+)`)

func (n *node) peak() int {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.pid)) // without it, the requests fail
	if m := peakLine.FindSubmatch(status); m != nil {
		kib, _ := strconv.Atoi(string(m[1]))
		return kib << 10
	}
	return 0
}

func operation(name, verb, op string) string {
	return fmt.Sprintf("/v1/types/document/groups/%s/%s/%s", name, verb, op)
}

// ask returns the status of a request and the beginning of its answer. Without one, the status is 0.
func (n *node) ask(method, path, body string) (int, string) {
	q, err := http.NewRequestWithContext(n.Context(), method, "http://"+n.addr+path, strings.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	q.Header.Set("Content-Type", "application/json")
	a, err := http.DefaultClient.Do(q)
	if err != nil {
		return 0, fmt.Sprintf("%.300s", err)
	}
	defer a.Body.Close()
	b, _ := bufio.NewReaderSize(a.Body, 300).ReadSlice('\n') // a stream does not end
	return a.StatusCode, string(b)
}

func (n *node) must(path, body string) {
	n.Helper()
	if status, answer := n.ask("POST", path, body); status != http.StatusOK {
		n.Fatalf("%s: %d %s", path, status, answer)
	}
}

// servesOthers checks that a quiet group gets its command through.
func (n *node) servesOthers() {
	n.Helper()
	n.must(operation("quiet", "call", "fill"), "1")
}

// dial returns a connection that stays open until the test ends.
func (n *node) dial() net.Conn {
	n.Helper()
	c, err := net.Dial("tcp", n.addr)
	if err != nil {
		n.Fatal(err)
	}
	n.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(2 * time.Minute))
	return c
}

func head(method, path string, bodyBytes int) string {
	return fmt.Sprintf("%s %s HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: %d\r\n", method, path, bodyBytes)
}

// status reads no more of an answer than its status, which is 0 without one.
func status(c net.Conn) int {
	first := make([]byte, len("HTTP/1.1 200"))
	if _, err := io.ReadFull(c, first); err != nil {
		return 0
	}
	code, _ := strconv.Atoi(string(first[9:]))
	return code
}
