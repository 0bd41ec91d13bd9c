package control

import (
	"maps"
	"math"
	"reflect"
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
)

// Each field of LogEnd is set by reflection, so that a new one fails this test until it is packed too.
func TestPackedEndsKeepEveryField(t *testing.T) {
	for i := range reflect.TypeFor[engine.LogEnd]().NumField() {
		var end engine.LogEnd
		if field := reflect.ValueOf(&end).Elem().Field(i); field.Kind() == reflect.Bool {
			field.SetBool(true)
		} else {
			field.SetUint(math.MaxUint64)
		}
		sent := packedEnds{noGroup: {}, math.MaxUint64: end}
		if got, err := rpc.Decoded[packedEnds](rpc.Encoded(sent, nil)); err != nil || !maps.Equal(got, sent) {
			t.Errorf("sent %+v, got %+v: %v", sent, got, err)
		}
	}
}

func TestPackedGroupsTravelInRequests(t *testing.T) {
	for _, sent := range []packedGroups{nil, {7, math.MaxUint64, 7}} {
		request, err := rpc.Decoded[JournalRequest](rpc.Encoded(JournalRequest{Ends: sent}, nil))
		if err != nil || !slices.Equal(request.Ends, sent) {
			t.Errorf("asked for %v, got %v: %v", sent, request.Ends, err)
		}
		answer, err := rpc.Decoded[journalAnswer](rpc.Encoded(journalAnswer{Groups: sent}, nil))
		if err != nil || !slices.Equal(answer.Groups, sent) {
			t.Errorf("answered %v, got %v: %v", sent, answer.Groups, err)
		}
	}
}

func FuzzPacked(f *testing.F) {
	whole, _ := packedEnds{7: {Last: 300, Tail: true}}.MarshalBinary()
	f.Add(whole)
	f.Add(whole[:8])
	f.Add([]byte{0xff, 0xff, 0xff, 0xff, 0x7f})
	f.Fuzz(func(t *testing.T, b []byte) {
		var groups packedGroups
		if groups.UnmarshalBinary(b) == nil {
			if again, _ := groups.MarshalBinary(); !slices.Equal(again, b) {
				t.Errorf("the groups %x became %x", b, again)
			}
		}
		var ends, again packedEnds
		if ends.UnmarshalBinary(b) != nil {
			return
		}
		encoded, _ := ends.MarshalBinary()
		if err := again.UnmarshalBinary(encoded); err != nil || !maps.Equal(again, ends) {
			t.Errorf("the ends %v became %v: %v", ends, again, err)
		}
	})
}
