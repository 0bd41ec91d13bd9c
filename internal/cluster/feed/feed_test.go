package feed

import (
	"bytes"
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/placement"
)

func TestStandbysAreSpreadOverTheZones(t *testing.T) {
	var nodes []catalog.Node
	for i, zone := range "aaaabbcc" {
		nodes = append(nodes, catalog.Node{
			ID: ident.NodeID(i + 1), Member: ident.MemberID(i + 1), Zone: string(zone), State: placement.Active,
			Subscribes: i == 4 || i > 5,
		})
	}
	nodes[5].State, nodes[6].State = placement.Suspect, placement.Suspect // a holder and a subscriber
	got := ChooseHolders(nodes, catalog.Standing{Leader: 4, Voters: []ident.NodeID{2, 3, 4}}, 5)
	if want := []ident.NodeID{4, 2, 3, 6, 8}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestAHeadOfAnySizeIsStored(t *testing.T) {
	f := &Feed{Store: store.OpenMemory("n")}
	for i, size := range []int{1, partBytes, 2*partBytes + 1, partBytes + 1, 7} {
		want := bytes.Repeat([]byte{byte(i)}, size)
		if err := f.write(want); err != nil {
			t.Fatal(err)
		}
		if got, err := (&Feed{Store: f.Store}).read(); err != nil || !bytes.Equal(got, want) {
			t.Errorf("read %d of %d bytes: %v", len(got), size, err)
		}
	}
}
