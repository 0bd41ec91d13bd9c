package nodes_test

import (
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
)

func TestChangesOfAConfigurationDoNotOverwriteEachOther(t *testing.T) {
	t.Parallel()
	n, ctx := activate(t, "z", testConfig(t, "n1")), patiently(t)
	noErrors(t, n.AddConsensusGroup(ctx, "g", 1, counterType))
	web, calls := clientOf(t, n), 0
	noErrors(t, n.ChangeGroupConfig(ctx, "g", func(c *group.Config) error {
		if calls++; calls == 1 { // others come between the read and the write
			var all sync.WaitGroup
			for name, value := range map[string]string{"max_sessions": "77", "sleep_after": "1h", "max_command_bytes": "4"} {
				all.Go(func() {
					if err := httpapi.SetGroupConfig.Send(ctx, web, "g", httpapi.ConfigBody{Values: map[string]string{name: value}}); err != nil {
						t.Error(err)
					}
				})
			}
			all.Wait()
		}
		c.UnloadAfter = 2 * time.Hour
		return nil
	}))
	if _, err := n.Command(ctx, "g", make([]byte, 5)); !errors.Is(err, group.ErrCommandTooLarge) {
		t.Errorf("the group has lost its limit: %v", err)
	}

	own := errors.New("not this one")
	if err := n.ChangeGroupConfig(ctx, "g", func(c *group.Config) error { c.MaxSessions = 5; return own }); !errors.Is(err, own) {
		t.Errorf("a change that gives up: %v", err)
	}
	if err := n.ChangeGroupConfig(ctx, "g", func(c *group.Config) error { c.LeaseDrift = time.Hour; return nil }); err == nil {
		t.Errorf("a change that the group cannot take: %v", err)
	}
	got, err := n.GroupConfig(ctx, "g")
	if err != nil || got.MaxSessions != 77 || got.SleepAfter != time.Hour || got.MaxCommandBytes != 4 || got.UnloadAfter != 2*time.Hour || got.LeaseDrift != 0 {
		t.Errorf("the configuration is %+v, %v", got, err)
	}
}
