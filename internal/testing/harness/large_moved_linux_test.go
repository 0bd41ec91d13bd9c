package harness

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/daemon/localfleet"
)

// TestLargeStateIsKeptRestoredAndRecovered moves a state of 50 MB between processes in all the ways that there are: a group is removed and
// kept, restored, and recovered after two of its three nodes were killed.
func TestLargeStateIsKeptRestoredAndRecovered(t *testing.T) {
	t.Parallel()
	ctx := within(t, 4*time.Minute)
	const size = 50 << 20
	f := New(t, localfleet.Config{Binary: buildWithTable(t), Nodes: 5})
	l := &large{Fleet: f, t: t, ctx: ctx, bytes: size}
	client := f.Node("n1").Client()
	must(t, client.AddGroup(ctx, "large", "table", 3, false))
	for i := range size >> 20 {
		l.call("fill", fmt.Sprintf(`{"From":%d,"Count":%d,"Size":%d}`, i*rowsInMegabyte, rowsInMegabyte, 1<<20/rowsInMegabyte))
	}
	step := func(what string, do func() error) {
		t.Helper()
		for _, n := range f.Running() {
			resetPeak(t, n)
		}
		began := time.Now()
		must(t, do())
		t.Logf("%s took %s", what, time.Since(began).Round(time.Millisecond))
		for _, n := range f.Running() {
			t.Logf("  node %s had %d MB", n.Name, peakOf(t, n)>>20)
		}
	}
	complete := func(through *httpapi.Client) {
		t.Helper()
		b, err := through.Query(ctx, httpapi.Operation{Group: "large", Name: "count"}, false, 0)
		must(t, err)
		if rows, err := strconv.Atoi(string(bytes.TrimSpace(b))); err != nil || rows != size>>20*rowsInMegabyte {
			t.Errorf("the state has %d rows: %v", rows, err)
		}
	}
	step("keeping", func() error { return httpapi.RemoveGroup.Send(ctx, client, "large", httpapi.RemoveBody{Keep: true}) })
	step("restoring", func() error { return client.AddGroup(ctx, "large", "", 3, true) })
	complete(client)

	must(t, httpapi.Pause.Send(ctx, client, "", httpapi.PauseBody{By: "test", Reason: "members stay where they are"}))
	for _, m := range awaitCopies(t, ctx, client, "large")[:2] {
		f.Node(m.Node).Kill()
	}
	client = f.Running()[0].Client()
	step("recovering", func() error {
		for {
			err := httpapi.RecoverGroup.Send(ctx, client, "large", httpapi.RecoverBody{Confirm: "large"})
			if httpapi.KindOf(err) != httpapi.KindRefused || ctx.Err() != nil { // it is refused until the nodes are known to be gone
				return errors.Join(err, ctx.Err())
			}
			time.Sleep(100 * time.Millisecond)
		}
	})
	complete(client)
}

// awaitCopies returns the members of a group once each has its state. A restore returns when a majority has it.
func awaitCopies(t *testing.T, ctx context.Context, client *httpapi.Client, name string) []view.Member {
	t.Helper()
	lacksState := func(m view.Member) bool { return m.Applied == 0 || m.Lag > 0 || m.Receiving }
	for ; ; time.Sleep(50 * time.Millisecond) {
		s, err := httpapi.Ask(ctx, client, api.GroupStatus, api.About{Group: name})
		must(t, err)
		if len(s.Members) > 0 && !slices.ContainsFunc(s.Members, lacksState) {
			return s.Members
		}
	}
}
