package main

import (
	"regexp"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi/admintest"
)

func TestStatusShowsBackgroundWork(t *testing.T) {
	s := newStand(t)
	s.node.Do(func(n *admintest.Node) {
		n.Fleet.Background = []view.Background{
			{Node: "n1", Work: []string{"catch_up", "scrubs"}, GivesWay: true, CatchingUp: []string{"n3"}, CatchUpSeconds: 72},
			{Node: "n2", Work: []string{"backups"}},
		}
	})
	_, out, _ := s.run("status")
	for _, row := range []string{
		`n1\s+catch_up, scrubs\s+gives way to calls\s+n3 \(1m12s left\)`, `n2\s+backups\s+full speed`,
	} {
		if !regexp.MustCompile(row).MatchString(out) {
			t.Errorf("status does not show %q:\n%s", row, out)
		}
	}
}
