package main

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
)

func TestARestoreShowsItsProgress(t *testing.T) {
	for _, c := range []struct {
		sent  int64
		fleet *view.Status
		want  string
	}{
		{0, &view.Status{}, "0 of 51000 groups are restored"},
		{600, &view.Status{Groups: 500}, "500 of 51000 groups are restored, about 3m left"},
		{200, &view.Status{Groups: 900}, "900 of 51000 groups are restored, about 9m left"},
		{1000, &view.Status{Groups: 26000, GroupsUnused: 25000}, "26000 of 51000 groups are restored, about 20s left"},
		{1000, &view.Status{Groups: 51000, GroupsUnused: 50000}, "51000 of 51000 groups are restored, finishing"},
		{500, &view.Status{Groups: 60000}, "restoring: 50% of the backup is read, about 1m left"},
		{1000, nil, "restoring: 100% of the backup is read, finishing"},
	} {
		p := &restoreProgress{backup: verified{Restored: view.Restored{Groups: 51000}, unused: 50000, bytes: 1000}}
		p.sent.Store(c.sent)
		if got := p.line(c.fleet, time.Minute); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
