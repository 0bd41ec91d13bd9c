package rsm

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// What can be read is written so that it reads the same again.
func FuzzLocksAndDecisions(f *testing.F) {
	lock := Lock{ID: ID{1}, Coordinator: "a", Token: 3, Results: [][]byte{{4}, {}}, Change: []byte{5}, Requests: []byte{6}, Steps: []byte{7}, Key: []byte{8}, KeyTime: 9}
	decision := Decision{Outcome: typedef.Outcome{Results: [][]byte{{1}}}, Participants: []Participant{{Name: "b", Token: 2}, {Name: "c", Token: 0}}, Forget: []ID{{3}, {4}}}
	if got, ok := decodeLock(lock.encode()); !ok || !reflect.DeepEqual(got, lock) {
		f.Fatalf("%+v, want %+v", got, lock)
	}
	if got, ok := decodeDecision(decision.Request(ID{}).Body); !ok || !reflect.DeepEqual(got, decision) {
		f.Fatalf("%+v, want %+v", got, decision)
	}
	f.Add(lock.encode())
	f.Add(decision.Request(ID{}).Body)
	f.Fuzz(func(t *testing.T, b []byte) {
		if l, ok := decodeLock(b); ok {
			if again, ok := decodeLock(l.encode()); !ok || !bytes.Equal(again.encode(), l.encode()) {
				t.Errorf("%+v became %+v", l, again)
			}
		}
		if d, ok := decodeDecision(b); ok {
			body := d.Request(ID{}).Body
			if again, ok := decodeDecision(body); !ok || !bytes.Equal(again.Request(ID{}).Body, body) {
				t.Errorf("%+v became %+v", d, again)
			}
		}
	})
}

func TestTheFormatsOfParticipants(t *testing.T) {
	for stored, all := range map[string][]Participant{
		"\x01a\x03":                 {{Name: "a", Token: 3}},
		"\x00\x02\x01a\x03\x01\x07": {{Name: "a", Token: 3, Outcome: []byte{7}}},
	} {
		if got, ok := decodeParticipants([]byte(stored)); !ok || !reflect.DeepEqual(got, all) || string(appendParticipants(nil, all)) != stored {
			t.Errorf("%q is read as %+v, and written as %q", stored, got, appendParticipants(nil, all))
		}
	}
	if validRecord(ID{}.key(recordDecision), []byte("\x00\x03\x01a\x03")) {
		t.Error("a decision of an unknown format is accepted")
	}
}
