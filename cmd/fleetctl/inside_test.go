package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/kv"
	"github.com/raftfleet/raftfleet/group/queue"
)

type purse struct {
	Cents int64 `msgpack:"c"`
	Tags  []string
}

var (
	purses = group.DefineObject("purse", func() *purse { return &purse{Cents: 1} }).OnDemand(group.OnDemand{Replicas: 1})
	pay    = group.Command(purses, "pay", func(p *purse, cents int64) (int64, error) { p.Cents += cents; return p.Cents, nil })
	spend  = group.Command0WithMeta(purses, "spend", func(m group.Meta, _ *purse) (group.None, error) { group.End(m); return group.None{}, nil })
	cents  = group.Query0(purses, "cents", func(p *purse) (int64, error) {
		if p.Cents < 0 {
			return 0, errors.New("overdrawn")
		}
		return p.Cents, nil
	})
	// oldPurses is the type in a build before Tags.
	oldPurses = group.DefineObject("purse", func() *struct {
		Cents int64 `msgpack:"c"`
	} {
		return nil
	})
	blobs = group.RawType("blob", func() group.Machine { return new(blob) })
)

// blob is a raw machine that keeps its first state.
type blob struct{ b []byte }

func (*blob) Apply(group.Meta, []byte) ([]byte, error) { return nil, nil }
func (*blob) Query([]byte) ([]byte, error)             { return nil, nil }
func (m *blob) Restore(r io.Reader) (err error)        { m.b, err = io.ReadAll(r); return err }
func (m *blob) Snapshot() (func(io.Writer) error, error) {
	return func(w io.Writer) error { _, err := w.Write(m.b); return err }, nil
}

// insideFleet is a fleet of one node, with guests that only call.
type insideFleet struct {
	*stand
	host *fleet.Node
}

func insideConfig(types ...group.Type) fleet.Config {
	return fleet.Config{Types: types, Admin: "127.0.0.1:0", Local: true, InMemory: true, Logger: slog.New(slog.DiscardHandler)}
}

func newInsideFleet(t *testing.T) *insideFleet {
	host := fleettest.StartWith(t, insideConfig(purses, blobs, kv.Type, queue.Type)).Node(0)
	return &insideFleet{&stand{t: t, env: map[string]string{"FLEET_ADDR": host.AdminAddr()}}, host}
}

// guest opens a node without members and without the catalog.
func (f *insideFleet) guest(name string, types ...group.Type) *fleet.Node {
	c := insideConfig(types...)
	c.Name, c.Join = name, []string{f.host.GossipAddr()}
	n, err := fleet.Open(f.t.Context(), c)
	f.must(err)
	f.t.Cleanup(func() { n.Close() })
	f.until(func() bool { _, err := n.GroupNames(f.t.Context(), "", group.Filter{}, 1); return err == nil })
	return n
}

func (f *insideFleet) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *insideFleet) until(ok func() bool) {
	f.t.Helper()
	for end := time.Now().Add(time.Minute); !ok(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			f.t.Fatal("this did not become true within a minute")
		}
	}
}

func (f *insideFleet) pay(name string, n int64) {
	f.t.Helper()
	_, err := pay.Call(f.t.Context(), f.host, name, n)
	f.must(err)
}

func (f *insideFleet) status(name string) view.GroupStatus {
	f.t.Helper()
	s, err := f.host.GroupStatus(f.t.Context(), name)
	f.must(err)
	return s
}

// expect runs a command line. Its output, without white space, must be out, and its errors must contain errs.
func (f *insideFleet) expect(line string, code int, out, errs string) {
	f.t.Helper()
	gotCode, gotOut, gotErrs := f.run(strings.Fields(line)...)
	if gotOut = strings.Join(strings.Fields(gotOut), ""); gotCode != code || gotOut != out || !strings.Contains(gotErrs, errs) || errs == "" && gotErrs != "" {
		f.t.Errorf("fleetctl %s: exit %d, want %d\nstdout %.300s\n  want %s\nstderr %s\n  want %s", line, gotCode, code, gotOut, out, gotErrs, errs)
	}
}

