package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
)

// A comparedLoad is one short measurement. Its arguments must keep working with the programs of earlier commits.
type comparedLoad struct {
	name, command string
	field         string // of the JSON result
	cost          bool   // lower is better
}

var comparedLoads = []comparedLoad{
	{name: "commands", command: "write --type object --groups 1000 --target random --duration 2s", field: "ops_per_s"},
	{name: "transactions", command: "write --type object --groups 1000 --target random --duration 2s --with transaction", field: "ops_per_s"},
	{name: "queries", command: "read --groups 48 --duration 2s", field: "ops_per_s"},
	{name: "row reads", command: "rows --rows 20000 --clients 4 --seconds 2 --loads read", field: "read.ops_per_s"},
	{name: "row updates", command: "rows --rows 20000 --clients 4 --seconds 2 --loads update", field: "update.ops_per_s"},
	{name: "watches", command: "watch --duration 2s", field: "ops_per_s"},
	{name: "timers", command: "timers --every 1s --duration 3s", field: "cpu_us_per_op", cost: true},
	{name: "adding groups", command: "start --groups 200000 --used 0", field: "added_per_s"},
}

// comparison is the result for one load.
type comparison struct {
	Load   string    `json:"load"`
	Field  string    `json:"field"`
	Old    []float64 `json:"old"` // by round
	New    []float64 `json:"new"`
	Speed  float64   `json:"speed"` // the median of the rounds; above 1 if the new program is better
	Min    float64   `json:"min"`
	Max    float64   `json:"max"`
	Slower bool      `json:"slower"`          // by more than 5% in every round
	Error  string    `json:"error,omitempty"` // why the old program has no figures
}

func newCompareCommand() *cobra.Command {
	var only string
	var rounds int
	var asJSON bool
	c := &cobra.Command{
		Use: "compare OLD [NEW]", Short: "Compare two commits on a short set of loads", Args: cobra.RangeArgs(1, 2),
		Long: "OLD and NEW are commits of the repository in the current directory, or paths of fleetbench programs. NEW defaults to this program.\n" +
			"The two take turns, because the speed of a machine varies. A load counts as slower if it loses more than 5% in every round, and then\n" +
			"the command fails. A load is skipped if the old program lacks its command or flags.",
		RunE: func(cmd *cobra.Command, args []string) error {
			chosen, err := regexp.Compile(only)
			if err != nil {
				return fmt.Errorf("--only: %w", err)
			}
			loads := slices.DeleteFunc(slices.Clone(comparedLoads), func(l comparedLoad) bool { return !chosen.MatchString(l.name) })
			if len(loads) == 0 || rounds < 1 || rounds > 100 {
				return errors.New("give 1 to 100 for --rounds, and for --only an expression that matches a load, such as 'watches|queries'")
			}
			results, err := compareVersions(cmd.Context(), args, loads, rounds, cmd.ErrOrStderr())
			if len(results) == 0 {
				return err
			}
			return errors.Join(err, printComparisons(cmd.OutOrStdout(), asJSON, results))
		},
	}
	c.Flags().StringVar(&only, "only", "", "run only the loads whose names match this regular expression")
	c.Flags().IntVar(&rounds, "rounds", 5, "how many times each program runs each load")
	c.Flags().BoolVar(&asJSON, "json", false, "print one JSON object")
	return c
}

