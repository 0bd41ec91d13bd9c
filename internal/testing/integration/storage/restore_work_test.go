package storage_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

// A timer that has fired after the backup fires again after the restore, and starts an effect with another ID.
func TestARestoreCountsItsWorkAndRepeatsIdempotencyKeys(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		var mu sync.Mutex
		idsOfKeys := make(map[string][]string)
		d := group.DefineObject("customer", func() *int { return new(int) }).OnDemand(group.OnDemand{})
		charge := group.Effect(d, "charge", func(ctx context.Context, _ group.Caller, id string, _ int) error {
			mu.Lock()
			defer mu.Unlock()
			key := group.IdempotencyKeyOf(ctx)
			idsOfKeys[key] = append(idsOfKeys[key], id)
			return nil
		})
		mail := group.Effect(d, "mail", func(context.Context, group.Caller, string, int) error { return errors.New("down") })
		renew := group.Command0WithMeta(d, "renew", func(m group.Meta, period *int) (int, error) {
			*period++
			return 0, charge.Do(m, fmt.Sprint("invoice ", *period), 1000)
		})
		signUp := group.Command0WithMeta(d, "signUp", func(m group.Meta, _ *int) (int, error) {
			return 0, errors.Join(mail.Do(m, "welcome", 0), mail.Do(m, "terms", 0),
				renew.Schedule(m, "soon", m.Now().Add(time.Minute)), renew.Schedule(m, "later", m.Now().Add(time.Hour)))
		})
		lost := fleettest.Start(t, 1, d)
		for _, name := range []string{"ann", "bob"} {
			_, err := signUp.Call(t.Context(), lost.Node(0), name)
			testbed.NoErrors(t, err)
		}
		file, _ := testbed.BackUp(t, lost.Node(0), view.BackupOptions{})
		time.Sleep(2 * time.Minute)
		lost.Stop(0)

		n := fleettest.Start(t, 1, d).Node(0)
		for _, c := range []struct {
			options view.RestoreOptions
			groups  int
		}{
			{view.RestoreOptions{DryRun: true}, 2},
			{view.RestoreOptions{Selection: view.Selection{Names: []string{"ann"}}}, 1},
			{view.RestoreOptions{Selection: view.Selection{Type: "customer"}, KeepExisting: true, DryRun: true}, 1},
			{view.RestoreOptions{Selection: view.Selection{Type: "customer"}, KeepExisting: true}, 1},
		} {
			got, err := n.Restore(t.Context(), bytes.NewReader(file), c.options)
			if err != nil || got.Groups != c.groups || got.OverdueTimers != c.groups || got.PendingEffects != 2*c.groups {
				t.Errorf("%+v: %+v, %v", c.options, got, err)
			}
		}
		time.Sleep(time.Minute)
		mu.Lock()
		defer mu.Unlock()
		ofAnn := idsOfKeys["c88203cbd08ae6e22b3386bceb6ca30f"] // providers store this key, so it must never change
		if len(idsOfKeys) != 2 || len(ofAnn) != 2 || ofAnn[0] == ofAnn[1] {
			t.Errorf("want one key for each customer, and two IDs for each key: %v", idsOfKeys)
		}
	})
}
