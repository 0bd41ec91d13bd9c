package group_test

import (
	"context"
	"errors"
	"testing"

	. "github.com/raftfleet/raftfleet/group"
)

func TestWatch(t *testing.T) {
	ctx, ops := context.Background(), newTally()
	c := &machineCaller{machine: ops.definition.NewMachine()}
	want := int64(1)
	for n, err := range ops.count.Watch(ctx, c, "g", "made") {
		if err != nil || n != want {
			t.Fatalf("%d, %v; want %d", n, err, want)
		}
		if want++; want == 4 {
			break
		}
		if _, err := ops.add.Call(ctx, c, "g", tallyAdd{"made", 1}); err != nil {
			t.Fatal(err)
		}
	}
	for _, err := range ops.add.Watch(ctx, c, "g", tallyAdd{"made", 1}) {
		if !errors.Is(err, ErrInvalidArgument) {
			t.Errorf("a command is watched: %v", err)
		}
	}
}

func TestWatchJSON(t *testing.T) {
	ctx, d := context.Background(), newJSONType()
	c := &machineCaller{machine: d.NewMachine()}
	for b, err := range WatchJSON(ctx, c, d, "g", "length", []byte(`"four"`)) {
		if err != nil || string(b) != "4" {
			t.Fatalf("%s, %v", b, err)
		}
		break
	}
	for op, body := range map[string]string{"echo": `{}`, "length": `{}`} {
		times := 0
		for _, err := range WatchJSON(ctx, c, d, "g", op, []byte(body)) {
			if times++; err == nil || times > 1 {
				t.Errorf("%s(%s): %v", op, body, err)
			}
		}
	}
}
