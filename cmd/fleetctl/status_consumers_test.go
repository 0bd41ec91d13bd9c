package main

import (
	"testing"

	"github.com/raftfleet/raftfleet/fleet/view"
)

func TestTheProgressOfANewConsumer(t *testing.T) {
	for want, c := range map[string]view.NewConsumer{
		"waits for a deploy on a, b":                 {Lacking: []string{"a", "b"}},
		"waits for a deploy on 4 nodes":              {Lacking: []string{"a", "b", "c", "d"}},
		"has not begun":                              {},
		"3 of 20 objects":                            {Done: 3, Total: 20},
		"3 of 20 objects; 2 to try again, such as x": {Done: 3, Total: 20, Missed: 2, Failure: "x"},
	} {
		if got := consumerProgress(c); got != want {
			t.Errorf("%+v is shown as %q, want %q", c, got, want)
		}
	}
}
