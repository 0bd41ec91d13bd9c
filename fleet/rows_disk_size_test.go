package fleet_test

import "testing"

func TestTheSizeOfAnUnloadedGroupIncludesItsRowsOnDisk(t *testing.T) {
	s := startScanning(t, threeFolders(t), "g")
	s.must(s.write("g", 0, 100, "g"))
	s.awaitUnloaded("g")
	status, err := s.Node(0).GroupStatus(t.Context(), "g")
	s.must(err)
	top, err := s.Node(0).Top(t.Context())
	s.must(err)
	if status.Load.Bytes < 4<<20 || top.Total.Bytes != status.Load.Bytes {
		t.Errorf("the group has %d bytes, and all groups have %d", status.Load.Bytes, top.Total.Bytes)
	}
}
