// Package parallel runs more tests beside each other than there are processors, for packages whose tests mostly wait: for
// nodes to hear each other, or for clocks.
package parallel

import (
	"flag"
	"os"
	"strconv"

	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

// Main runs the tests of a package, eight parallel ones at a time unless -parallel is given. Call it in TestMain.
func Main(m interface{ Run() int }) {
	Allow(8)
	os.Exit(m.Run())
}

// Allow lets n parallel tests run at a time, unless -parallel is given. Their garbage adds up, so it also calls [tuning.CollectLess].
// Call it in TestMain.
func Allow(n int) {
	tuning.CollectLess()
	flag.Parse()
	if p := flag.Lookup("test.parallel"); p.Value.String() == p.DefValue {
		if err := p.Value.Set(strconv.Itoa(n)); err != nil {
			panic(err)
		}
	}
}