func compareVersions(ctx context.Context, versions []string, loads []comparedLoad, rounds int, progress io.Writer) (results []comparison, err error) {
	dir, err := os.MkdirTemp("", "fleetbench-compare-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	var programs [2]string
	if programs[1], err = os.Executable(); err != nil {
		return nil, err
	}
	for i, version := range versions {
		if programs[i], err = programOf(ctx, version, filepath.Join(dir, fmt.Sprint(i)), progress); err != nil {
			return nil, err
		}
	}
	for _, l := range loads {
		fmt.Fprintln(progress, "== fleetbench", l.command)
		result, err := l.compare(rounds, func(version int) ([]byte, error) {
			return output(ctx, "", programs[version], append(strings.Fields(l.command), "--json")...)
		})
		if err = errors.Join(ctx.Err(), err); err != nil {
			return results, fmt.Errorf("%s: %w", l.name, err)
		}
		results = append(results, result)
	}
	return results, nil
}

// programOf returns the path of a program. If version is no file, it builds the commit of that name in dir.
func programOf(ctx context.Context, version, dir string, progress io.Writer) (string, error) {
	if info, err := os.Stat(version); err == nil && info.Mode().IsRegular() {
		return filepath.Abs(version)
	}
	commit, err := output(ctx, "", "git", "rev-parse", "--show-toplevel", "--verify", "--end-of-options", version+"^{commit}")
	repository, hash, found := strings.Cut(strings.TrimSpace(string(commit)), "\n")
	if err != nil || !found {
		return "", fmt.Errorf("%s is neither a program nor a commit of the repository in the current directory", version)
	}
	fmt.Fprintln(progress, "== building", version)
	if _, err := output(ctx, "", "git", "clone", "--quiet", "--shared", "--no-checkout", repository, dir); err != nil {
		return "", err
	}
	if _, err := output(ctx, dir, "git", "checkout", "--quiet", "--detach", hash); err != nil {
		return "", err
	}
	program := filepath.Join(dir, "fleetbench")
	_, err = output(ctx, dir, "go", "build", "-trimpath", "-o", program, "./cmd/fleetbench")
	return program, err
}

// output runs a program, and returns what it has printed. An error includes the last line of its standard error.
func output(ctx context.Context, dir, program string, args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Stderr, cmd.WaitDelay = dir, &stderr, 10*time.Second
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // so that it stops its nodes
	printed, err := cmd.Output()
	if err != nil {
		text := strings.TrimSpace(stderr.String())
		return nil, fmt.Errorf("%s: %w: %s", filepath.Base(program), err, text[strings.LastIndexByte(text, '\n')+1:])
	}
	return printed, nil
}

var lacksLoad = regexp.MustCompile("unknown (command|flag)")

// compare runs the old program (0) and the new one (1) in turns. Each goes first in every other round.
func (l comparedLoad) compare(rounds int, run func(version int) ([]byte, error)) (comparison, error) {
	c := comparison{Load: l.name, Field: l.field}
	var speeds []float64
	for round := range rounds {
		var figures [2]float64
		for _, version := range [2]int{round % 2, 1 - round%2} {
			printed, err := run(version)
			if figures[version], _ = numberAt(printed, l.field); err == nil && figures[version] <= 0 {
				err = fmt.Errorf("the result has no %s above 0", l.field)
			}
			if failed, _ := numberAt(printed, "errors"); err == nil && failed > 0 {
				err = fmt.Errorf("%.0f calls have failed", failed)
			}
			if err != nil && version == 0 && lacksLoad.MatchString(err.Error()) {
				c.Error = err.Error()
				return c, nil
			} else if err != nil {
				return c, err
			}
		}
		c.Old, c.New = append(c.Old, figures[0]), append(c.New, figures[1])
		speed := figures[1] / figures[0]
		if l.cost {
			speed = 1 / speed
		}
		speeds = append(speeds, speed)
	}
	c.Speed, c.Min, c.Max = median(speeds), slices.Min(speeds), slices.Max(speeds)
	c.Slower = c.Max < 0.95
	return c, nil
}

// median returns the middle value, or the mean of the two in the middle.
func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// printComparisons returns an error if a load is slower, or if all were skipped.
func printComparisons(w io.Writer, asJSON bool, results []comparison) error {
	var slower []string
	rows := []row{{"", fmt.Sprintf("%10s %10s %6s  %s", "old", "new", "speed", "range")}}
	for _, c := range results {
		if c.Error != "" {
			rows = append(rows, row{c.Load, "skipped: " + c.Error})
			continue
		}
		text := fmt.Sprintf("%10s %10s %6.2f  %.2f to %.2f", twoDigits(median(c.Old)), twoDigits(median(c.New)), c.Speed, c.Min, c.Max)
		if c.Slower {
			text, slower = text+"  slower", append(slower, c.Load)
		}
		rows = append(rows, row{c.Load + " (" + c.Field + ")", text})
	}
	if err := printResult(w, asJSON, map[string][]comparison{"loads": results}, "Medians. With a speed above 1, the new program is better.", rows); err != nil {
		return err
	}
	if !slices.ContainsFunc(results, func(c comparison) bool { return c.Error == "" }) {
		return errors.New("the old program has none of these loads: choose a later commit, or other loads")
	}
	if len(slower) > 0 {
		return fmt.Errorf("slower in every round: %s", strings.Join(slower, ", "))
	}
	return nil
}
