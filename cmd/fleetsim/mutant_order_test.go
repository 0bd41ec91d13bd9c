package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/mutants"
)

func TestABugGetsItsTestBeforeAllSeeds(t *testing.T) {
	for _, c := range []struct {
		levels   string
		settings settings
		want     string
	}{
		{"group", settings{}, "group 25, test 0, group 0"},
		{"fleet", settings{}, "fleet 4, test 0, fleet 0"},
		{"search group", settings{}, "test 0, search 0, group 0"},
		{"test fleet", settings{}, "test 0, fleet 0"},
		{"group", settings{thorough: true}, "group 0"},
		{"group", settings{count: 7}, "group 7"},
	} {
		tr := trial{mutant: new(mutants.Mutant)}
		for level := range strings.FieldsSeq(c.levels) {
			tr.attempt = append(tr.attempt, attempt{level: level})
		}
		var steps []string
		for _, s := range tr.steps(&c.settings) {
			steps = append(steps, fmt.Sprint(s.level, " ", s.seeds))
		}
		if got := strings.Join(steps, ", "); got != c.want {
			t.Errorf("%s: the steps are %s, want %s", c.levels, got, c.want)
		}
	}
}
