package main

import (
	"context"
	"encoding/json"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/kv"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// A scenario causes a problem in a real fleet, and runs the commands that doctor prints for it. Afterwards every group of the clinic must
// have its data and take commands.
type scenario struct {
	// covers has the commands that it follows, each with the function of package diagnostics that prints it.
	covers []string
	nodes  int
	run    func(c *clinic)
}

var scenarios = map[string]scenario{
	"a node is lost": {[]string{"unreachableProblem: node forget"}, 3, func(c *clinic) {
		c.add("g", 3)
		c.Stop(2)
		c.follow("node n2", "gossip does not hear")
	}},
	"a node was given up": {[]string{"deadProblem: node forget"}, 4, func(c *clinic) {
		c.add("g", 3)
		c.ctl("balance", "limits", "set", "purge_after=1s")
		c.Stop(3)
		c.follow("node n3", "no members any more")
	}},
	"repair is held": {[]string{"fleetProblems: node forget"}, 5, func(c *clinic) {
		c.add("g", 5)
		c.Stop(3, 4)
		c.await("balance", "held")
		c.follow("node n3", "")
		c.follow("node n4", "")
		c.awaitGone("balance", "held")
	}},
	"a group has lost its majority": {[]string{"withoutLeader: group recover", "placementProblem: group recover", "balanceState: group recover"}, 3, func(c *clinic) {
		c.add("g", 2, "--require", "pair=yes")
		c.Stop(1)
		c.follow("no_quorum g", "")
	}},
	"many groups have lost their majority": {[]string{"recoverTogether: group recover"}, 3, func(c *clinic) {
		for _, name := range []string{"a", "b", "c", "d"} {
			c.add(name, 2, "--require", "pair=yes")
		}
		c.add("intact", 3)
		c.Stop(1)
		c.follow("no_quorum", "recover --all")
	}},
	"the catalog has lost its majority": {[]string{"catalogProblem: catalog recover"}, 3, func(c *clinic) {
		c.add("g", 3)
		c.Stop(1, 2)
		c.runAll(c.await("catalog", "fleetctl catalog recover")) // a dry run, which names the next step
		c.eventually("the catalog is recovered", func() bool { return c.try("catalog", "recover") })
		c.follow("no_quorum g", "")
	}},
	"most members have failed": {[]string{"withFailedMembers: group recover"}, 3, func(c *clinic) {
		c.ctl("group", "add", "g", "--type", "faulty")
		c.ctl("call", "g", "keep")
		c.faults.Store(2)
		c.try("--timeout", "1s", "call", "g", "panic")
		c.follow("no_leader g", "2 of 3 members have failed")
		c.kept("g")
	}},
	"a command panics": {[]string{"skipRemedy: group skip"}, 3, func(c *clinic) {
		c.ctl("group", "add", "g", "--type", "faulty")
		c.ctl("call", "g", "keep")
		c.faults.Store(1000)
		c.try("call", "g", "panic")
		c.follow("member_failed g", "group skip")
		c.kept("g")
	}},
	"timers wait": {[]string{"troubleProblems: timer cancel"}, 1, func(c *clinic) {
		c.ctl("group", "add", "g", "--type", "forgetful")
		c.ctl("call", "g", "wind")
		c.await("timers_wait", "fleetctl timer cancel")
		c.eventually("the timer is shown", func() bool { return strings.Contains(c.ctl("group", "show", "g"), "waits for a build") })
		if out := c.ctl("timer", "cancel", "g", "gone", "--waiting", "-y"); !strings.Contains(out, "canceled 1 timer") {
			c.t.Errorf("cancel: %s", out)
		}
		c.awaitGone("timers_wait", "")
	}},
	"timers keep failing": {[]string{"failingTimerProblem: timer retry", "failingTimerProblem: timer discard"}, 1,
		func(c *clinic) {
			c.faults.Store(1 << 30)
			for _, name := range []string{"g", "h"} {
				c.ctl("group", "add", name, "--type", "alarm")
				c.ctl("call", name, "wind")
			}
			c.eventually("both timers have failed", func() bool {
				c.Advance(10 * time.Minute)
				return strings.Count(c.ctl("timer", "failures"), "\t0\t1\tring\tk\t") == 2
			})
			if out := c.ctl("timer", "ls", "g", "--failed") + c.ctl("group", "show", "g"); strings.Count(out, "\tplanted") != 2 {
				c.t.Errorf("the failed timer is not shown: %s", out)
			}
			if out := c.ctl("timer", "discard", "h", "-y"); !strings.Contains(out, "discarded 1 timer") {
				c.t.Errorf("discard: %s", out)
			}
			c.faults.Store(0)
			c.follow("timer_failed g", "timer retry")
		}},
	"effects keep failing": {[]string{"effectProblems: effect retry", "effectProblems: effect cancel"}, 3, func(c *clinic) {
		c.faults.Store(1 << 30)
		for _, name := range []string{"a", "b", "c"} {
			c.ctl("group", "add", name, "--type", "faulty")
			c.ctl("call", name, "send")
		}
		c.eventually("doctor has one problem for all", func() bool {
			c.ctl("effect", "retry") // the backoffs would take a minute
			return c.remedy("effect_failing", "2 other effects") != ""
		})
		if out := c.ctl("effect", "cancel", "a", "-y"); !strings.Contains(out, "canceled 1 effect") {
			c.t.Errorf("cancel: %s", out)
		}
		var remedy string
		c.eventually("the other two are listed", func() bool { // a new leader counts the failures from zero
			c.ctl("effect", "retry")
			remedy = c.remedy("effect_failing", "")
			return remedy != "" && strings.Count(c.ctl("effect", "ls"), "planted") == 2
		})
		c.faults.Store(0)
		c.runAll(remedy)
		c.awaitGone("effect_failing", "")
	}},
	"members differ": {[]string{"dividedProblem: group rm", "dividedProblem: group add"}, 3, func(c *clinic) {
		c.ctl("group", "add", "g", "--type", "faulty")
		c.ctl("call", "g", "keep")
		c.ctl("call", "g", "differ")
		idleUntil := time.Now().Add(4 * time.Second)  // an idle group is checked sooner than a busy one
		c.eventually("doctor finds it", func() bool { // a checksum that is lost is only asked for again after a command
			if time.Now().After(idleUntil) {
				c.ctl("call", "g", "keep")
			}
			return c.remedy("members_differ g", "") != ""
		})
		c.follow("members_differ g", "")
		c.kept("g")
	}},
	"an archive loses its nodes": {[]string{"archiveProblems: group add"}, 3, func(c *clinic) {
		c.add("g", 2, "--require", "pair=yes")
		c.ctl("group", "rm", "--keep", "g")
		c.Stop(1)
		c.follow("archive_at_risk g", "")
	}},
	"an archive whose name is in use loses its nodes": {[]string{"archiveProblems: archive rm"}, 3, func(c *clinic) {
		c.add("g", 2, "--require", "pair=yes")
		c.ctl("group", "rm", "--keep", "g")
		c.add("g", 3)
		c.Stop(1)
		c.follow("archive_at_risk g", "")
	}},
	"files of a running node are removed": {[]string{"diskProblems: node drain"}, 4, func(c *clinic) {
		c.add("g", 3)
		c.add("alone", 1, "--require", "name=n3")
		c.ctl("group", "place", "alone", "--any-node")
		if err := os.RemoveAll(filepath.Join(c.lastDir, "wal")); err != nil {
			c.t.Fatal(err)
		}
		c.runAll(c.await("data_removed n3", ""))
		_ = c.Node(3).Close()
	}},
	"a drain cannot end": {[]string{"placementProblem: node undrain"}, 3, func(c *clinic) {
		c.add("g", 3)
		c.ctl("node", "drain", "n2", "--no-wait")
		c.follow("infeasible n2", "")
	}},
	"too few nodes have the labels": {[]string{"placementProblem: group place"}, 3, func(c *clinic) {
		c.add("g", 3)
		c.ctl("group", "place", "g", "--require", "pair=yes")
		c.await("infeasible", "fleetctl group place")
		c.ctl("group", "place", "g", "--any-node") // the operator chooses the labels
		c.awaitGone("infeasible", "")
	}},
	"moves are paused": {[]string{"pausedProblem: balance resume", "balanceState: balance resume"}, 1, func(c *clinic) {
		c.add("g", 1)
		c.ctl("balance", "pause", "--reason", "test")
		c.follow("balance", "paused")
	}},
}

// followedElsewhere has the tests of this package and of package fleet that follow a remedy, because the problem cannot be caused from outside.
var followedElsewhere = map[string]string{
	"problemsOfIndex: index drop":            "TestAnOperatorDropsAnIndexAfterARollback",
	"lagProblems: index rebuild":             "TestVerifyFindsLostEntriesAndRebuildRepairsThem",
	"tableProblem: history keep":             "TestAShortHistoryFillsAgainAfterItsLimitIsRaised",
	"RestoreProblems: backup restore":        "TestHazard63_NothingActsUntilARestoreIsComplete",
	"RestoreProblems: backup accept":         "TestARestoreIsAcceptedAsItIs",
	"RestoreProblems: backup resume-effects": "TestHazard63_PausedEffectsDoNotRun",
	"stuckEffectProblems: effect cancel":     "TestAGroupThatIsFullOfHangingEffectsIsReportedUntilTheyAreCanceled",
	"effectProblems: effect skip":            "TestAnOperatorSkipsOneItem",
	"timerProblems: timer cancel":            "TestATimerThatIsRefusedIsReportedUntilItIsCanceled",
	"awaitedProblem: node forget":            "TestHazard111_AHungNodeKeepsGroupsFromBeginningOnlyIfItMayHaveThem",
	"heldVersionProblems: node forget":       "TestADrainedNodeThatHoldsBackTheClusterVersionIsReported",
	"failedProblem: group release":           "TestAGroupThatKillsTheProcessIsSetAside",
	"removalProblem: group recover":          "TestAGroupThatCannotBeArchivedIsRecovered",
	"retiredProblem: group recover":          "TestARetiredGroupThatAnOldCopyListsServesOnlyAfterARecovery",
	"retiredProblem: group rm":               "TestARecoveredGroupKeepsItsNameInARecoveredCatalog",
	"unconfirmedProblem: group rm":           "TestARestoredGroupKeepsItsNameInARecoveredCatalog",
	"givesUp: group recover":                 "TestHazard291_NodesOfOldReleasesAreRefused", // withheld, not advised
	"givesUp: catalog recover":               "TestHazard291_NodesOfOldReleasesAreRefused",
}

// onlyShows has the commands that change nothing.
var onlyShows = []string{"effect ls", "message ls", "group ls", "group show", "group rows", "balance status", "balance moves", "balance limits", "node check", "node show",
	"index ls", "index duplicates", "timer failures",
	"history", "rewind", // see TestTheRemediesOfHistoryCanBeFollowed
}

func TestRemediesOfDoctorCostNothing(t *testing.T) {
	integration.Only(t)
	for name, s := range scenarios {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newClinic(t, s.nodes)
			s.run(c)
			for _, name := range c.groups {
				c.eventually("group "+name+" takes commands", func() bool { return c.try("call", name, "put", `{"key":"other","value":"v"}`) })
				if out := c.ctl("query", name, "get", `{"key":"k"}`); !strings.Contains(out, "acknowledged") {
					t.Errorf("group %s has lost its data: %s", name, out)
				}
			}
		})
	}
}

