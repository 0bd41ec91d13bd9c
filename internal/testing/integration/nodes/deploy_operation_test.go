package nodes_test

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/kv"
	"github.com/raftfleet/raftfleet/group/lock"
	"github.com/raftfleet/raftfleet/internal/daemon/builtin"
)

func TestTheUnitLetsGossipListTheAddressesOfTheMachine(t *testing.T) {
	unit := readDeployFile(t, "systemd/fleetd.service")
	if !regexp.MustCompile(`(?m)^RestrictAddressFamilies=.*\bAF_NETLINK\b`).MatchString(unit) {
		t.Error("the unit does not allow AF_NETLINK")
	}
}

// RaftfleetCallsFail is critical, so a caller must not be able to raise it by a mistake.
func TestMistakesOfCallersAreNoFailedCalls(t *testing.T) {
	t.Parallel()
	n := fleettest.StartWith(t, fleet.Config{InMemory: true, Admin: "127.0.0.1:0", Types: builtin.Types()}).Node(0)
	ctx := t.Context()
	call := func(of group.Type, name, op, argument string) error {
		_, err := group.CallJSON(ctx, n, of, name, op, []byte(argument), false)
		return err
	}
	const put = `{"key":"a","value":"b"}`
	if err := call(kv.Type, "k", "put", put); err != nil {
		t.Fatal(err)
	}
	_, command := n.Command(ctx, "none", []byte("x"))
	_, query := n.Query(ctx, "none", []byte("x"))
	_, large := n.Command(ctx, "k", make([]byte, 2<<20))
	for _, c := range [][2]error{
		{command, group.ErrNoGroup}, {query, group.ErrNoGroup}, {large, group.ErrCommandTooLarge},
		{call(lock.Type, "k", "acquire", `{"owner":"a","ttl_ms":1}`), group.ErrWrongType},
		{call(kv.Type, "j\xfcrg", "put", put), group.ErrInvalidArgument},
	} {
		if !errors.Is(c[0], c[1]) {
			t.Errorf("got %v, want %v", c[0], c[1])
		}
	}
	failures := func(want string) {
		t.Helper()
		got := regexp.MustCompile(`(?m)^raftfleet_call_failures_total.*$`).FindAllString(httpGet(t, n, "/metrics"), -1)
		if text := strings.ReplaceAll(strings.Join(got, ", "), "raftfleet_call_failures_total", ""); text != want {
			t.Errorf("failures: %s, want %s", text, want)
		}
	}
	failures(`{call="command"} 0, {call="query"} 0`)

	late, cancel := context.WithTimeout(ctx, 0)
	defer cancel()
	if _, err := n.Command(late, "k", []byte("x")); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatal(err)
	}
	failures(`{call="command"} 1, {call="query"} 0`)
}

// Backups to S3 need root certificates, and fleetctl needs a temporary directory, also where the root file system is read-only.
// The image also carries the licenses of what it links.
func TestContainersHaveRootCertificatesAndATemporaryDirectory(t *testing.T) {
	for _, c := range []struct{ file, pattern string }{
		{"Containerfile", `(?s)\nFROM scratch\n.*\nCOPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/\n`},
		{"Containerfile", `(?s)chmod 1777 /out/root/tmp\n.*\nFROM scratch\n.*\nCOPY --from=build /out/root/ /\n`},
		{"Containerfile", `(?s)\.ci/licenses /out/licenses .*\nFROM scratch\n.*\nCOPY \S+ /out/licenses /licenses\n`},
		{"compose/compose.yaml", `read_only: true\n  tmpfs: \["/tmp:`},
		{"kubernetes/fleetd.yaml", `(?s)\{name: tmp, mountPath: /tmp\}.*\{name: tmp, emptyDir: `},
	} {
		if !regexp.MustCompile(c.pattern).MatchString(readDeployFile(t, c.file)) {
			t.Errorf("%s does not match %s", c.file, c.pattern)
		}
	}
}
