// Package driver runs models. It tries seeds, shrinks a case that fails, and fails a run in which a model has checked too little.
//
// A model supplies only the functions of a [Model]. Tests and fleetsim pass it to [Search.Run].
package driver

import (
	"fmt"
	"strings"
)

// A Model compares the product with a specification. C is the type of its cases, usually a pointer.
type Model[C fmt.Stringer] struct {
	Name string // the --target of fleetsim
	// Focus has the flag of fleetsim that restricts the cases to some themes or features, if they are restricted.
	Focus string
	// GivesUp is how many of 1,000 cases the model may give up, beyond the first few.
	GivesUp int
	// Generate returns the case of a seed, which is always the same.
	Generate func(seed uint64) C
	// Run runs a case without changing it.
	Run func(c C, seed uint64) Result
	// Reduce offers each way to make a case smaller to the shrinker, once.
	Reduce func(s *Shrinker, c C)
}

// A Runner is a Model with any type of cases.
type Runner interface {
	fmt.Stringer
	Try(seed uint64) *Finding
	newTally() *tally
}

// Theme returns the Focus for some themes, which may be empty.
func Theme[T ~string](only T) string {
	if only == "" {
		return ""
	}
	return "--theme " + string(only)
}

func (m Model[C]) String() string { return m.Name }

// Try runs the case of a seed.
func (m Model[C]) Try(seed uint64) *Finding {
	c := m.Generate(seed)
	repeat := fmt.Sprintf("go run ./cmd/fleetsim --level model --target %s --seed %d %s", m.Name, seed, m.Focus)
	return &Finding{
		Result: m.Run(c, seed), Case: c,
		title:  fmt.Sprintf("%s, seed %d", m.Name, seed),
		repeat: strings.TrimSpace(repeat),
		run:    func() Result { return m.Run(c, seed) },
		reduce: func(s *Shrinker) { m.Reduce(s, c) },
	}
}

// A Violation is something that the specification does not allow.
type Violation struct {
	Kind   string // the same for like violations
	Detail string
}

// Violationf returns a violation with a formatted detail.
func Violationf(kind, format string, args ...any) *Violation {
	return &Violation{kind, fmt.Sprintf(format, args...)}
}

func (v *Violation) Error() string { return v.Kind + ": " + v.Detail }

// A Result says how a case went. The first violation, or giving up, ends the case.
type Result struct {
	Violation *Violation // nil if all was right
	Undecided string     // why the model has lost track, if it has
	Calls     int
	Trace     []string
	Counts    map[string]int // of what the case has reached
	Allowed   map[Allowance]int
}

// NewResult returns the result of a case that has just begun.
func NewResult() Result {
	return Result{Counts: make(map[string]int), Allowed: make(map[Allowance]int)}
}

// Passing reports whether the case has neither failed nor been given up.
func (r *Result) Passing() bool { return r.Violation == nil && r.Undecided == "" }

// Violate ends the case with a violation, unless that is nil.
func (r *Result) Violate(v *Violation) {
	if r.Passing() {
		r.Violation = v
	}
}

// GiveUp ends a case of which the model has lost track. Such a case has not passed, so a search limits their share.
func (r *Result) GiveUp(why string) {
	if r.Passing() {
		r.Undecided = why
	}
}

// Allow counts a use of an allowance. It returns true.
func (r *Result) Allow(a Allowance) bool {
	r.Allowed[a]++
	return true
}

// A Finding is a case and how it went.
type Finding struct {
	Result
	Case fmt.Stringer

	title, repeat string
	run           func() Result
	reduce        func(*Shrinker)
}

// String has the verdict, the case, what was observed, and the command that repeats it all.
func (f *Finding) String() string {
	indent := func(text string) string { return "    " + strings.ReplaceAll(text, "\n", "\n    ") }
	verdict := "nothing is wrong"
	if f.Violation != nil {
		verdict = f.Violation.Error()
	} else if f.Undecided != "" {
		verdict = "undecided: " + f.Undecided
	}
	return fmt.Sprintf("%s: %s\n  history:\n%s\n  observed:\n%s\n  repeat: %s\n",
		f.title, verdict, indent(f.Case.String()), indent(strings.Join(f.Trace, "\n")), f.repeat)
}
