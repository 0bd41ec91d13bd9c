package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
)

func TestComparedLoadsHaveValidFlags(t *testing.T) {
	for _, l := range comparedLoads {
		cmd, flags, err := newRoot().Find(strings.Fields(l.command + " --json"))
		if err == nil {
			err = cmd.ParseFlags(flags)
		}
		if err != nil {
			t.Errorf("%s: %v", l.name, err)
		}
	}
}

func TestALoadIsSlowerOnlyIfItLosesEveryRound(t *testing.T) {
	for name, c := range map[string]struct {
		cost   bool
		new    []int // the old figure is always 100
		speed  float64
		slower bool
	}{
		"a lower rate":   {false, []int{50, 90, 80}, 0.8, true},
		"one good round": {false, []int{50, 100, 80}, 0.8, false},
		"a higher cost":  {true, []int{200, 400, 125}, 0.5, true},
		"a lower cost":   {true, []int{50, 50, 50}, 2, false},
	} {
		var order []int
		got, err := comparedLoad{name: name, field: "a.b", cost: c.cost}.compare(3, func(version int) ([]byte, error) {
			figure := [2]int{100, c.new[len(order)/2]}[version]
			order = append(order, version)
			return fmt.Appendf(nil, `{"a":{"b":%d}}`, figure), nil
		})
		if err != nil || got.Speed != c.speed || got.Slower != c.slower || !slices.Equal(order, []int{0, 1, 1, 0, 0, 1}) {
			t.Errorf("%s: %+v, %v, in the order %v", name, got, err, order)
		}
		if err := printComparisons(io.Discard, false, []comparison{got}); (err != nil) != c.slower {
			t.Errorf("%s: the command ends with %v", name, err)
		}
	}
}

func TestOnlyTheOldProgramMayLackALoad(t *testing.T) {
	for failing := range 2 {
		got, err := comparedLoad{field: "n"}.compare(1, func(version int) ([]byte, error) {
			if version == failing {
				return nil, errors.New("unknown flag")
			}
			return []byte(`{"n":1}`), nil
		})
		if skipped := err == nil && got.Error == "unknown flag"; skipped != (failing == 0) || (err != nil) != (failing == 1) {
			t.Errorf("program %d fails: %+v, %v", failing, got, err)
		}
	}
}

func TestCompareNamesAnUnknownVersion(t *testing.T) {
	if _, err := programOf(t.Context(), "--no-such-commit", t.TempDir(), io.Discard); err == nil || !strings.Contains(err.Error(), "neither a program nor a commit") {
		t.Error(err)
	}
}

func TestAComparisonDoesNotPassWithoutFigures(t *testing.T) {
	l := comparedLoad{field: "n"}
	if _, err := l.compare(1, func(int) ([]byte, error) { return nil, errors.New("exit status 1") }); err == nil {
		t.Error("a crash of the old program is no error")
	}
	if _, err := l.compare(1, func(int) ([]byte, error) { return []byte(`{"n":1,"errors":2}`), nil }); err == nil {
		t.Error("failed calls are no error")
	}
	if printComparisons(io.Discard, false, []comparison{{Error: "unknown flag"}}) == nil {
		t.Error("it is no error that every load was skipped")
	}
}
