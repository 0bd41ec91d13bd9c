package worst

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/group"
)

// shapes returns JSON of nearly a size: long, with many values, with many fields, and deep.
func shapes(size int) map[string]string {
	var fields strings.Builder
	for i := 0; fields.Len() < size-40; i++ {
		fmt.Fprintf(&fields, `"%x":[],`, i)
	}
	nest := strings.Repeat(`{"Lines":[`, 4990) + strings.Repeat("]}", 4990) + ","
	return map[string]string{
		"text":   `"` + strings.Repeat("x", size-2) + `"`,
		"list":   "[" + strings.Repeat("{},", size/3-2) + "{}]",
		"fields": "{" + fields.String() + `"":[]}`,
		"nests":  "[" + strings.Repeat(nest, size/len(nest)-1) + "{}]",
		"open":   strings.Repeat("[", size),
	}
}

const existing = "somebody"

// routes returns all routes that the node describes, with names that nothing has. Those of groups come again with an existing group.
func (n *node) routes() (all [][2]string) {
	a, err := http.Get("http://" + n.addr + "/v1/openapi.json")
	if err != nil {
		n.Fatal(err)
	}
	defer a.Body.Close()
	var document struct {
		Paths map[string]map[string]json.RawMessage
	}
	if err := json.NewDecoder(a.Body).Decode(&document); err != nil || len(document.Paths) < 50 {
		n.Fatalf("%d paths: %v", len(document.Paths), err)
	}
	for path, methods := range document.Paths {
		for method := range methods {
			paths := []string{path}
			if strings.Contains(path, "/groups/{name}") {
				for _, op := range []string{"lines", "fields", "text"} {
					paths = append(paths, strings.NewReplacer("{name}", existing, "{type}", "document", "{op}", op).Replace(path))
				}
			}
			for _, path := range slices.Compact(paths) {
				all = append(all, [2]string{strings.ToUpper(method), regexp.MustCompile(`{\w+}`).ReplaceAllString(path, "nobody")})
			}
		}
	}
	return all
}

func TestEveryRouteAnswersTheWorstInput(t *testing.T) {
	n := start(t)
	bodies := map[int]map[string]string{256 << 10: shapes(256 << 10)} // the limits of the routes
	if *heavy {
		bodies[2<<20], bodies[8<<20] = shapes(2<<20), shapes(8<<20)
	}
	long := strings.Repeat("x", 60<<10)
	var decoded atomic.Bool
	for i, route := range n.routes() {
		name := fmt.Sprint(existing, i) // a route may remove its group
		method, path := route[0], strings.Replace(route[1], existing, name, 1)
		if path != route[1] {
			n.must(operation(name, "call", "fill"), "1")
		}
		var all sync.WaitGroup
		try := func(what, path, body string) {
			all.Go(func() {
				if status, answer := n.ask(method, path, body); status == 0 || status >= 500 {
					t.Errorf("%s %s with %s: %d %s", method, route[1], what, status, answer)
				} else if status == http.StatusOK && body != "" && path == "/v1/groups/"+name+"/query/fields" {
					decoded.Store(true)
				}
			})
		}
		try("a long name", strings.Replace(path, "nobody", long, 1), "")
		try("a long parameter", path+"?arg="+long, "")
		try("many parameters", path+"?"+strings.Repeat("group=a&", 7000), "")
		for size, byShape := range bodies {
			for shape, body := range byShape {
				if method != "GET" || shape == "list" {
					try(fmt.Sprintf("%s of %d bytes", shape, size), path, body)
				}
			}
		}
		all.Wait()
	}
	if !decoded.Load() {
		t.Error("no argument has reached an existing group")
	}
	n.servesOthers()
}

const filled = 4 // documents

func startWithDocuments(t *testing.T) *node {
	n := start(t)
	for i := range filled {
		n.must(operation(fmt.Sprint(i), "call", "fill"), fmt.Sprint(documentBytes))
	}
	return n
}

// Each row asks for more than a gigabyte, and takes only the status of the answers.
func TestCallersThatDoNotReadTheirAnswers(t *testing.T) {
	steps := `{"steps":[` + strings.Repeat(`{"group":"0","type":"document","operation":"read"},`, 1023) + `{"group":"1","type":"document","operation":"read"}]}`
	for what, request := range map[string]func(name string, i int) (method, path, body string){
		"queries":  func(name string, _ int) (_, _, _ string) { return "POST", operation(name, "query", "read"), "" },
		"commands": func(name string, _ int) (_, _, _ string) { return "POST", operation(name, "call", "echo"), "" },
		"watches": func(name string, i int) (_, _, _ string) {
			return "GET", operation(name, "watch", fmt.Sprint("read?arg=", i)), ""
		},
		"states":       func(name string, _ int) (_, _, _ string) { return "GET", "/v1/groups/" + name + "/state", "" },
		"transactions": func(string, int) (_, _, _ string) { return "POST", "/v1/transactions", steps },
	} {
		t.Run(what, func(t *testing.T) {
			if what != "queries" {
				onlyHeavy(t)
			}
			n := startWithDocuments(t)
			var all []net.Conn
			for i := range 2000 {
				all = append(all, n.dial())
				method, path, body := request(fmt.Sprint(i%filled), i)
				io.WriteString(all[i], head(method, path, len(body))+"Raftfleet-Timeout: 5s\r\n\r\n"+body)
			}
			n.servesOthers()
			for i, c := range all {
				if status(c) == 0 {
					t.Fatalf("request %d has no answer", i)
				}
			}
			n.servesOthers()
		})
	}
}

