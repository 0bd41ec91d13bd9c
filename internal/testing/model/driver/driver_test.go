package driver_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
)

type numbers struct {
	list           []int
	matters, noise bool
}

func (n *numbers) String() string { return fmt.Sprint(*n) }

// counting returns a model whose cases have the numbers from 0 to 39, and both flags.
func counting(run func(n *numbers, seed uint64) driver.Result) driver.Model[*numbers] {
	return driver.Model[*numbers]{
		Name: "numbers", Run: run,
		Generate: func(uint64) *numbers {
			n := &numbers{matters: true, noise: true}
			for i := range 40 {
				n.list = append(n.list, i)
			}
			return n
		},
		Reduce: func(s *driver.Shrinker, n *numbers) {
			driver.Cut(s, &n.list, nil)
			driver.Unset(s, &n.matters, &n.noise)
		},
	}
}

// failing returns a model whose cases fail if a condition holds.
func failing(fails func(n *numbers) bool) driver.Model[*numbers] {
	return counting(func(n *numbers, _ uint64) (r driver.Result) {
		if fails(n) {
			r.Violate(driver.Violationf("wrong", "%v", n))
		}
		return r
	})
}

func (n *numbers) has(i int) bool { return slices.Contains(n.list, i) }

func TestShrinkLeavesWhatTheFailureNeeds(t *testing.T) {
	always := func(*numbers) bool { return true }
	for name, c := range map[string]struct {
		fails  func(*numbers) bool
		reduce func(*driver.Shrinker, *numbers)
		want   string
	}{
		"two steps and a flag": {fails: func(n *numbers) bool { return n.has(3) && n.has(31) && n.matters }, want: "{[3 31] true false}"},
		"nothing":              {fails: always, want: "{[] false false}"},
		"a second round":       {fails: func(n *numbers) bool { return n.has(0) && (n.has(9) || !n.noise) }, want: "{[0] false false}"},
		"a needed part": {always, func(s *driver.Shrinker, n *numbers) {
			driver.Cut(s, &n.list, func(part []int) bool { return slices.Contains(part, 17) })
		}, "{[17] true true}"},
	} {
		m := failing(c.fails)
		if c.reduce != nil {
			m.Reduce = c.reduce
		}
		f := m.Try(1)
		f.Shrink(1000)
		if f.Case.String() != c.want || f.Violation.Detail != c.want {
			t.Errorf("%s: want the case and the result of %s, and got %v", name, c.want, f)
		}
	}
}

func TestShrinkDoesNotSlipToAnotherFailure(t *testing.T) {
	f := counting(func(n *numbers, _ uint64) driver.Result {
		return driver.Result{Violation: &driver.Violation{Kind: fmt.Sprint(n.has(7))}}
	}).Try(1)
	f.Shrink(1000)
	if f.Case.String() != "{[7] false false}" {
		t.Error(f)
	}
}

func TestShrinkKeepsToItsRuns(t *testing.T) {
	for _, limit := range []int{0, 1, 5} {
		runs := -1
		f := failing(func(n *numbers) bool { runs++; return n.has(3) && n.has(31) }).Try(1)
		f.Shrink(limit)
		if runs != limit || f.Violation.Detail != f.Case.String() {
			t.Errorf("%d runs instead of %d: %v", runs, limit, f)
		}
	}
}

func TestSearchStopsAtAFailureAndShrinksIt(t *testing.T) {
	var seeds []uint64
	m := counting(func(n *numbers, seed uint64) (r driver.Result) {
		seeds = append(seeds, seed)
		if seed == 70 && n.has(5) {
			r.Violate(driver.Violationf("wrong", "five"))
		}
		r.Trace = []string{"first", "second"}
		return r
	})
	var out strings.Builder
	passed := driver.Search{First: 3, Count: 2, Pinned: []uint64{70, 80}, ShrinkRuns: 100}.Run(t.Context(), &out, m)
	const want = `numbers: 3 seeds from 3 on, with 0 calls; the model gave up 0
numbers, seed 70: wrong: five
  history:
    {[5] false false}
  observed:
    first
    second
  repeat: go run ./cmd/fleetsim --level model --target numbers --seed 70
`
	if seeds = slices.Compact(seeds); passed || out.String() != want || !slices.Equal(seeds, []uint64{3, 4, 70}) {
		t.Errorf("passed is %v after the seeds %v:\n%s", passed, seeds, &out)
	}
}

func TestSearchCapsWhatAModelDoesNotCheck(t *testing.T) {
	excuse := driver.Allowance{Reason: "an excuse", Burst: 4, PerMille: 10}
	for _, c := range []struct {
		undecided, excused uint64 // of 8 cases with 25 calls each
		passes             bool
		line               string
	}{
		{2, 0, true, "gave up numbers, seed 1: lost"},
		{3, 0, false, "has not passed, because the model gave up more than a quarter"},
		{0, 6, true, "6 of at most 6: an excuse"},
		{0, 7, false, "has not passed, because this allowance has exceeded its cap: an excuse"},
	} {
		m := counting(func(_ *numbers, seed uint64) driver.Result {
			r := driver.NewResult()
			r.Calls = 25
			if seed < c.excused {
				r.Allow(excuse)
			}
			if seed < c.undecided {
				r.GiveUp("lost")
				r.Violate(driver.Violationf("wrong", "only because the model has lost track"))
			}
			return r
		})
		var out strings.Builder
		passed := driver.Search{Count: 8, Workers: 3}.Run(t.Context(), &out, m, m)
		if passed != c.passes || strings.Count(out.String(), c.line) != 2 {
			t.Errorf("%+v: passed is %v:\n%s", c, passed, &out)
		}
	}
}

func TestALongSearchCapsTheCasesThatAreGivenUp(t *testing.T) {
	for _, c := range []struct {
		focus     string
		undecided uint64 // of 1,000 cases
		passes    bool
	}{{"", 23, true}, {"", 24, false}, {driver.Theme("losses"), 24, true}} {
		m := counting(func(_ *numbers, seed uint64) (r driver.Result) {
			if seed < c.undecided {
				r.GiveUp("lost")
			}
			return r
		})
		m.Focus, m.GivesUp = c.focus, 20
		var out strings.Builder
		if passed := (driver.Search{Count: 1000}).Run(t.Context(), &out, m); passed != c.passes {
			t.Errorf("%+v: passed is %v:\n%s", c, passed, &out)
		}
	}
}

func TestSearchWithoutACountEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	m := counting(func(_ *numbers, seed uint64) driver.Result {
		if seed == 9 {
			cancel()
		}
		return driver.Result{}
	})
	var out strings.Builder
	if passed := (driver.Search{}).Run(ctx, &out, m); !passed || !strings.Contains(out.String(), "10 seeds") {
		t.Errorf("passed is %v: %s", passed, &out)
	}
}
