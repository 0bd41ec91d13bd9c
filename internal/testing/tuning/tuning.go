// Package tuning sets how many runs the tests make, and how much memory they trade for time.
package tuning

import (
	"flag"
	"os"
	"runtime/debug"
	"strconv"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// Runs returns how many runs of one kind a test makes: few, or many if [integration.More] is true.
func Runs[N int | uint64](few, many N) N {
	if integration.More() {
		return many
	}
	return few
}

// FewChecks limits each property test of package rapid to n cases, unless [integration.More] is true, or -rapid.checks or RAPID_CHECKS is
// given. Call it in TestMain, before the flags are parsed.
func FewChecks(n int) {
	if integration.More() || os.Getenv("RAPID_CHECKS") != "" {
		return
	}
	if err := flag.Set("rapid.checks", strconv.Itoa(n)); err != nil {
		panic(err)
	}
}

// CollectLess makes the garbage collector run less often, unless GOGC is set. Call it in TestMain of a package that allocates much and keeps little.
func CollectLess() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
}
