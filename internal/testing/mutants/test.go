package mutants

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

// Outcome is what a test did with a planted bug.
type Outcome struct {
	Caught bool          // a test failed
	Output string        // what it printed
	CPU    time.Duration // without the build
}

// Test runs the test that m.CaughtBy names with the bug turned on, until the first failure. The mutant is one of those that NewSchemata
// was given, and dir the folder that it wrote to. The tests of a package are linked once for all mutants. A mutant that does not
// compile is ErrNotBuilt, not caught. Test may be called concurrently.
//
// The test first runs as in an ordinary test run, which finds most bugs quickly. Only if it does not fail then, it runs again with more
// seeds, rounds and time. A test that also fails without the bug catches nothing, and the error is ErrBrokenTest.
func (s *Schemata) Test(ctx context.Context, root, dir string, m *Mutant) (Outcome, error) {
	quick, err := s.test(ctx, root, dir, m, "RAFTFLEET_MORE=", time.Minute)
	if quick.Caught || errors.Is(err, ErrBrokenTest) || err != nil && !errors.Is(err, ErrTimedOut) {
		return quick, err
	}
	o, err := s.test(ctx, root, dir, m, "RAFTFLEET_MORE=1", 5*time.Minute)
	o.CPU += quick.CPU
	return o, err
}

// ErrBrokenTest means that the test of a bug does not pass without the bug.
var ErrBrokenTest = errors.New("mutants: the test does not pass without the bug")

// test runs a test with the bug, and after a failure without it. Many bugs share a test, so that result is kept.
func (s *Schemata) test(
	ctx context.Context, root, dir string, m *Mutant, variable string, timeout time.Duration,
) (Outcome, error) {
	o, err := s.run(ctx, root, dir, m, variable, timeout)
	key := variable + " " + m.CaughtBy
	if _, passes := s.passing.Load(key); passes || !o.Caught {
		return o, err
	}
	control, err := s.run(ctx, root, dir, &Mutant{CaughtBy: m.CaughtBy}, variable, controlTimeout)
	o.CPU += control.CPU
	if err != nil || control.Caught {
		o.Caught = false
		return o, errors.Join(fmt.Errorf("%w: go test %s\n%s", ErrBrokenTest, m.CaughtBy, control.Output), err)
	}
	s.passing.Store(key, true)
	return o, nil
}

// controlTimeout limits a test without the bug, which has to run to its end.
const controlTimeout = 15 * time.Minute

// run runs the test of a mutant once. A mutant without a name switches no bug on.
func (s *Schemata) run(
	ctx context.Context, root, dir string, m *Mutant, variable string, timeout time.Duration,
) (Outcome, error) {
	args := strings.Fields(m.CaughtBy)
	overlay, environment := s.Overlay, append(os.Environ(), "RAFTFLEET_INTEGRATION=1", variable) // some of the named tests are slow
	if slices.ContainsFunc(s.Alone, func(alone Mutant) bool { return alone.Name == m.Name }) {
		var err error
		if overlay, err = m.Overlay(root, dir); err != nil {
			return Outcome{}, err
		}
	} else {
		environment = append(environment, Switch+"="+m.Name)
	}
	binary, err := s.tests.link(ctx, root, overlay, args[0])
	if err != nil {
		return Outcome{}, fmt.Errorf("mutant %s: %w", m.Name, err)
	}
	cmd := exec.CommandContext(ctx, binary, testFlags(args[1:], timeout)...)
	cmd.Dir, cmd.Env = filepath.Join(root, args[0]), environment
	out, err := cmd.CombinedOutput()
	o := Outcome{Output: string(out)}
	if p := cmd.ProcessState; p != nil {
		o.CPU = p.UserTime() + p.SystemTime()
	}
	var exit *exec.ExitError
	switch {
	case ctx.Err() != nil:
		return o, fmt.Errorf("mutants: mutant %s: %w", m.Name, ctx.Err())
	case err == nil && strings.Contains(o.Output, "no tests to run"):
		return o, fmt.Errorf("%w: mutant %s: no test is named %q", ErrNotBuilt, m.Name, m.CaughtBy)
	case err == nil:
		return o, nil
	case !errors.As(err, &exit):
		return o, fmt.Errorf("mutants: mutant %s: %w", m.Name, err)
	case timedOut(o.Output):
		return o, fmt.Errorf("%w: mutant %s: go test %s", ErrTimedOut, m.Name, m.CaughtBy)
	case strings.Contains(o.Output, "--- FAIL") || strings.Contains(o.Output, "panic: "):
		o.Caught = true
		return o, nil
	}
	return o, fmt.Errorf("%w: mutant %s: %w\n%s", ErrNotBuilt, m.Name, err, o.Output)
}

// testFlags turns the flags of "go test" in CaughtBy into those of a test binary.
func testFlags(args []string, timeout time.Duration) []string {
	flags := []string{"-test.failfast", "-test.timeout=" + timeout.String()}
	for _, arg := range args {
		if name, _, _ := strings.Cut(arg, "="); slices.Contains([]string{"-run", "-timeout", "-count", "-short", "-v"}, name) {
			arg = "-test." + arg[1:]
		}
		flags = append(flags, arg)
	}
	return flags
}

// testBinaries has one test binary for each overlay and package. The zero value is empty.
type testBinaries struct {
	mu     sync.Mutex
	linked map[[2]string]func() (string, error)
}

// link returns the path of a package's test binary. The first call builds it beside the overlay.
func (b *testBinaries) link(ctx context.Context, root, overlay, pkg string) (string, error) {
	b.mu.Lock()
	key := [2]string{overlay, pkg}
	if b.linked == nil {
		b.linked = make(map[[2]string]func() (string, error))
	}
	if b.linked[key] == nil {
		binary := filepath.Join(filepath.Dir(overlay), fmt.Sprintf("%d-%s.test", len(b.linked), filepath.Base(pkg)))
		b.linked[key] = sync.OnceValues(func() (string, error) {
			cmd := exec.CommandContext(ctx, "go", "test", "-c", "-vet=off", "-ldflags=-w", "-overlay", overlay, "-o", binary, pkg)
			cmd.Dir = root
			if out, err := cmd.CombinedOutput(); err != nil {
				return "", fmt.Errorf("%w: %w\n%s", ErrNotBuilt, err, out)
			}
			return binary, nil
		})
	}
	link := b.linked[key]
	b.mu.Unlock()
	return link()
}

// timedOut reports whether the tests were ended before any of them had failed.
func timedOut(output string) bool {
	before, _, found := strings.Cut(output, "panic: test timed out")
	return found && !strings.Contains(before, "--- FAIL")
}
