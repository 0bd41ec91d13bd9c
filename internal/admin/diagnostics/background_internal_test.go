package diagnostics

import (
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/budget"
)

func TestAnOverloadNamesTheLongerDelay(t *testing.T) {
	if p := overloadProblems("n1", budget.Overload{}); p != nil {
		t.Errorf("a node without delays has %v", p)
	}
	const short, long = 123 * time.Millisecond, time.Second
	for o, want := range map[budget.Overload]string{
		{Wait: short}:             "120ms for a CPU",
		{Sync: short}:             "120ms for each sync",
		{Wait: long, Sync: short}: "1s for a CPU",
		{Wait: short, Sync: long}: "1s for each sync",
	} {
		if p := overloadProblems("n1", o); len(p) != 1 || p[0].Thing != "n1" || !strings.Contains(p[0].Reason, want) {
			t.Errorf("%+v gives %v, want %q", o, p, want)
		}
	}
}
