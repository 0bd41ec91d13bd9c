package model

import (
	"fmt"
	"strings"
)

// A Finding is a case and how it went.
type Finding struct {
	Target Target
	Focus  Features
	Seed   uint64
	Case   *Case
	Report
}

// Try runs the case of a seed. If focus is not 0, it has just those features.
func Try(t Target, seed uint64, focus Features) *Finding {
	f := &Finding{Target: t, Focus: focus, Seed: seed, Case: generate(seed, t.Features, focus)}
	f.Report = run(t, f.Case, seed)
	return f
}

// String has the violation, the history, what was observed, and the command that repeats it all.
func (f *Finding) String() string {
	indent := func(text string) string { return "    " + strings.ReplaceAll(text, "\n", "\n    ") }
	verdict := when(f.Violation != nil, "%v", f.Violation) + when(f.Violation == nil, "nothing is wrong") + when(f.Undecided, " so far, but %v", errUndecided)
	return fmt.Sprintf("%s, seed %d: %s\n  history:\n%s\n  observed:\n%s\n  repeat: go run ./cmd/fleetsim --level model --target %s --seed %d%s\n",
		f.Target.Name, f.Seed, verdict, indent(f.Case.String()), indent(strings.Join(f.Trace, "\n")), f.Target.Name, f.Seed, when(f.Focus != 0, " --features %v", f.Focus))
}
