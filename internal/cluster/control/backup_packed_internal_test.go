package control

import (
	"math"
	"reflect"
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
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
		sent := sortedEnds(endsByGroup{noGroup: {Boot: 1}, math.MaxUint64: end})
		got, err := rpc.Decoded[nodeEnds](rpc.Encoded(packEnds(sent), nil))
		if _, told := got.find(7); err != nil || !reflect.DeepEqual(got, sent) || told || got.of(math.MaxUint64) != end {
			t.Errorf("sent %+v, got %+v: %v", sent, got, err)
		}
	}
}

func packEnds(n nodeEnds) (b []byte) {
	for i, g := range n.groups {
		b = appendEnd(b, g, n.ends[i])
	}
	return b
}

// A search would miss some of them.
func TestEndsOutOfOrderAreRefused(t *testing.T) {
	packed := packEnds(nodeEnds{groups: []ident.GroupID{8, 7}, ends: make([]engine.LogEnd, 2)})
	if err := new(nodeEnds).UnmarshalBinary(packed); err == nil {
		t.Error("they were accepted")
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
	whole := packEnds(sortedEnds(endsByGroup{noGroup: {}, 7: {Last: 300, Tail: true}}))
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
		var ends, again nodeEnds
		if ends.UnmarshalBinary(b) != nil {
			return
		}
		if err := again.UnmarshalBinary(packEnds(ends)); err != nil || !reflect.DeepEqual(again, ends) {
			t.Errorf("the ends %v became %v: %v", ends, again, err)
		}
	})
}

func FuzzParseSmall(f *testing.F) {
	f.Add([]byte{7, 1, 5, 2, 'a', 'b', 0, 0, 0})
	f.Add([]byte{7, 1, 5, 0, 1, 5, 0})
	f.Add([]byte{7, 3, 5, 0})
	f.Add([]byte{7, 1, 5, 9})
	f.Add([]byte{7})
	f.Fuzz(func(t *testing.T, b []byte) {
		const groups = 3
		_, states, err := parseSmall(b, groups)
		if (err == nil) != (len(states) > 0) {
			t.Fatalf("%d states, and the error %v", len(states), err)
		}
		seen := make(map[int]bool)
		for _, s := range states {
			if s.At < 0 || s.At >= groups || seen[s.At] {
				t.Fatalf("%x has the position %d", b, s.At)
			}
			seen[s.At] = true
		}
	})
}
