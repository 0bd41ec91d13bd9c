package grouptest

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/data/stray"
)

// RequireTx fails the test if the function of a [group.Atomically] makes a call that does not go through its tx. It
// covers nodes, clients and the callers of this package, until the test ends. The call itself is still made. Calls from
// goroutines that the function starts are not noticed.
//
// It affects the whole process, so like t.Setenv it panics in a parallel test.
func RequireTx(t testing.TB) {
	t.Setenv("RAFTFLEET_REQUIRE_TX", "1") // only to rule out parallel tests
	t.Cleanup(stray.Forbid(func(problem string) { t.Errorf("%s%s", callSite(), problem) }))
}
