package main

import (
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/testing/releases"
)

// This file records and checks the directory fleetctl of each release, see testdata/README.md. The files of release 5 and later have these
// types and values, so never change them.

// Provenance is embedded in other structs.
type Provenance struct {
	Finder  string
	FoundAt time.Time
}

type specimenDetail struct {
	Provenance
	Since time.Time
	Wait  time.Duration
	Note  sql.NullString
	Seen  sql.NullTime
	Raw   json.RawMessage
}

// A specimen has the Go types whose spelling in files is most likely to change.
type specimen struct {
	Provenance
	ID       int
	Text     string
	Large    uint64
	Flag     bool
	Blob     []byte
	At       time.Time
	MaybeAt  *time.Time
	Times    []time.Time
	Wait     time.Duration
	Limit    *time.Duration
	Waits    map[string]time.Duration
	Detail   specimenDetail
	NullText sql.NullString
	NullInt  sql.NullInt64
	NullReal sql.NullFloat64
	NullFlag sql.NullBool
	NullTime sql.NullTime
	NullAny  sql.Null[int32]
	Raw      json.RawMessage
}

type specimenLabel struct {
	ID   int
	Name string
}

// A cabinet has a specimen as its state, and others as rows.
type cabinet struct {
	State specimen
	Rows  []specimen
}

var (
	cabinets       = group.DefineObject("cabinet", func() *specimen { return new(specimen) }).OnDemand(group.OnDemand{})
	specimens      = group.Table(cabinets, "specimens", func(s specimen) int { return s.ID }).KeyFields("ID")
	specimenLabels = group.Table(cabinets, "labels", func(l specimenLabel) int { return l.ID }).KeyFields("ID")

	fillCabinet = group.CommandWithMeta(cabinets, "fill", func(m group.Meta, state *specimen, c cabinet) (_ group.None, err error) {
		*state = c.State
		for _, s := range c.Rows {
			err = errors.Join(err, specimens.In(m).Put(s))
		}
		return group.None{}, err
	})
	readCabinet = group.Query0WithMeta(cabinets, "read", func(m group.Meta, state *specimen) (cabinet, error) {
		page, err := specimens.In(m).Page("", 100)
		return cabinet{*state, page.Rows}, err
	})
	putLabel = group.CommandWithMeta(cabinets, "label", func(m group.Meta, _ *specimen, l specimenLabel) (group.None, error) {
		return group.None{}, specimenLabels.In(m).Put(l)
	})
)

func fullCabinet() cabinet {
	at := time.Date(2024, 2, 29, 1, 2, 3, 456789012, time.UTC)
	whole, found := at.Truncate(time.Second), Provenance{"ann", at.AddDate(-60, 0, 0)}
	full := specimen{
		Provenance: found, ID: 1, Text: `"quoted", C:\new`, Large: math.MaxUint64, Flag: true, Blob: []byte{0, 0xff},
		At: at, MaybeAt: &whole, Times: []time.Time{at, whole, {}},
		Wait: 90 * time.Minute, Limit: new(-time.Nanosecond), Waits: map[string]time.Duration{"long": math.MaxInt64, "short": 1500},
		Detail: specimenDetail{
			found, at, time.Second, sql.NullString{String: "nested", Valid: true}, sql.NullTime{Time: at, Valid: true}, json.RawMessage(`{"n":[1]}`),
		},
		NullText: sql.NullString{String: "text", Valid: true}, NullInt: sql.NullInt64{Int64: -7, Valid: true},
		NullReal: sql.NullFloat64{Float64: 0.5, Valid: true}, NullFlag: sql.NullBool{Bool: true, Valid: true},
		NullTime: sql.NullTime{Time: at, Valid: true}, NullAny: sql.Null[int32]{V: 5, Valid: true}, Raw: json.RawMessage(`{"a": [1, "two"]}`),
	}
	validZeros := specimen{
		ID: 3, Text: `\N`, Wait: 5, Limit: new(time.Duration), Raw: json.RawMessage(`"a string"`),
		NullText: sql.NullString{Valid: true}, NullInt: sql.NullInt64{Valid: true}, NullReal: sql.NullFloat64{Valid: true},
		NullFlag: sql.NullBool{Valid: true}, NullTime: sql.NullTime{Valid: true}, NullAny: sql.Null[int32]{Valid: true},
	}
	lookalikes := specimen{
		ID: 4, Text: "2024-02-29 01:02:03", Raw: json.RawMessage(`null`), Detail: specimenDetail{Raw: json.RawMessage(`"e30="`)},
		NullText: sql.NullString{String: `{"String":"inner","Valid":false}`, Valid: true},
	}
	return cabinet{full, []specimen{full, {ID: 2}, validZeros, lookalikes}}
}

