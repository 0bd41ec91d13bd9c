package model

import (
	"fmt"
	"strings"
)

// A Finding is a case and how it went.
type Finding struct {
	Target Target
	Seed   uint64
	Case   *Case
	Report
}

// Try runs the case of a seed.
func Try(t Target, seed uint64) *Finding {
	f := &Finding{Target: t, Seed: seed, Case: Generate(seed, t.Features)}
	f.Report = run(t, f.Case, seed)
	return f
}

// String has the violation, the history, what was observed, and the command that repeats it all.
func (f *Finding) String() string {
	indent := func(text string) string { return "    " + strings.ReplaceAll(text, "\n", "\n    ") }
	verdict := when(f.Violation != nil, "%v", f.Violation) + when(f.Violation == nil, "nothing is wrong") + when(f.Undecided, " so far, but %v", errUndecided)
	return fmt.Sprintf("%s, seed %d: %s\n  history:\n%s\n  observed:\n%s\n  repeat: go run ./cmd/fleetsim --level model --target %s --seed %d\n",
		f.Target.Name, f.Seed, verdict, indent(f.Case.String()), indent(strings.Join(f.Trace, "\n")), f.Target.Name, f.Seed)
}