func TestEveryCommandInARemedyIsFollowed(t *testing.T) {
	covered := make(map[string]bool) // true once it was found
	for _, s := range scenarios {
		for _, command := range s.covers {
			covered[command] = false
		}
	}
	var tests []byte
	files, _ := filepath.Glob("../../fleet/*_test.go")
	more, _ := filepath.Glob("../../internal/testing/integration/*/*_test.go")
	for _, name := range slices.Concat(files, more, []string{"table_problems_test.go"}) {
		b, _ := os.ReadFile(name)
		tests = append(tests, b...)
	}
	for command, test := range followedElsewhere {
		if covered[command] = false; !strings.Contains(string(tests), "func "+test+"(") {
			t.Errorf("%s: there is no %s", command, test)
		}
	}
	files, _ = filepath.Glob("../../internal/admin/diagnostics/problems*.go")
	for _, name := range append(files, "../../internal/admin/diagnostics/balance.go") {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		for function, command := range commandsIn(t, name) {
			key := function + ": " + command
			if _, rest, err := newRoot(&app{env: func(string) string { return "" }}).Find(strings.Fields(command)); err != nil || len(rest) > 0 {
				t.Errorf("%s is no command", key)
			}
			if _, ok := covered[key]; !ok && !slices.Contains(onlyShows, command) {
				t.Errorf("%q has no scenario", key)
			}
			covered[key] = true
		}
	}
	for key, found := range covered {
		if !found {
			t.Errorf("%q is not printed any more", key)
		}
	}
}

