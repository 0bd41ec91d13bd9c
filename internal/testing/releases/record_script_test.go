//go:build unix

package releases

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
)

// This file says what the fleet of a release stores, and what must follow from it. Add what the next release stores besides.

// places are the prefixes of groups, with the configurations that keep their states there.
var places = map[string]group.Config{
	logPrefix:   {SnapshotLeast: 1 << 30, SnapshotMost: 1 << 30, UnloadAfter: -1},
	"db/":       {SnapshotLeast: 1, SnapshotMost: 1, UnloadAfter: -1},
	"file/":     {SnapshotLeast: 1, SnapshotMost: 1, UnloadAfter: -1},
	"unloaded/": {SleepAfter: 200 * time.Millisecond, UnloadAfter: 200 * time.Millisecond},
}

// padding makes a state too large for node.db.
var padding = strings.Repeat("0123456789", 7000)

func on(node string) map[string]string { return map[string]string{"host": node} }

func (r *recorder) add(name, typ string, replicas int, options ...fleet.GroupOption) {
	must(r.t, r.node.AddConsensusGroup(r.t.Context(), name, replicas, typeNamed(typ), options...))
	r.types[name] = typ
}

func (r *recorder) step(name, op, arg, want string) step {
	return step{Group: name, Type: r.types[name], Op: op, Arg: json.RawMessage(arg), Want: json.RawMessage(want), NotInBackup: strings.HasPrefix(name, logPrefix)}
}

func (r *recorder) call(name, op, arg string) []byte {
	r.t.Helper()
	answer, err := r.step(name, op, arg, "").call(r.t.Context(), r.node)
	must(r.t, err)
	r.called[name+" "+op] = true
	return answer
}

// read notes the release's answer to a query.
func (r *recorder) read(name, op, arg string) {
	r.Reads = append(r.Reads, r.step(name, op, arg, string(r.call(name, op, arg))))
}

// until waits for the answer to a query.
func (r *recorder) until(name, op, arg, want string) {
	await(r.t, func() error { return r.step(name, op, arg, want).check(r.t.Context(), r.node) })
}

func awaited(s step) step {
	s.Await = true
	return s
}

// A script fills a group. It returns the last command, whose answer stays in the session, and what to do after it.
type script func(r *recorder, name string) (last step, then func())

// fill adds groups of all types that can be in these places.
func (r *recorder) fill(prefixes ...string) {
	var last []step
	var then []func()
	for _, prefix := range prefixes {
		scripts := map[string]script{
			"counter": counterScript, "kv": kvScript, "lock": lockScript, "queue": queueScript, "user": userScript,
			"account": accountScript, "deposit": accountScript, "ledger": accountScript,
		}
		for _, typ := range types() {
			name := typ.TypeName()
			must(r.t, expect(scripts[name] != nil, "the type %s has no script", name))
			// Counters and locks are always small. Groups with effects stay in memory.
			if prefix == "file/" && (name == "counter" || name == "lock") || prefix == "unloaded/" && !slices.Contains([]string{"counter", "kv", "account", "ledger"}, name) {
				continue
			}
			r.add(prefix+name, name, 3, fleet.WithConfig(places[prefix]))
			l, t := scripts[name](r, prefix+name)
			last, then = append(last, l), append(then, t)
		}
	}
	r.leaveUnknown(last)
	for _, f := range then {
		f()
	}
}

func counterScript(r *recorder, name string) (step, func()) {
	r.call(name, "add", `9223372036854775800`)
	return r.step(name, "add", `-100`, ``), func() {
		r.read(name, "get", ``)
		r.Writes = append(r.Writes, r.step(name, "add", `1`, `9223372036854775701`))
		r.Later = append(r.Later, r.step(name, "get", ``, `9223372036854775701`))
	}
}

func kvScript(r *recorder, name string) (step, func()) {
	r.call(name, "put", `{"key":"a","value":"1"}`)
	r.call(name, "cas", `{"key":"a","expect_version":1,"value":"2"}`)
	r.call(name, "cas", `{"key":"a","expect_value":"2","value":"jürg 日本 \u0000\n"}`)
	r.call(name, "cas", `{"key":"a","expect_value":"2","value":"refused"}`)
	r.call(name, "put", `{"key":"deleted","value":"x"}`)
	r.call(name, "delete", `{"key":"deleted"}`)
	r.call(name, "put", `{"key":"expired","value":"x","ttl_ms":1}`)
	r.until(name, "get", `{"key":"expired"}`, `{"found":false}`)
	r.call(name, "expire", ``)
	ttl, value := 3600_000, ""
	if strings.HasPrefix(name, "unloaded/") {
		ttl = 0
	} else if strings.HasPrefix(name, "file/") {
		value = padding
	}
	r.call(name, "put", fmt.Sprintf(`{"key":"0 before the listed ones","value":%q}`, value))
	r.call(name, "put", fmt.Sprintf(`{"key":"hour","value":"x","ttl_ms":%d}`, ttl))
	return r.step(name, "cas", fmt.Sprintf(`{"key":"hour too","expect_version":0,"value":"y","ttl_ms":%d}`, ttl), ``), func() {
		r.read(name, "list", `{"after":"1"}`)
		r.read(name, "get", `{"key":"deleted"}`)
		r.Writes = append(r.Writes, r.step(name, "put", `{"key":"new","value":"z"}`, `{"version":9}`))
		r.Later = append(r.Later,
			awaited(r.step(name, "get", `{"key":"hour too"}`, fmt.Sprintf(`{"found":%v}`, ttl == 0))),
			r.step(name, "get", `{"key":"new"}`, `{"value":"z","version":9}`))
	}
}

