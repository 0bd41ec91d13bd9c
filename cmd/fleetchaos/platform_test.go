//go:build linux

package main

import (
	"testing"

	"github.com/raftfleet/raftfleet/group/kv"
)

func TestOnlyAPendingWriteExplainsAChangedObject(t *testing.T) {
	for _, c := range []struct {
		name, pending string
		found         kv.Item
		want          bool
	}{
		{"unchanged", "", kv.Item{Version: 2, Value: "b"}, true},
		{"pending and not applied", "c", kv.Item{Version: 2, Value: "b"}, true},
		{"pending and applied", "c", kv.Item{Version: 3, Value: "c"}, true},
		{"rolled back", "c", kv.Item{Version: 1, Value: "a"}, false},
		{"absent", "", kv.Item{}, false},
		{"written by nobody", "", kv.Item{Version: 3, Value: "c"}, false},
	} {
		o := &storedObject{known: kv.Item{Version: 2, Value: "b"}, pending: c.pending}
		if got := o.observe(c.found); got != c.want {
			t.Errorf("%s: explained is %v, want %v", c.name, got, c.want)
		}
	}
}