func TestGroupStateInAFleet(t *testing.T) {
	t.Parallel()
	f, ctx := newInsideFleet(t), t.Context()
	f.pay("ann", 9007199254740992)
	const ann = `{"Cents":9007199254740993,"Tags":null}`
	f.expect("group state ann", 0, ann, "")
	var whole view.GroupState
	f.must(json.Unmarshal([]byte(f.ok("group", "state", "ann", "-o", "json")), &whole))
	if whole.Name != "ann" || whole.Type != "purse" || whole.Index == 0 || whole.Bytes == 0 {
		t.Errorf("with -o json: %+v", whole)
	}

	f.ok("group", "config", "ann", "sleep_after=1ms", "unload_after=1ms")
	f.until(func() bool { return f.status("ann").Unloaded })
	f.expect("group state ann", 0, ann, "")

	_, err := f.host.AddConsensusGroups(ctx, slices.Values([]string{"new"}), 1, purses)
	f.must(err)
	f.expect("group state new", 0, `{"Cents":1,"Tags":null}`, "nobody has used")

	older, stranger := f.guest("older", oldPurses).AdminAddr(), f.guest("stranger", kv.Type).AdminAddr()
	f.expect("group state ann --addr "+older, 0, ann, "lacks these stored fields: Tags")
	f.expect("group state ann --addr "+stranger, 0, `{"c":9007199254740993,"Tags":null}`, "lacks the type")
	f.expect("group state new --addr "+stranger, exitNotFound, "", "ask another node")
	if !f.status("new").Unused {
		t.Error("a look has begun the group")
	}

	f.must(group.Transact(ctx, f.host, pay.On("payee", 5), pay.On("payer", -1)))
	f.expect("group state payer", 0, `{"Cents":0,"Tags":null}`, "")
	f.expect("group state payee", 0, `{"Cents":6,"Tags":null}`, "")

	// The guest remembers the route to the archive.
	f.must(f.host.RemoveConsensusGroup(ctx, "ann", fleet.Keep()))
	f.expect("group state ann --addr "+older, exitNotFound, "", "no such group")
	f.pay("bob", 1)
	f.expect("group state bob --addr "+stranger, 0, `{"c":2,"Tags":null}`, "lacks the type")
	_, err = spend.Call(ctx, f.host, "bob")
	f.must(err)
	f.expect("group state bob --addr "+stranger, exitNotFound, "", "no such group")
	f.expect("group state bob", exitNotFound, "", "no such group")
	f.expect("help group stat", exitUsage, "", "do you mean state")
	f.expect("group state catalog", exitUsage, "", "fleetctl status")

	f.must(f.host.AddConsensusGroup(ctx, "raw", 1, blobs, fleet.WithInitialState([]byte{1, 2, 3})))
	f.expect("group state raw", 0, `"AQID"`, "base64")
	f.must(f.host.AddConsensusGroup(ctx, "huge", 1, blobs, fleet.WithInitialState(make([]byte, 9<<20))))
	f.expect("group state huge", exitRefused, "", "more than 8 MiB")
	f.expect("group state huge --addr "+stranger, exitRefused, "", "more than 8 MiB")

	f.must(errors.Join(f.host.AddConsensusGroup(ctx, "stock", 1, kv.Type), f.host.AddConsensusGroup(ctx, "jobs", 1, queue.Type)))
	f.ok("call", "stock", "put", `{"key":"a","value":"<b>"}`)
	f.expect("group state stock", 0, `{"version":1,"items":[{"key":"a","value":"<b>","found":true,"version":1}]}`, "")
	f.ok("call", "jobs", "push", `{"id":"j","body":"b"}`)
	var jobs struct{ Ready, Dead []queue.Message }
	f.must(json.Unmarshal([]byte(f.ok("group", "state", "jobs")), &jobs))
	if len(jobs.Ready) != 1 || jobs.Ready[0].ID != "j" || jobs.Dead == nil {
		t.Errorf("a queue: %+v", jobs)
	}
}

