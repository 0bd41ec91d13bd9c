package fleettest_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

func TestNodesStopAndStartWithoutSockets(t *testing.T) {
	t.Parallel()
	test := func(t *testing.T) {
		c := fleet.Config{Types: []group.Type{counters}}
		stopAndStart(t, fleettest.StartOn(t, fleettest.Memory, c, c, fleet.Config{Types: c.Types, DataDir: t.TempDir()}))
	}
	t.Run("real time", test)
	t.Run("synctest", func(t *testing.T) { fleettest.Synctest(t, test) })
}

// fatalRecorder is a test that reports why it would have failed.
type fatalRecorder struct {
	testing.TB
	said chan string
}

func (r fatalRecorder) Fatalf(format string, args ...any) {
	r.said <- fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func refuses(t *testing.T, want string, misuse func(testing.TB)) {
	t.Helper()
	r := fatalRecorder{t, make(chan string)}
	go func() { misuse(r); close(r.said) }()
	if got := <-r.said; !strings.Contains(got, want) {
		t.Errorf("the test ends with %q, want %q", got, want)
	}
}

func TestMisuseEndsTheTestWithAdvice(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		refuses(t, "call fleettest.Synctest", func(t testing.TB) { fleettest.Start(t, 1, counters) })
	})
	fleettest.Synctest(t, func(t *testing.T) {
		for want, misuse := range map[string]func(testing.TB){
			"no network 7":    func(t testing.TB) { fleettest.StartOn(t, 7, fleet.Config{}) },
			"network Memory":  func(t testing.TB) { fleettest.StartOn(t, fleettest.Loopback, fleet.Config{}) },
			"Config.Admin":    func(t testing.TB) { fleettest.StartWith(t, fleet.Config{Admin: "127.0.0.1:0"}) },
			"AdvertiseListen": func(t testing.TB) { fleettest.StartWith(t, fleet.Config{AdvertiseListen: "127.0.0.1:0"}) },
			"goes forward":    func(t testing.TB) { fleettest.Start(t, 1, counters).Advance(-1) },
			"100 years":       func(t testing.TB) { fleettest.Start(t, 1, counters).Advance(200 * 365 * day) },
			"more than half":  func(t testing.TB) { f := fleettest.Start(t, 2, counters); f.Stop(1); f.Advance(day) },
		} {
			refuses(t, want, misuse)
		}
	})
}
