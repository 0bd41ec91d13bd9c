package callstream

import (
	"bytes"
	"errors"
	"reflect"
	"testing"
)

// A beat of release 6 lacks the last field, and its other answers have the same bytes as today.
func TestAnswersOfRelease6(t *testing.T) {
	for frame, want := range map[string]*Answer{
		"\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x07\x08\x01\x01\x01z": {
			Beat: &Beat{Node: 7, Fleet: 8, Ready: true, KeySlots: true, Zone: "z"},
		},
		"\x05\x07\x01b\x00\x00\x00\x00\x00\x00\x00\x00": {Number: 5, Leader: 7, Body: []byte("b")},
	} {
		got, err := NewReader(bytes.NewReader(withLength(append(make([]byte, 4), frame...), 0))).Answer()
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
		if today := want.Append(nil)[4:]; !bytes.HasPrefix(today, []byte(frame)) {
			t.Errorf("release 6 cannot read %q", today)
		}
	}
}

func TestADirectoryHasLimits(t *testing.T) {
	for _, d := range []*Directory{{Nodes: make([]Node, MaxNodes+1)}, {Routes: make([]Route, MaxRoutes+1)}} {
		_, err := NewReader(bytes.NewReader((&Answer{Directory: d}).Append(nil))).Answer()
		if !errors.Is(err, ErrMalformed) {
			t.Errorf("%d nodes and %d routes: %v", len(d.Nodes), len(d.Routes), err)
		}
	}
}