func TestQueryAllInAFleet(t *testing.T) {
	t.Parallel()
	f, ctx := newInsideFleet(t), t.Context()
	f.pay("p/a", 1)
	f.pay("p/b", -5)
	f.pay("p/c", 2)
	f.must(f.host.AddConsensusGroup(ctx, "p/d", 1, kv.Type))
	var many []string
	for i := range 1100 {
		many = append(many, fmt.Sprintf("q/%04d", i))
	}
	_, err := f.host.AddConsensusGroups(ctx, slices.Values(many), 1, purses)
	f.must(err)
	f.ok("group", "config", "p/c", "sleep_after=1ms", "unload_after=1ms")
	f.until(func() bool { return f.status("p/c").Unloaded })

	const a, b, c = `{"group":"p/a","result":2}`, `{"group":"p/b","error":"cents:overdrawn"}`, `{"group":"p/c","result":3}`
	f.expect("query --all --type purse --used cents", exitError, a+b+c, "1 of 3 groups")
	f.expect("query --all --type purse --prefix p/ --after p/b cents", 0, c, "")
	f.expect("query --all --prefix p/ --after p/b cents", exitNotFound, c, "--after p/c")
	f.expect("query --all --type purse pay 1", exitNotFound, "", "is a command")
	f.expect("query --all --type purse cents 1", exitUsage, "", "JSON")
	f.expect("query --all --prefix x cents", 0, "", "no group matches")
	f.expect("query --all cents", exitUsage, "", "--type")
	f.expect("query --all --type purse", exitUsage, "", "needs OP")
	f.expect("query --prefix p/ p/a cents", exitUsage, "", "add --all")
	if lines := strings.Count(f.ok("query", "--all", "--prefix", "q/", "cents"), `"result":1}`+"\n"); lines != len(many) {
		t.Errorf("%d lines for %d groups", lines, len(many))
	}

	// A node that lacks the catalog and does not know the type of its own operation.
	var names []string
	for answer, err := range cents.Each(ctx, f.guest("stranger", kv.Type), group.Filter{Used: true}) {
		if names = append(names, answer.Group); (err != nil) != (answer.Group == "p/b") {
			t.Errorf("%+v, %v", answer, err)
		}
	}
	if !slices.Equal(names, []string{"p/a", "p/b", "p/c"}) {
		t.Errorf("Each yields %q, or the scan has begun groups", names)
	}
}

func TestGroupConfigInAFleet(t *testing.T) {
	t.Parallel()
	f, ctx := newInsideFleet(t), t.Context()
	_, err := f.host.AddConsensusGroups(ctx, slices.Values([]string{"stock"}), 1, kv.Type, fleet.WithConfig(group.Config{SessionTTL: 2 * time.Hour}))
	f.must(err)
	guest := f.guest("guest", kv.Type)
	has := func(want group.Config) {
		t.Helper()
		if got, err := guest.GroupConfig(ctx, "stock"); got != want || err != nil {
			t.Errorf("%+v, %v; want %+v", got, err, want)
		}
	}
	if out := strings.Join(strings.Fields(f.ok("group", "config", "stock")), " "); !strings.Contains(out, "session_ttl 2h0m0s 1h0m0s yes") || !f.status("stock").Unused {
		t.Errorf("a group that has not begun, or has now: %s", out)
	}
	f.ok("group", "config", "stock", "max_command_bytes=40", "sleep_after=-1s", "--addr", guest.AdminAddr())
	changed := group.Config{SessionTTL: 2 * time.Hour, MaxCommandBytes: 40, SleepAfter: -time.Second}
	has(changed)
	put := `call stock put {"key":"a","value":"` + strings.Repeat("x", 40) + `"}`
	f.expect(put, exitUsage, "", "too large")

	for settings, want := range map[string]string{
		"max_sessions=5 election_timeout=300ms": "three times heartbeat_interval",
		"session_ttl=60":                        "a duration such as",
		"max_sessions=1e99":                     "an integer such as",
		"sleep=1s":                              "sleep_after",
		"sleep_after":                           "SETTING=VALUE",
		"sleep_after=1s sleep_after=2s":         "more than once",
		"lease_drift=10s":                       "less than the election timeout",
	} {
		f.expect("group config stock "+settings, exitUsage, "", want)
	}
	has(changed)
	f.ok("group", "config", "stock", "max_command_bytes=default", "sleep_after=default", "lease_drift=100ms")
	has(group.Config{SessionTTL: 2 * time.Hour, LeaseDrift: 100 * time.Millisecond})
	f.ok("group", "config", "stock", "lease_drift=0")
	has(group.Config{SessionTTL: 2 * time.Hour})
	f.ok(strings.Fields(put)...)
	f.expect("group config missing", exitNotFound, "", "no such group")
	f.expect("group config missing sleep_after=1s", exitNotFound, "", "no such group")
	f.expect("group config catalog", exitUsage, "", "own state")
	f.expect("group config", exitUsage, "", "needs GROUP")
}
