package engine

import (
	"bytes"
	"io"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// storeWithoutRoom takes no snapshot.
type storeWithoutRoom struct{ store.Store }

func (storeWithoutRoom) CreateSnapshot(store.Key) (store.SnapshotWriter, error) {
	return nil, store.ErrFull
}

// uncopiedSum writes its state as it is at that moment.
type uncopiedSum struct{ sum }

func (s *uncopiedSum) SnapshotInPlace() (func(io.Writer) error, bool, error) {
	return func(w io.Writer) error {
		_, err := w.Write(number(s.n))
		return err
	}, true, nil
}

func TestHazard63_AStateIsReadWithoutFreeSpace(t *testing.T) {
	inBubble(t, testAStateIsReadWithoutFreeSpace)
}

func testAStateIsReadWithoutFreeSpace(t *testing.T) {
	c := newCluster(t, 1, sumType, group.RawType("uncopied", func() group.Machine { return new(uncopiedSum) }))
	c.stop(1)
	c.nodes[1].store = storeWithoutRoom{c.nodes[1].store}
	c.start(1)
	g := g1
	for _, typ := range []string{"sum", "uncopied"} {
		g++
		c.add(g, typ, quick, 1)
		c.command(g, Proposal{Body: number(42)})
		info, state, err := c.host(1).Snapshots.OpenState(t.Context(), g)
		if err != nil {
			t.Fatal(err)
		}
		if applied, _, _ := c.host(1).Calls.Applied(g); info.Index != applied {
			t.Errorf("%s: %+v is read, %d is applied", typ, info, applied)
		}
		c.command(g, Proposal{Body: number(1000)}) // not in the stream
		machine, err := rsm.MachineState(state)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(machine); err != nil || !bytes.Equal(got, number(42)) {
			t.Errorf("%s: the state is %x, %v", typ, got, err)
		}
		state.Close()
	}
}

// A member that has started again without the others does not know what is committed. Its log has it all the same.
func TestAStateIsReadFromTheLog(t *testing.T) { inBubble(t, testAStateIsReadFromTheLog) }

func testAStateIsReadFromTheLog(t *testing.T) {
	c := newCluster(t, 2, sumType)
	c.add(g1, "sum", quick, 1, 2)
	c.command(g1, Proposal{Body: number(42)})
	c.stop(1)
	c.stop(2)
	c.start(1)
	var state io.ReadCloser
	c.eventually("the member runs", func() (ok bool) {
		_, opened, err := c.host(1).Snapshots.OpenLog(t.Context(), g1)
		state = opened
		return err == nil
	})
	defer state.Close()
	machine, err := rsm.MachineState(state)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(machine); err != nil || !bytes.Equal(got, number(42)) {
		t.Errorf("the state is %x, %v", got, err)
	}
}