// commandsIn yields the commands in the texts of a Go file, each with the function that has it.
func commandsIn(t *testing.T, name string) func(yield func(function, command string) bool) {
	file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	command := regexp.MustCompile(`fleetctl ([a-z]+ [a-z][a-z-]*|history|rewind)`)
	return func(yield func(function, command string) bool) {
		for _, d := range file.Decls {
			function := "a constant"
			if f, ok := d.(*ast.FuncDecl); ok {
				function = f.Name.Name
			}
			for n := range ast.Preorder(d) {
				if text, ok := n.(*ast.BasicLit); ok {
					for _, found := range command.FindAllStringSubmatch(text.Value, -1) {
						if !yield(function, found[1]) {
							return
						}
					}
				}
			}
		}
	}
}

// clinic is a real fleet that fleetctl reaches through node n0. Nodes n0 and n1 have the label pair, the last one has a data folder.
type clinic struct {
	*fleettest.Fleet
	t       *testing.T
	stand   *stand
	lastDir string
	groups  []string     // of type kv, with a key k
	faults  atomic.Int32 // how many members panic
}

type faulty struct{ Kept, Differs int32 }

func newClinic(t *testing.T, nodes int) *clinic {
	c := &clinic{t: t, lastDir: t.TempDir()}
	var differs atomic.Int32
	typ := group.Define("faulty", func() *faulty { return new(faulty) })
	group.Command0(typ, "keep", func(s *faulty) (group.None, error) { s.Kept = 4711; return group.None{}, nil })
	group.Query0(typ, "kept", func(s *faulty) (int32, error) { return s.Kept, nil })
	group.Command0(typ, "differ", func(s *faulty) (group.None, error) { s.Differs = differs.Add(1); return group.None{}, nil })
	send := group.Effect(typ, "send", func(context.Context, group.Caller, string, int) error {
		if c.faults.Add(-1) >= 0 {
			return errors.New("planted")
		}
		return nil
	})
	group.Command0WithMeta(typ, "send", func(m group.Meta, _ *faulty) (group.None, error) { return group.None{}, send.Do(m, "", 0) })
	group.Command0(typ, "panic", func(*faulty) (group.None, error) {
		if c.faults.Add(-1) >= 0 {
			panic("planted")
		}
		return group.None{}, nil
	})
	configs := make([]fleet.Config, nodes)
	for i := range configs {
		configs[i] = fleet.Config{
			Types: []group.Type{kv.Type, typ, forgetful(), c.alarms()},
			Admin: "127.0.0.1:0", StabilizationWindow: 100 * time.Millisecond, Logger: slog.New(slog.DiscardHandler),
			Labels: map[string]string{"name": "n" + strconv.Itoa(i)},
		}
		if i < 2 {
			configs[i].Labels["pair"] = "yes"
		}
	}
	configs[nodes-1].DataDir = c.lastDir
	c.Fleet = fleettest.StartWith(t, configs...)
	c.stand = &stand{t: t, env: map[string]string{"FLEET_ADDR": c.Node(0).AdminAddr()}}
	c.eventually("the catalog has all its voters", func() bool {
		s, err := c.Node(0).Status(t.Context())
		return err == nil && len(s.Problems) == 0 && len(s.Catalog.Voters) == (nodes-1)|1
	})
	return c
}

