package group_test

import (
	"strings"
	"testing"

	. "github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/fuzzseeds"
)

// FuzzParseCommandID: any text is refused, or is a valid id that prints the same again.
func FuzzParseCommandID(f *testing.F) {
	id := CommandID{Session: 1, Sequence: 2}.String()
	seeds := fuzzseeds.Seeds{}
	for name, b := range fuzzseeds.Damaged("id", []byte(id)) {
		seeds.Add(name, string(b))
	}
	seeds.Add("empty", "")
	seeds.Add("two-words", "x-y")
	seeds.Add("highest", CommandID{Session: 1<<64 - 1, Sequence: 1<<64 - 1}.String())
	seeds.Add("zero", strings.Replace(id, "1", "0", 1))
	seeds.Add("capital-digits", "000000000000000A-000000000000000B")
	seeds.Add("sign", "+00000000000000a-000000000000000b")
	fuzzseeds.Keep(f, seeds)
	f.Fuzz(func(t *testing.T, s string) {
		id, err := ParseCommandID(s)
		if err != nil {
			return
		}
		if again, err := ParseCommandID(id.String()); err != nil || again != id {
			t.Fatalf("%q is %v, then %v, %v", s, id, again, err)
		}
	})
}
