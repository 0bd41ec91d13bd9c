package tables

import "testing"

// A call that comes with an election begins a check before the leader takes up those that it remembers.
func TestRememberedKeyChecksAdoptThoseThatWereBegun(t *testing.T) {
	const before, after = 1, 2 // sums of the rows around the entry of that call
	known, used := &Table{Name: "known"}, &Table{Name: "used"}
	var remembered, begun KeyChecks
	remembered.Follow(before)
	remembered.tables = []*keyCheck{{table: known}}
	begun.Follow(before)
	begun.tables = []*keyCheck{{table: known, left: []string{"known"}}, {table: used, left: []string{"used"}}}
	begun.Expect(after)

	remembered.Adopt(&begun)
	remembered.Follow(after)
	if unfinished, _ := remembered.Status(); !unfinished || remembered.of(used) == nil {
		t.Error("the check that the call has begun is lost")
	}
	if c := remembered.of(known); c == nil || len(c.left) > 0 {
		t.Error("a finished check is repeated")
	}
}