func lockScript(r *recorder, name string) (step, func()) {
	token := func(arg string) string {
		var answer struct{ Token string }
		must(r.t, json.Unmarshal(r.call(name, "acquire", arg), &answer))
		return answer.Token
	}
	r.call(name, "release", fmt.Sprintf(`{"token":%q}`, token(`{"owner":"released","ttl_ms":3600000}`)))
	expired := token(`{"owner":"expired","ttl_ms":1}`)
	r.until(name, "holder", ``, `{"held":false}`)
	r.call(name, "expire", fmt.Sprintf(`%q`, expired))
	held := token(`{"owner":"ann","ttl_ms":600000}`)
	r.call(name, "acquire", fmt.Sprintf(`{"owner":"ann","ttl_ms":86400000,"token":%q}`, expired)) // refused
	return r.step(name, "acquire", fmt.Sprintf(`{"owner":"ann","ttl_ms":3600000,"token":%q}`, held), ``), func() {
		r.read(name, "holder", ``)
		const bob = `{"owner":"bob","ttl_ms":3600000}`
		r.Writes = append(r.Writes, r.step(name, "acquire", bob, `{"acquired":false,"owner":"ann"}`))
		fourth := r.step(name, "acquire", bob, fmt.Sprintf(`{"token":"%s%016x"}`, held[:16], 4))
		fourth.NotInBackup = true // a restored group has other tokens
		r.Later = append(r.Later, awaited(r.step(name, "holder", ``, `{"held":false}`)), r.step(name, "acquire", bob, `{"acquired":true}`), fourth)
	}
}

func queueScript(r *recorder, name string) (step, func()) {
	push := func(id string, tries int) {
		r.call(name, "push", fmt.Sprintf(`{"id":%q,"body":"body of %s","max_tries":%d}`, id, id, tries))
	}
	receive := func() string {
		var answer struct{ Messages []struct{ Receipt string } }
		must(r.t, json.Unmarshal(r.call(name, "receive", `{"visibility_ms":3600000}`), &answer))
		return answer.Messages[0].Receipt
	}
	kill := func(id string, tries int) {
		push(id, tries)
		for range tries {
			r.call(name, "release", fmt.Sprintf(`{"receipt":%q}`, receive()))
		}
	}
	const month = 30 * 24 * 3600_000
	kill("dropped", 1)
	r.call(name, "drop", `{"all":true}`)
	kill("dead", 2)
	kill("resent", 1)
	r.call(name, "resend", `{"ids":["resent"]}`)
	r.call(name, "ack", fmt.Sprintf(`{"receipt":%q}`, receive()))
	push("extended", 1)
	r.call(name, "extend", fmt.Sprintf(`{"receipt":%q,"visibility_ms":%d}`, receive(), int64(month)))
	push("released", 2)
	r.call(name, "release", fmt.Sprintf(`{"receipt":%q,"delay_ms":%d}`, receive(), int64(month)))
	push("to acknowledge", 1)
	receipt := receive()
	body := "delayed"
	if strings.HasPrefix(name, "file/") {
		body = padding
	}
	r.call(name, "push", fmt.Sprintf(`{"body":%q,"delay_ms":%d}`, body, int64(month)))
	r.call(name, "expire", ``)
	push("last try", 1)
	push("two tries", 2)
	push("ready", 2)
	return r.step(name, "receive", `{"max":2,"visibility_ms":3600000}`, ``), func() {
		r.read(name, "stats", ``)
		r.read(name, "dead", `{}`)
		r.Writes = append(r.Writes,
			r.step(name, "ack", fmt.Sprintf(`{"receipt":%q}`, receipt), `{"valid":true}`),
			r.step(name, "push", `{"id":"ready","body":"again"}`, `{"added":false}`),
			r.step(name, "push", `{"id":"new","body":"new"}`, `{"added":true}`),
			r.step(name, "resend", `{"all":true}`, `{"count":1}`),
			r.step(name, "receive", `{"max":9,"visibility_ms":3600000}`,
				`{"messages":[{"id":"dead","number":2,"tries":3},{"id":"ready","number":10,"body":"body of ready"},{"id":"new","number":11}]}`))
		r.Later = append(r.Later,
			awaited(r.step(name, "stats", ``, `{"ready":4,"delayed":2,"in_flight":1,"dead":1}`)),
			r.step(name, "dead", `{}`, `{"messages":[{"id":"last try"}]}`))
	}
}