// add adds a group of type kv with a key.
func (c *clinic) add(name string, replicas int, flags ...string) {
	c.t.Helper()
	c.ctl(append([]string{"group", "add", name, "--type", "kv", "--replicas", strconv.Itoa(replicas)}, flags...)...)
	c.ctl("call", name, "put", `{"key":"k","value":"acknowledged"}`)
	c.eventually("all members have the key", func() bool { // so that a recovery has no excuse
		have := 0
		for _, n := range c.Nodes() {
			if item, _ := kv.Get.Call(c.t.Context(), n, name, kv.KeyArgument{Key: "k"}, group.Local()); item.Found {
				have++
			}
		}
		return have >= replicas
	})
	c.groups = append(c.groups, name)
}

// kept checks a group of type faulty.
func (c *clinic) kept(name string) {
	c.t.Helper()
	if out := c.ctl("query", name, "kept"); !strings.Contains(out, "4711") {
		c.t.Errorf("group %s has lost its data: %s", name, out)
	}
	c.ctl("call", name, "keep")
}

// run runs a command line, and confirms it as an operator would.
func (c *clinic) run(args []string) (code int, text string) {
	if cmd, _, err := newRoot(c.stand.app(nil, nil)).Find(args); err == nil && !slices.Contains(args, "--dry-run") {
		if cmd.Flags().Lookup("yes") != nil {
			args = append(args, "--yes")
		} else if cmd.Flags().Lookup("confirm") != nil {
			word := strings.TrimPrefix(args[len(args)-1], "--")
			if args[0] == "catalog" {
				word = args[0]
			}
			args = append(args, "--confirm", word)
		}
	}
	code, out, errs := c.stand.run(args...)
	if code != 0 {
		c.t.Logf("fleetctl %s: exit %d: %s", strings.Join(args, " "), code, errs)
	}
	return code, out
}

