package transaction

import (
	"reflect"
	"testing"

	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// The votes and the key are read as they were written, and votes that count fit the steps.
func FuzzDirectRequests(f *testing.F) {
	steps := typedef.StepsFormat.Append(nil, typedef.Steps{{Group: "c"}, {Group: "a"}, {Group: "b"}, {Group: "c"}})
	r := protocol.DirectBegin{Key: protocol.Key{ID: protocol.ID{1}, Brief: true, Use: 7}, Steps: steps}
	d, _ := NewDirect(&r, protocol.ID{2}, "b")
	vote := func(name string, o typedef.Outcome) Vote { return Vote{name, 3, typedef.OutcomeFormat.Append(nil, o)} }
	encode := func(votes []Vote) string {
		v, _ := new(d.Voted(votes, nil)).Voted()
		return v.Votes
	}
	first := vote("a", typedef.Outcome{Results: [][]byte{{1}}, After: make([]byte, 24)})
	for _, votes := range [][]Vote{
		{first, vote("c", typedef.Outcome{Results: [][]byte{{2}, {3}}, Time: 4})},
		{first, vote("c", typedef.Outcome{Failed: true, Step: 1})},
		{vote("a", typedef.Outcome{Failed: true})},
	} {
		reply := encode(votes)
		if _, complete := d.count(votes); !complete || !reflect.DeepEqual(d.votesIn(reply), votes) {
			f.Fatalf("%+v are read as %+v, complete: %t", votes, d.votesIn(reply), complete)
		}
		f.Add(reply)
	}
	prepare := d.Prepare("a", true, false)
	if key := prepare.DirectPrepare().Key; key != r.Key {
		f.Fatalf("the key is read as %+v", key)
	}
	f.Fuzz(func(t *testing.T, reply string) {
		votes := d.votesIn(reply)
		if again := d.votesIn(encode(votes)); !reflect.DeepEqual(again, votes) {
			t.Errorf("%+v became %+v", votes, again)
		}
		if sum, complete := d.count(votes); complete {
			Predecessor(sum.Outcome)
			if len(votes) == 0 || sum.Failed && d.Steps[sum.Step].Group != sum.failedIn || !sum.Failed && len(sum.Results) != len(d.Steps) {
				t.Errorf("%+v count as %+v", votes, sum)
			}
		}
	})
}
