package projection_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/kv"
	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/state/projection"
)

// Package projection has its own copy of what kv stores.
func TestEntriesAreThoseOfPackageKV(t *testing.T) {
	items := []*kv.Item{{Key: "a", Value: "1", Version: 2}, {Key: "b", Value: "2", Version: 1, Expires: time.Date(2030, 1, 2, 3, 4, 6, 0, time.UTC)}}
	stored := bytes.NewBuffer([]byte{2}) // the format of a group.Snapshotter
	machine, snapshot := kv.Type.NewMachine(), bytes.Buffer{}
	err := errors.Join(codec.WriteList(stored, new(struct{}), len(items), slices.Values(items)), machine.Restore(stored))
	write, failed := machine.Snapshot()
	if err := errors.Join(err, failed, write(&snapshot)); err != nil {
		t.Fatal(err)
	}
	table := projection.Describe(map[string]group.Type{"kv": kv.Type})[0]
	r, err := projection.NewReader(&table, kv.Type)
	if err != nil || table.Kind != relation.Entries {
		t.Fatal(table, err)
	}
	var got []string
	err = r.Entries(&snapshot, func(cells []byte) error {
		v := make([]relation.Value, len(table.Columns))
		_, err := relation.ReadRow(v, cells)
		got = append(got, fmt.Sprintf("%s=%s #%d %s", v[0].Bytes, v[1].Bytes, v[2].Int, v[3].Bytes))
		return err
	})
	if want := []string{"a=1 #2 ", "b=2 #1 2030-01-02 03:04:06"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("%q, %v; want %q", got, err, want)
	}
}
