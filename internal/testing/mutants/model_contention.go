package mutants

import "fmt"

const (
	serializable = "TestCompetingFunctionsAreSerializable"
	progresses   = "TestNoCallWaitsForATimeout"
	functionKeys = "internal/data/txfunc/keys.go"
)

// foundUnderContention returns a bug that one of the two tests above finds with a theme.
func foundUnderContention(name, file, old, new, test, theme string) Mutant {
	search := fmt.Sprintf("./internal/testing/model -run ^%s$ -theme %s -seeds 30", test, theme)
	return Mutant{
		Name: "contention-" + name, Hazard: 360, File: file, Old: old, New: new, Level: ByModel, Scope: search,
		CaughtBy: search,
	}
}

// contentionMutants are bugs that show when transactions compete for objects and unique keys.
var contentionMutants = []Mutant{
	foundUnderContention("duplicate-is-not-confirmed", functionKeys,
		"k.observed || use.Asked", "k.observed || use.Asked && !use.Refused", serializable, "duplicates"),
	foundUnderContention("queries-pass-a-coordinator-with-facts", functionSteps,
		"return s.Role == typedef.Absent })", "return s.Role == typedef.Absent && false })", serializable, "bans"),
	foundUnderContention("record-commits-with-an-old-time", functionRecords,
		"return r.index != 0 &&", "return false &&", serializable, "posts"),
	foundUnderContention("ended-object-keeps-its-keys", functionKeys,
		"if ended && !slices", "if false && !slices", serializable, "ends"),
	foundUnderContention("lookup-misses-a-moving-key", indexLookup,
		"if len(hits) == 1 {", "if len(hits) <= 1 {", serializable, "moves"),
	foundUnderContention("claims-wait-in-any-order", indexClaims,
		"r.isLocked() || r.entry.Place.Object <= s.claimant(c)", "r.isLocked()", progresses, "seats"),
	foundUnderContention("claims-wait-for-locks", "internal/cluster/indexes/rivals.go",
		"q.Probe.Passes = true, true", "q.Probe.Passes = true, false", progresses, "signups"),
	foundUnderContention("holds-are-not-renewed", "internal/data/txfunc/holds.go",
		"if !due {", "if !due || true {", progresses, "sums"),
}
