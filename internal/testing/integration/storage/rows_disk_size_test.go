package storage_test

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

func TestTheSizeOfAnUnloadedGroupIncludesItsRowsOnDisk(t *testing.T) {
	s := startScanning(t, threeFolders(t), "g")
	s.Must(s.write("g", 0, 100, "g"))
	s.AwaitUnloaded("g")
	status, err := s.Node(0).GroupStatus(t.Context(), "g")
	s.Must(err)
	top, err := api.Ask(t.Context(), testbed.Questions(s.Node(0)), api.Top, api.About{})
	s.Must(err)
	if status.Load.Bytes < 4<<20 || top.Total.Bytes != status.Load.Bytes {
		t.Errorf("the group has %d bytes, and all groups have %d", status.Load.Bytes, top.Total.Bytes)
	}
}
