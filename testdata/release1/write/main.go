// Command write fills a fleet of release 1, notes its answers, and kills itself. See make.sh.
//
// n0 and n1 are killed. n2 was stopped earlier: it lacks the newest commands, and has a tail that was never committed. n3 was
// drained and forgotten.
package main

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/builtin"
)

var (
	ctx, _   = context.WithTimeout(context.Background(), 5*time.Minute)
	nodes    [4]*fleet.Node
	types    = map[string]group.Type{"counter": builtin.Counters, "kv": builtin.Stores, "ledger": ledgers, "sum": sums, "tape": tapes}
	groups   = map[string]*ExpectedGroup{}
	expected Expected
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func until(try func() error) {
	for err := try(); err != nil; err = try() {
		if ctx.Err() != nil {
			panic(err)
		}
		time.Sleep(200 * time.Millisecond)
	}
}

func start(numbers ...int) {
	at := func(i, k int) string { return fmt.Sprintf("127.0.0.1:%d", 23220+2*i+k) }
	var all sync.WaitGroup
	for _, i := range numbers {
		c := fleet.Config{
			DataDir: filepath.Join(os.Args[1], fmt.Sprint("n", i)), Name: fmt.Sprint("n", i), Gossip: at(i, 0), Listen: at(i, 1),
			Join: []string{at(0, 0), at(1, 0), at(2, 0)}, Founders: 3, Local: true, Logger: slog.New(slog.DiscardHandler),
		}
		for _, t := range types {
			c.Types = append(c.Types, t)
		}
		all.Go(func() { nodes[i] = must(fleet.Activate(ctx, fmt.Sprint("z", i), c)) })
	}
	all.Wait()
}

func add(name, typ string, replicas int, c group.Config, opts ...fleet.GroupOption) {
	check(nodes[0].AddConsensusGroup(ctx, name, replicas, types[typ], append(opts, fleet.WithConfig(c))...))
	groups[name] = &ExpectedGroup{Name: name, Type: typ, Replicas: replicas, Config: c}
}

func call(name, op, arg string, opts ...group.CallOption) {
	if groups[name].Type == "tape" {
		must(nodes[0].Command(ctx, name, []byte(arg)))
		return
	}
	must(group.CallJSON(ctx, nodes[0], types[groups[name].Type], name, op, []byte(arg), false, opts...))
}

// ask notes what a group answers.
func ask(name string) ExpectedGroup {
	g := *groups[name]
	g.Answers = []Answer{{Query: map[string]string{"counter": "get", "sum": "get", "ledger": "show"}[g.Type]}}
	if g.Type == "kv" {
		g.Answers = nil
		for _, key := range []string{"a", "b", "gone", "large"} {
			g.Answers = append(g.Answers, Answer{Query: "get", Argument: fmt.Sprintf(`{"key":%q}`, key)})
		}
	}
	for i, a := range g.Answers {
		var b []byte
		if g.Type == "tape" {
			b = must(nodes[0].Query(ctx, name, nil))
		} else {
			b = must(group.CallJSON(ctx, nodes[0], types[g.Type], name, a.Query, []byte(a.Argument), true))
		}
		if len(b) > 8<<10 {
			b = fmt.Appendf(nil, "%x", sha256.Sum256(b))
		}
		g.Answers[i].Result = string(b)
	}
	return g
}

func remove(name string, opts ...fleet.RemoveOption) {
	if len(opts) > 0 {
		expected.Archives = append(expected.Archives, ask(name))
	}
	check(nodes[0].RemoveConsensusGroup(ctx, name, opts...))
	delete(groups, name)
}

func members(name string) []string {
	for g, err := range nodes[0].Groups(ctx) {
		if check(err); g.Name == name {
			return g.Members
		}
	}
	panic(name)
}

func book(name string, n int) {
	call(name, "book", fmt.Sprintf(`{"By":"jürg %d","At":"2024-02-29T12:00:0%d.5+02:00","Note":"embedded","Cents":%d,"Serial":18446744073709551615,
		"Rate":0.1,"Share":1e-300,"Open":true,"Due":"2600-01-01T00:00:00Z","History":["1969-07-20T20:17:40Z","2001-09-09T01:46:40Z","0001-01-01T00:00:00Z"],
		"Wait":1500000000,"Tags":{"x":1,"y":-200},"ByDay":{"-3":["a"],"300":[]},"Hash":[1,2,3,4],"Blob":"AP8=","Color":"#ff8000","From":"2001:db8::1",
		"Large":123456789012345678901234567890}`, n, n%10, 100*n))
}

// fill gives a group commands of all kinds.
func fill(name string, n int) {
	switch groups[name].Type {
	case "counter":
		call(name, "add", fmt.Sprint(n))
	case "sum":
		call(name, "year", fmt.Sprintf(`"%d-06-01T00:00:00Z"`, 2000+n))
	case "tape":
		call(name, "", fmt.Sprintf("\x01\x01raw %d;", n))
	case "ledger":
		book(name, n)
		call(name, "note", fmt.Sprintf(`{"n":%d,"list":[1.5,"two",null]}`, n))
		call(name, "close", "")
		if _, err := group.CallJSON(ctx, nodes[0], ledgers, name, "book", []byte(`{"Color":"#000000"}`), false); err == nil {
			panic("nothing was booked, and that is no error")
		}
	case "kv": // a delete takes a version, on which the cas depends
		call(name, "put", `{"key":"gone","value":"soon"}`)
		call(name, "delete", `{"key":"gone"}`)
		version := must(builtin.Put.Call(ctx, nodes[0], name, builtin.PutArgument{Key: "a", Value: "first"})).Version
		call(name, "cas", fmt.Sprintf(`{"key":"a","expect_version":%d,"value":"日本 %d"}`, version, n))
		call(name, "cas", `{"key":"a","expect_value":"other","value":"wrong"}`)
		call(name, "cas", fmt.Sprintf(`{"key":"b","expect_version":0,"value":"made by %d"}`, n))
	}
}

// unanswered returns the id of a command whose caller gave up.
func unanswered(name string) group.CommandID {
	for wait := 20 * time.Microsecond; ; wait += 10 * time.Microsecond {
		brief, cancel := context.WithTimeout(ctx, wait)
		_, err := builtin.Add.Call(brief, nodes[0], name, 100)
		cancel()
		if failed, ok := errors.AsType[*group.CallError](err); ok && !failed.CommandID.IsZero() {
			return failed.CommandID
		}
		check(ctx.Err())
	}
}

func main() {
	start(0, 1, 2)
	start(3)
	snapshots := group.Config{SnapshotLeast: 1, SnapshotFactor: 1, MaxCommandBytes: 2 << 20}
	large := fmt.Sprintf(`{"key":"large","value":%q}`, strings.Repeat("v", 1<<20))
	for typ := range types {
		add(typ+"/log", typ, 3, group.Config{MaxCommandBytes: 2 << 20})
		add(typ+"/snapshot", typ, 3, snapshots)
		add(typ+"/kept", typ, 3, group.Config{SessionTTL: 2 * time.Hour, MaxCommandBytes: 2 << 20})
		for _, kind := range []string{"/log", "/snapshot", "/kept"} {
			fill(typ+kind, 1)
			if typ == "kv" {
				call(typ+kind, "put", large)
			}
		}
		remove(typ+"/kept", fleet.Keep())
	}
	add("counter/kept", "counter", 3, group.Config{}) // beside the archive of its name
	add("removed", "counter", 3, group.Config{})
	add("again", "counter", 3, group.Config{})
	add("revived", "ledger", 3, group.Config{})
	add("dropped", "counter", 3, group.Config{})
	for _, name := range []string{"counter/kept", "removed", "again", "revived", "dropped"} {
		fill(name, 7)
	}
	remove("removed")
	remove("again")
	add("again", "sum", 3, group.Config{})
	remove("revived", fleet.Keep())
	add("revived", "ledger", 3, group.Config{}, fleet.Restore())
	remove("dropped", fleet.Keep())
	check(nodes[0].DropArchive(ctx, "dropped"))
	expected.Archives = expected.Archives[:len(types)]
	add("initial", "ledger", 3, group.Config{}, fleet.WithInitialState(must(ledgers.EncodeState(&Ledger{Stamp: Stamp{"ann", time.Unix(1e9, 0)}}))))
	add("tail", "counter", 3, group.Config{})
	add("twice", "counter", 3, group.Config{})
	add("twice/snapshot", "counter", 3, snapshots)
	add("slow", "counter", 3, group.Config{})
	check(nodes[0].SetLimits(ctx, map[string]string{"moves": "7", "settle": "1s", "epsilon_percent": "9"}))

	check(nodes[3].Deactivate(ctx, nil))
	until(func() error { return nodes[0].Forget(ctx, "n3", false) })
	check(nodes[3].Close())

	// A group of two with a member on n2 loses its quorum below. A group of one must not be there.
	for groups["recovered"] == nil || groups["single"] == nil {
		for name, replicas := range map[string]int{"recovered": 2, "single": 1} {
			if groups[name] != nil {
				continue
			}
			if add(name, "ledger", replicas, group.Config{}); slices.Contains(members(name), "n2") != (replicas == 2) {
				remove(name)
				add(fmt.Sprint("filler/", len(groups)), "counter", 1+len(groups)%2*2, group.Config{})
			}
		}
	}
	for name := range groups {
		if strings.HasPrefix(name, "filler/") {
			remove(name)
		}
	}
	fill("recovered", 2)

	// n2 leads alone for a moment, and appends what is never committed.
	until(func() error { return nodes[0].TransferLeader(ctx, "tail", "n2") })
	must(builtin.Add.Call(ctx, nodes[2], "tail", 1))
	var closing sync.WaitGroup
	closing.Go(func() { check(nodes[0].Close()) })
	closing.Go(func() { check(nodes[1].Close()) })
	closing.Wait()
	for range 20 {
		brief, cancel := context.WithTimeout(ctx, 10*time.Millisecond)
		if _, err := builtin.Add.Call(brief, nodes[2], "tail", 1000); err == nil {
			panic("one node of three has committed")
		}
		cancel()
	}
	check(nodes[2].Close())
	start(0, 1)

	until(func() error { return nodes[0].Recover(ctx, "recovered", "recovered") })
	add("late", "kv", 2, group.Config{}) // n2 has never heard of it
	add("idle", "counter", 2, group.Config{})
	check(nodes[0].SetLimits(ctx, map[string]string{"rest": "3m"}))
	check(nodes[0].Pause(ctx, "ann", "migration"))
	for name := range groups {
		if name != "idle" && name != "initial" {
			fill(name, 3)
		}
	}
	for _, name := range []string{"twice", "twice/snapshot"} {
		id := group.WithCommandID(unanswered(name))
		time.Sleep(1100 * time.Millisecond) // the pause between snapshots
		for range 3 {
			call(name, "add", "100", id)
			time.Sleep(100 * time.Millisecond)
		}
	}
	groups["slow"].Config = group.Config{ElectionTimeout: 2 * time.Minute, SnapshotFactor: 5}
	check(nodes[0].UpdateGroup(ctx, "slow", groups["slow"].Config))
	for typ := range types {
		fill(typ+"/snapshot", 4)
		fill(typ+"/log", 5)
	}
	for name := range groups {
		g := ask(name)
		g.Members = members(name)
		expected.Groups = append(expected.Groups, g)
	}
	for _, list := range [][]ExpectedGroup{expected.Groups, expected.Archives} {
		slices.SortFunc(list, func(a, b ExpectedGroup) int { return strings.Compare(a.Name, b.Name) })
	}
	// The last command is acknowledged, and no commit index on a disk covers it.
	last := slices.IndexFunc(expected.Groups, func(g ExpectedGroup) bool { return g.Name == "counter/log" })
	expected.Groups[last].Answers[0].Result = fmt.Sprint(must(builtin.Add.Call(ctx, nodes[0], "counter/log", 1<<53)))
	check(os.WriteFile(os.Args[2], must(json.MarshalIndent(expected, "", " ")), 0o644))
	check(syscall.Kill(os.Getpid(), syscall.SIGKILL))
	select {}
}
