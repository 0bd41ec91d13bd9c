package client_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
)

var (
	banners = group.DefineObject("banner", func() *int { return new(int) }).OnDemand(group.OnDemand{})
	paint   = group.Command(banners, "paint", func(_ *int, n int) (string, error) { return strings.Repeat("x", n), nil })
)

func TestHazard447_AnObjectDropsWhatAClientHasReceived(t *testing.T) {
	const size, token = 8000, "token-of-the-painter"
	f, ctx := start(t, 3, withToken("painter call:banner "+token), func(c *fleet.Config) {
		c.Types = append(c.Types, banners)
		c.Defaults.SleepAfter, c.Defaults.UnloadAfter = 200*time.Millisecond, 200*time.Millisecond
	}), t.Context()
	// The object is unloaded before the receipt comes, so a later command has to carry it.
	shrinks := func(name string) bool {
		for range 8 {
			is(t, "")(paint.Call(ctx, f.Node(0), name, 0))
			time.Sleep(700 * time.Millisecond)
			if s, err := f.Node(0).GroupStatus(ctx, name); err == nil && s.SnapshotSize > 0 && s.SnapshotSize < size {
				return true
			}
		}
		return false
	}
	for _, closes := range []bool{false, true} {
		dropped := false
		for try := 0; try < 10 && !dropped; try++ { // a busy machine may lose a receipt
			c, name := connect(t, token, addresses(f)...), fmt.Sprint("banner-", closes, try)
			is(t, strings.Repeat("x", size))(paint.Call(ctx, c, name, size))
			if closes {
				c.Close()
			}
			dropped = shrinks(name)
		}
		if !dropped {
			t.Errorf("the object keeps the result; the client was closed: %v", closes)
		}
	}
}
