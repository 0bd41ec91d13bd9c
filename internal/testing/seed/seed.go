// Package seed gives random tests their seed. It is 1, so that a test does the same every day. RAFTFLEET_SEED sets another one,
// as .ci/search does.
//
// Importing the package also seeds the property tests of package rapid, unless -rapid.seed or RAPID_SEED is given.
package seed

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"

	_ "pgregory.net/rapid" // defines the flag rapid.seed
)

var value = uint64(1)

func init() {
	if text := os.Getenv("RAFTFLEET_SEED"); text != "" {
		var err error
		if value, err = strconv.ParseUint(text, 10, 63); err != nil || value == 0 {
			fmt.Fprintf(os.Stderr, "RAFTFLEET_SEED is %q: give a number from 1 to 2^63-1\n", text)
			os.Exit(2)
		}
	}
	if f := flag.Lookup("rapid.seed"); f.Value.String() == "0" { // 0 would mean a random one
		if err := f.Value.Set(strconv.FormatUint(value, 10)); err != nil {
			panic(err)
		}
	}
}

// Of returns the seed, and logs how to repeat the test with it.
func Of(t testing.TB) uint64 {
	t.Helper()
	t.Logf("RAFTFLEET_SEED=%d", value)
	return value
}

// Rand returns a generator that starts from the seed. It is safe for concurrent use.
func Rand(t testing.TB) *rand.Rand {
	t.Helper()
	return rand.New(&lockedSource{source: rand.NewPCG(Of(t), 0)})
}

type lockedSource struct {
	mu     sync.Mutex
	source rand.Source
}

func (s *lockedSource) Uint64() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.source.Uint64()
}
