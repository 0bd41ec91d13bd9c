// Package offline keeps tests away from the network of their machine. A test binds and sends on loopback only, and asks no name server.
// One that needs other addresses calls [Isolated]. A package whose tests use host names calls [ReplaceResolver].
package offline

import (
	"bytes"
	"errors"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"testing"
)

// isolatedVariable is set in the process that Isolated starts.
const isolatedVariable = "RAFTFLEET_ISOLATED"

// Isolated reports whether this process has no address but loopback, so that a top-level test may bind to all addresses and send to any.
// If not, the test must return: Isolated has run it in another process, in a network namespace of its own, and has passed on the result.
// It skips the test where it cannot make a namespace.
func Isolated(t *testing.T) bool {
	t.Helper()
	started := os.Getenv(isolatedVariable) != ""
	if started {
		if err := raiseLoopback(); errors.Is(err, os.ErrPermission) {
			t.Skip("may not configure its network namespace: ", err)
		} else if err != nil {
			t.Fatal(err)
		}
	}
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(addrs, isBeyondLoopback) {
		return true
	}
	if started {
		t.Fatalf("a new network namespace has the addresses %v", addrs)
	}
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	cmd := exec.CommandContext(t.Context(), program, "-test.v", "-test.timeout=10m", "-test.run=^"+regexp.QuoteMeta(t.Name())+"$")
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), isolatedVariable+"=1"), &out, &out
	if err := startIsolated(cmd); err != nil {
		t.Skip("needs a network namespace, or a machine with only loopback: ", err)
	}
	err = cmd.Wait()
	if err == nil && bytes.Contains(out.Bytes(), []byte("--- SKIP: "+t.Name()+" ")) {
		t.Skip(&out)
	}
	if err != nil || !bytes.Contains(out.Bytes(), []byte("--- PASS: "+t.Name()+" ")) {
		t.Errorf("in a network namespace: %v\n%s", err, &out)
	}
	return false
}

func isBeyondLoopback(a net.Addr) bool {
	n, ok := a.(*net.IPNet)
	return !ok || !n.IP.IsLoopback()
}