func TestBodiesThatNeverEnd(t *testing.T) {
	n := start(t)
	body := shapes(8 << 20)["text"]
	var all sync.WaitGroup
	for range 200 {
		c := n.dial()
		all.Go(func() {
			io.WriteString(c, head("POST", operation("loud", "call", "text"), len(body))+"\r\n")
			io.WriteString(c, body[:len(body)-1])
		})
	}
	all.Wait()
	n.servesOthers()
}

// manyFields returns header lines that take twenty times their size in memory.
func manyFields() string {
	var fields strings.Builder
	for i := 0; fields.Len() < 60<<10; i++ {
		fmt.Fprintf(&fields, "%x:\r\n", i)
	}
	return fields.String()
}

func TestLongHeadsOfRequestsThatNeverEnd(t *testing.T) {
	for what, request := range map[string]string{
		"half a head":       head("GET", "/livez", 0) + manyFields(),
		"no body, no route": head("POST", "/nowhere", 9) + manyFields() + "\r\n",
		"no body, refused":  head("POST", operation("loud", "call", "text"), 1<<30) + manyFields() + "\r\n",
	} {
		t.Run(what, func(t *testing.T) {
			if what != "half a head" {
				onlyHeavy(t)
			}
			n := start(t)
			for i := range 1500 {
				if io.WriteString(n.dial(), request); i%20 == 0 {
					n.servesOthers()
				}
			}
			if n.servesOthers(); n.peak() > container*2/3 { // on a slow machine, the timeout for heads keeps it within the whole
				t.Error("the heads take two thirds of the node's container")
			}
		})
	}
}

func TestWatchesWithLongHeaders(t *testing.T) {
	onlyHeavy(t)
	n, fields := start(t), manyFields()
	for i := range 1000 {
		c := n.dial()
		io.WriteString(c, head("GET", operation("loud", "watch", "read"), 0)+fields+"\r\n")
		if status(c) == 0 {
			t.Fatalf("watch %d has no answer", i)
		}
	}
	n.servesOthers()
}

func TestTenThousandConnectionsBesideTheWatches(t *testing.T) {
	onlyHeavy(t)
	const connections, watches = 10_000, 7500
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil || files.Cur < connections+watches+2100 {
		t.Skipf("a process may open %d files: %v", files.Cur, err)
	}
	n := start(t)
	var watching, calling []net.Conn
	for i := range watches {
		watching = append(watching, n.dial())
		io.WriteString(watching[i], head("GET", operation(fmt.Sprint(i%10), "watch", "read"), 0)+"\r\n")
	}
	for i, c := range watching {
		if got := status(c); got != http.StatusOK {
			t.Fatalf("watch %d: %d", i, got)
		}
	}
	for i := range connections {
		calling = append(calling, n.dial())
		io.WriteString(calling[i], head("POST", operation(fmt.Sprint("called", i%10), "call", "fill"), 1)+"\r\n1")
	}
	answers := make(map[int]int)
	for _, c := range calling {
		answers[status(c)]++
	}
	if t.Log(answers); answers[http.StatusOK] == 0 || answers[http.StatusOK]+answers[http.StatusTooManyRequests] != connections {
		t.Errorf("the statuses are %v", answers)
	}
}

func TestTheLargestCallsOfAClient(t *testing.T) {
	onlyHeavy(t)
	large := strings.Repeat("x", 1<<20-1<<10)
	for what, call := range map[string]func(ctx context.Context, c *client.Client, name string, i int) error{
		"commands": func(ctx context.Context, c *client.Client, name string, _ int) error {
			_, err := text.Call(ctx, c, name, large)
			return err
		},
		"queries": func(ctx context.Context, c *client.Client, name string, i int) error {
			_, err := read.Call(ctx, c, name, i)
			return err
		},
		"watches": func(ctx context.Context, c *client.Client, name string, i int) (err error) {
			for _, err = range read.Watch(ctx, c, name, i) {
				break
			}
			return err
		},
	} {
		t.Run(what, func(t *testing.T) {
			n := startWithDocuments(t)
			c, err := client.New(client.Config{Addresses: []string{n.addr}, CallTimeout: 5 * time.Second})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			var all sync.WaitGroup
			for i := range 400 {
				all.Go(func() {
					if err := call(t.Context(), c, fmt.Sprint(i%filled), i); err != nil && !errors.Is(err, group.ErrOverloaded) && !errors.Is(err, context.DeadlineExceeded) {
						t.Errorf("call %d: %v", i, err)
					}
				})
			}
			n.servesOthers()
			all.Wait()
			if _, err := fill.Call(t.Context(), c, "quiet", 1); err != nil {
				t.Error(err)
			}
		})
	}
}