func userScript(r *recorder, name string) (step, func()) {
	t, ctx := r.t, r.t.Context()
	_, err := setFields.Call(ctx, r.node, name, sample())
	must(t, err)
	_, err = setAnything.Call(ctx, r.node, name, []any{nil, true, -1, uint64(1 << 63), 0.5, "text", []byte{1}, []any{1}, map[string]any{"a": 1}})
	must(t, err)
	r.call(name, "begin", fmt.Sprintf("%q", name))
	last := "count"
	if strings.HasPrefix(name, "file/") {
		r.call(name, "pad", fmt.Sprintf("%q", padding))
		last = "fail"
	}
	return r.step(name, last, ``, ``), func() {
		want := sample()
		want.Skipped = 0
		r.until(name, "fields", ``, string(encode(show(want))))
		for _, op := range []string{"fields", "get", "rung"} {
			r.read(name, op, ``)
		}
		var effect string
		await(t, func() error {
			s, err := r.node.GroupStatus(ctx, name)
			if s.Pending == nil || s.Pending.Timers != 1 || s.Pending.Effects != 1 {
				return errors.Join(err, fmt.Errorf("group %s waits for %+v", name, s.Pending))
			}
			effect = s.Pending.OldestEffects[0].ID
			return nil
		})
		r.Writes = append(r.Writes,
			awaited(r.step(name, "delivered", ``, string(encode(map[string]shown{effect: show(want)})))),
			r.step(name, "count", ``, `{"Fields":{"Int":2}}`))
		r.Later = append(r.Later, awaited(r.step(name, "rung", ``, string(encode([]shown{show(want)})))), r.step(name, "get", ``, `{"count":2}`))
	}
}

// fillCatalog gives the catalog one of each thing that it keeps beside ordinary groups.
func (r *recorder) fillCatalog(suffix, limit, value string) {
	t, ctx := r.t, r.t.Context()
	must(t, r.node.SetLimits(ctx, map[string]string{limit: value}))

	kept := "kept/" + suffix
	r.add(kept, "counter", 3)
	r.call(kept, "add", `41`)
	r.read(kept, "get", ``)
	must(t, r.node.RemoveConsensusGroup(ctx, kept, fleet.Keep()))
	r.Writes = append(r.Writes, r.step(kept, "add", `1`, `42`))

	r.add("removed/"+suffix, "counter", 3)
	must(t, r.node.RemoveConsensusGroup(ctx, "removed/"+suffix))

	ended := "ended/" + suffix
	r.add(ended, "user", 3)
	r.call(ended, "end", ``)
	await(t, func() error {
		_, err := r.node.GroupStatus(ctx, ended)
		return expect(errors.Is(err, fleet.ErrNoGroup), "group %s has not ended: %v", ended, err)
	})

	onDemand := "on demand é/" + suffix
	r.types[onDemand] = "kv"
	r.call(onDemand, "put", `{"key":"a","value":"b"}`)
	r.read(onDemand, "list", `{}`)

	// The configuration of an unused group takes effect when the group begins.
	unused, limited, small := "unused/"+suffix, "limited/"+suffix, fleet.WithConfig(group.Config{MaxCommandBytes: 200})
	_, err := r.node.AddConsensusGroups(ctx, slices.Values([]string{unused}), 2, typeNamed("kv"), small)
	must(t, err)
	r.types[unused] = "kv"
	r.add(limited, "kv", 1, small, fleet.WithPlacement(group.Placement{Require: on("n2")}))
	must(t, r.node.UpdateGroup(ctx, limited, group.Config{MaxCommandBytes: 100}))
	for name, size := range map[string]int{unused: 200, limited: 100} {
		large := r.step(name, "put", fmt.Sprintf(`{"key":"a","value":%q}`, padding[:size]), ``)
		large.TooLarge = true
		r.Writes = append(r.Writes, r.step(name, "put", `{"key":"a","value":"b"}`, `{"version":1}`), large)
	}
}

// addBulk adds so many unused groups that the catalog takes a snapshot.
func (r *recorder) addBulk() {
	var names []string
	for i := range 6000 {
		names = append(names, fmt.Sprintf("%s%04d-%s", bulkPrefix, i, padding[:180]))
	}
	_, err := r.node.AddConsensusGroups(r.t.Context(), slices.Values(names), 3, typeNamed("counter"))
	must(r.t, err)
	r.types[names[500]] = "counter"
	r.Writes = append(r.Writes, r.step(names[500], "add", `3`, `3`))
}
