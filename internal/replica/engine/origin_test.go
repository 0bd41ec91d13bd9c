package engine

import (
	"context"
	"reflect"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// Hazard 70: a member that is loaded without reading its record knows all of it, so that it can write it again.
func TestHazard70_AMemberIsLoadedWithoutItsRecord(t *testing.T) {
	inBubble(t, testAMemberIsLoadedWithoutItsRecord)
}

func testAMemberIsLoadedWithoutItsRecord(t *testing.T) {
	c := newCluster(t, 3, sumType)
	c.created = 1234
	c.add(g1, "sum", drowsy(), 1, 2, 3)
	want, _ := c.host(2).Directory.Spec(g1)
	c.command(g1, Proposal{Body: number(5)})
	c.awaitUnloaded(g1, 1, 2, 3)
	if err := c.nodes[2].store.PutMember(store.Key{Group: g1, Member: 2}, []byte("unreadable")); err != nil {
		t.Fatal(err)
	}
	if n := c.local(2, g1); n != 5 {
		t.Fatalf("the state is %d", n)
	}
	if err := c.host(2).Snapshots.Fence(g1, 1); err != nil {
		t.Fatal(err)
	}
	c.stop(2)
	c.start(2)
	if got, _ := c.host(2).Directory.Spec(g1); !reflect.DeepEqual(got, want) {
		t.Errorf("the record has %+v, want %+v", got, want)
	}
}

func TestOnlyALongLogIsReplacedForLearners(t *testing.T) {
	inBubble(t, testOnlyALongLogIsReplacedForLearners)
}

func testOnlyALongLogIsReplacedForLearners(t *testing.T) {
	c := newCluster(t, 1, sumType)
	c.add(g1, "sum", quick, 1)
	prepareAfter := func(commands int) Status {
		for range commands {
			c.command(g1, Proposal{Body: number(1)})
		}
		c.host(1).Snapshots.PrepareForLearners(context.Background(), g1)
		s, err := c.host(1).Directory.Status(context.Background(), g1)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	if s := prepareAfter(3); s.SnapshotSize != 0 {
		t.Errorf("a short log got a snapshot at %d", s.Core.Snapshot)
	}
	if s := prepareAfter(longLog); s.Core.Snapshot <= longLog {
		t.Errorf("the snapshot is at %d, and the log ends at %d", s.Core.Snapshot, s.Core.Last)
	}
	if s := prepareAfter(longLog / 2); s.Core.Snapshot <= longLog+longLog/2 {
		t.Errorf("the second snapshot is at %d, and the log ends at %d", s.Core.Snapshot, s.Core.Last)
	}
}

func TestANewNodeDoesNotReplayALongLogOfTheCatalog(t *testing.T) {
	inBubble(t, testANewNodeDoesNotReplayALongLogOfTheCatalog)
}

func testANewNodeDoesNotReplayALongLogOfTheCatalog(t *testing.T) {
	c, config := newCluster(t, 1, blobType), quick
	config.SnapshotLeast = 1 << 20
	c.add(ident.Catalog, "blob", config, 1)
	for _, size := range []int{1 << 10, 100 << 10} {
		c.command(ident.Catalog, Proposal{Body: make([]byte, size)})
		c.command(ident.Catalog, Proposal{Body: make([]byte, 8)})
		c.host(1).Snapshots.PrepareForLearners(t.Context(), ident.Catalog)
		s, err := c.host(1).Directory.Status(t.Context(), ident.Catalog)
		if err != nil || (s.SnapshotSize > 0) != (size > 1<<10) {
			t.Errorf("after a command of %d bytes, the snapshot has %d: %v", size, s.SnapshotSize, err)
		}
	}
}

func TestAQuietCatalogKeepsOnlyAShortLog(t *testing.T) {
	inBubble(t, testAQuietCatalogKeepsOnlyAShortLog)
}

func testAQuietCatalogKeepsOnlyAShortLog(t *testing.T) {
	c, config := newCluster(t, 1, blobType), quick
	config.SnapshotLeast = 16 << 20
	c.add(ident.Catalog, "blob", config, 1)
	for _, size := range []int{100 << 10, 500 << 10} {
		c.command(ident.Catalog, Proposal{Body: make([]byte, size)})
		time.Sleep(catalogInterval + time.Second)
		s, err := c.host(1).Directory.Status(t.Context(), ident.Catalog)
		if err != nil || (s.SnapshotSize > 0) != (size > 100<<10) {
			t.Errorf("after a command of %d bytes, the snapshot has %d: %v", size, s.SnapshotSize, err)
		}
	}
}