func (c *clinic) try(args ...string) bool {
	code, _ := c.run(args)
	return code == 0
}

func (c *clinic) ctl(args ...string) string {
	c.t.Helper()
	code, out := c.run(args)
	if code != 0 {
		c.t.FailNow()
	}
	return out
}

func (c *clinic) eventually(what string, ok func() bool) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*time.Minute)
	defer cancel()
	for !ok() {
		select {
		case <-time.After(200 * time.Millisecond):
		case <-ctx.Done():
			_, out, _ := c.stand.run("doctor")
			c.t.Fatalf("never: %s\n%s", what, out)
		}
	}
}

// remedy returns the remedy of the failed check whose name begins with prefix, and whose detail or remedy has text.
func (c *clinic) remedy(prefix, text string) string {
	_, out, _ := c.stand.run("doctor", "-o", "json")
	var d diagnosis
	_ = json.Unmarshal([]byte(out), &d) // doctor may fail while nodes stop
	for _, check := range d.Checks {
		if !check.OK && strings.HasPrefix(check.Name, prefix) && strings.Contains(check.Detail+check.Remedy, text) {
			return check.Remedy
		}
	}
	return ""
}

func (c *clinic) await(prefix, text string) (remedy string) {
	c.t.Helper()
	c.eventually("doctor finds "+prefix, func() bool { remedy = c.remedy(prefix, text); return remedy != "" })
	return remedy
}

func (c *clinic) awaitGone(prefix, text string) {
	c.t.Helper()
	c.eventually("doctor no longer finds "+prefix, func() bool { return c.remedy(prefix, text) == "" })
}

// printedCommand matches a command that follows a colon or another command. Others are only mentioned.
var printedCommand = regexp.MustCompile(`[:,] fleetctl ([^;,]+)`)

// runAll runs the commands of a remedy. It repeats one that is refused: the fleet may not be sure yet that a node is gone.
func (c *clinic) runAll(remedy string) {
	c.t.Helper()
	commands := printedCommand.FindAllStringSubmatch(remedy, -1)
	if len(commands) == 0 {
		c.t.Fatalf("no command in %q", remedy)
	}
	for _, command := range commands {
		c.eventually(command[1], func() bool { return c.try(strings.Fields(command[1])...) })
	}
}

// follow waits for a problem, runs its remedy, and waits until it is gone.
func (c *clinic) follow(prefix, text string) {
	c.t.Helper()
	c.runAll(c.await(prefix, text))
	c.awaitGone(prefix, text)
}

// alarms returns a type whose timer fails while there are faults.
func (c *clinic) alarms() group.Type {
	d := group.DefineObject("alarm", func() *int { return new(int) })
	ring := group.Command0(d, "ring", func(*int) (int, error) {
		if c.faults.Add(-1) >= 0 {
			return 0, errors.New("planted")
		}
		return 0, nil
	})
	group.Command0WithMeta(d, "wind", func(m group.Meta, _ *int) (int, error) { return 0, ring.Schedule(m, "k", m.Time) })
	return d
}

// forgetful returns a type that sets a timer for a command which only another build has.
func forgetful() group.Type {
	define := func() *group.Definition[int] { return group.DefineObject("forgetful", func() *int { return new(int) }) }
	gone, d := group.Command0(define(), "gone", func(*int) (int, error) { return 0, nil }), define()
	group.Command0WithMeta(d, "wind", func(m group.Meta, _ *int) (int, error) { return 0, gone.Schedule(m, "k", m.Time) })
	return d
}