// hasFullCabinet compares the Go values, so it does not depend on how today's fleetctl prints them.
func (f *insideFleet) hasFullCabinet() {
	f.t.Helper()
	c, err := readCabinet.Call(f.t.Context(), f.host, "cabinet/full")
	f.must(err)
	describe := func(s specimen) string { // JSON does not show the exact bytes of a json.RawMessage
		text, err := json.Marshal(s)
		return fmt.Sprintf("%s %q %q %v", text, s.Raw, s.Detail.Raw, err)
	}
	want := fullCabinet()
	if len(c.Rows) != len(want.Rows) {
		f.t.Fatalf("%d rows, want %d", len(c.Rows), len(want.Rows))
	}
	wanted := append(want.Rows, want.State)
	for i, s := range append(c.Rows, c.State) {
		if got, want := describe(s), describe(wanted[i]); got != want {
			f.t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
}

// openCabinets opens a fleet of one node at a time. The directory also has the cache of fleetctl.
func openCabinets(t *testing.T, dir string, now time.Time) *insideFleet {
	c := insideConfig(cabinets)
	c.Name, c.InMemory, c.DataDir = "n1", false, filepath.Join(dir, "n1")
	node, err := fleet.OpenWith(t.Context(), c, deps.Node{Host: func(h engine.HostConfig) (*engine.Host, error) {
		h.Exec = releases.ClockAt(now)
		return engine.NewHost(h)
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { node.Close() })
	f := &insideFleet{&stand{t: t, env: map[string]string{"FLEET_ADDR": node.AdminAddr(), "XDG_CACHE_HOME": filepath.Join(dir, "cache")}}, node}
	f.must(node.Activate(t.Context(), "a"))
	return f
}

func labelImport(dir string) []string {
	return []string{"import", "cabinet_labels", filepath.Join(dir, "labels.csv"), "--object", "cabinet/labels", "--mode", "replace", "-y"}
}

var exportFormats = map[string]string{"export.sqlite": "sqlite", "export-csv": "csv", "export-jsonl": "jsonl"}

func TestRecordFleetctl(t *testing.T) {
	if releases.Recording() == "" {
		t.Skip("only testdata/add-release runs it")
	}
	dir, out := t.TempDir(), filepath.Join(releases.Recording(), "fleetctl")
	f := openCabinets(t, dir, time.Now())
	f.must(os.Mkdir(out, 0o755))
	_, err := fillCabinet.Call(t.Context(), f.host, "cabinet/full", fullCabinet())
	f.must(err)
	for name, format := range exportFormats {
		f.ok("export", filepath.Join(out, name), "--format", format)
	}
	for _, format := range []string{"csv", "json"} {
		for _, table := range []string{"cabinet", "cabinet_specimens"} {
			text := f.ok("sql", "-o", format, "SELECT * FROM "+table)
			f.must(os.WriteFile(filepath.Join(out, "sql-"+table+"."+format), []byte(text), 0o644))
		}
	}

	text := []byte("id,name\n")
	for id := range 2500 {
		text = fmt.Appendf(text, "%d,imported\n", id)
	}
	f.must(os.WriteFile(filepath.Join(dir, "labels.csv"), text, 0o600))
	if code, errs := f.interrupted(2, labelImport(dir)...); code != exitInterrupted {
		t.Fatalf("exit %d, %s", code, errs)
	}
	f.queries("SELECT count(*) FROM cabinet_labels", "2000\n")
	for _, id := range []int{5, 1500} { // in the batch that was acknowledged, and in the batch whose answer was lost
		_, err := putLabel.Call(t.Context(), f.host, "cabinet/labels", specimenLabel{id, "newer"})
		f.must(err)
	}
	f.must(f.host.Close())
	releases.Pack(t, dir, filepath.Join(out, "import.tar.gz"))
}

// Each file that a release's export or sql wrote is imported with the meaning that it had then.
func TestDataInTheExportsOfReleases(t *testing.T) {
	t.Parallel()
	for _, r := range releases.From(t, 5) {
		dir := filepath.Join(r.Dir, "fleetctl")
		imports := map[string][][]string{}
		for name := range exportFormats {
			imports[name] = [][]string{{filepath.Join(dir, name)}}
		}
		for _, format := range []string{"csv", "json"} {
			for _, table := range []string{"cabinet", "cabinet_specimens"} { // sql of release 5 wrote times without a zone
				imports["sql-"+format] = append(imports["sql-"+format], []string{table, filepath.Join(dir, "sql-"+table+"."+format), "--zone", "UTC"})
			}
		}
		for name, commands := range imports {
			t.Run(r.Name+"/"+name, func(t *testing.T) {
				host := fleettest.StartWith(t, insideConfig(cabinets)).Node(0)
				f := &insideFleet{&stand{t: t, env: map[string]string{"FLEET_ADDR": host.AdminAddr(), "XDG_CACHE_HOME": t.TempDir()}}, host}
				for _, args := range commands {
					f.exits(exitDone, "imported", append([]string{"import", "-y"}, args...)...)
				}
				f.hasFullCabinet()
			})
		}
	}
}

// An import that was interrupted before an upgrade continues after it, and applies no row twice.
func TestDataOfAnImportThatAReleaseBegan(t *testing.T) {
	t.Parallel()
	for _, r := range releases.From(t, 5) {
		t.Run(r.Name, func(t *testing.T) {
			dir := releases.Unpack(t, filepath.Join(r.Dir, "fleetctl", "import.tar.gz"))
			f := openCabinets(t, dir, renewImportNotes(t, dir).Add(time.Minute))
			f.hasFullCabinet()
			f.exits(exitDone, "continuing after line 1001", labelImport(dir)...)
			f.queries("SELECT name, count(*) FROM cabinet_labels GROUP BY 1", "imported,2498\nnewer,2\n")
		})
	}
}

// renewImportNotes makes the notes of an import look as if they were just saved, and returns when they really were.
func renewImportNotes(t *testing.T, dir string) time.Time {
	files, _ := filepath.Glob(filepath.Join(dir, "cache", "raftfleet", "import-*"))
	if len(files) != 1 {
		t.Fatalf("the cache has the notes %q", files)
	}
	var notes struct{ Saved time.Time }
	text, err := os.ReadFile(files[0])
	renewed := regexp.MustCompile(`"saved":"[^"]+"`).ReplaceAll(text, fmt.Appendf(nil, `"saved":%q`, time.Now().Format(time.RFC3339Nano)))
	if err := errors.Join(err, json.Unmarshal(text, &notes), os.WriteFile(files[0], renewed, 0o600)); err != nil {
		t.Fatal(err)
	}
	return notes.Saved
}
