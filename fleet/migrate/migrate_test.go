package migrate_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/migrate"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/kv"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/daemon/builtin"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

var (
	root     string // has the folders n0 to n3 of testdata/release1, read-only
	expected Expected
	types    = map[string]group.Type{"counter": builtin.Counters, "kv": kv.Type, "ledger": ledgers, "sum": sums, "tape": tapes}
	allTypes = slices.Collect(maps.Values(types))
	allNodes = []string{"n0", "n1", "n2", "n3"}
)

func TestMain(m *testing.M) {
	root = must(os.MkdirTemp("", "release1"))
	defer os.RemoveAll(root)
	check(json.Unmarshal(must(os.ReadFile("../../testdata/release1/expected.json")), &expected))
	archive := tar.NewReader(must(gzip.NewReader(bytes.NewReader(must(os.ReadFile("../../testdata/release1/fleet.tar.gz"))))))
	for h, err := archive.Next(); err != io.EOF; h, err = archive.Next() {
		check(err)
		path := filepath.Join(root, h.Name)
		if h.Typeflag == tar.TypeDir {
			check(os.Mkdir(path, 0o700))
			continue
		}
		content := make([]byte, h.Size)
		must(io.ReadFull(archive, content))
		check(os.WriteFile(path, bytes.TrimRight(content, "\x00"), 0o600)) // segments are mostly zeros
		check(errors.Join(os.Truncate(path, h.Size), os.Chmod(path, 0o400)))
	}
	m.Run()
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func folders(nodes ...string) (dirs []string) {
	for _, n := range nodes {
		dirs = append(dirs, filepath.Join(root, n))
	}
	return dirs
}

// listing changes when anything below root is created, removed or written.
func listing() (text string) {
	check(filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
		info := must(e.Info())
		text += fmt.Sprintln(path, info.Size(), info.Mode(), info.ModTime())
		return err
	}))
	return text
}

// run migrates, and checks that the folders stay as they are, and that there is a file only after a success.
func run(t *testing.T, dirs []string, o migrate.Options) (file string, result migrate.Result, err error) {
	t.Helper()
	before, dir := listing(), t.TempDir()
	file = filepath.Join(dir, "backup")
	result, err = migrate.Release1(t.Context(), file, dirs, o)
	if after := listing(); after != before {
		t.Errorf("the folders were\n%s\nand are\n%s", before, after)
	}
	if left := must(os.ReadDir(dir)); err != nil && len(left) != 0 || err == nil && len(left) != 1 {
		t.Errorf("the error is %v, and the files are %v", err, left)
	}
	return file, result, err
}

// states migrates, and returns the states of the machines in the backup.
func states(t *testing.T, dirs []string, o migrate.Options) map[string]string {
	t.Helper()
	file, _, err := run(t, dirs, o)
	if err != nil {
		t.Fatal(err)
	}
	all := make(map[string]string)
	r := must(backup.NewReader(bytes.NewReader(must(os.ReadFile(file)))))
	for g, err := r.Next(); err != io.EOF; g, err = r.Next() {
		check(err)
		all[fmt.Sprint(g.Name, g.Kept)] = string(must(io.ReadAll(must(rsm.MachineState(r)))))
	}
	return all
}

func refusedNames(t *testing.T, err error) (names []string) {
	t.Helper()
	refused, ok := errors.AsType[*migrate.RefusedError](err)
	if !ok {
		t.Fatalf("the error is %v, want refused groups", err)
	}
	for _, r := range refused.Groups {
		names = append(names, r.Name)
	}
	return names
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("the error is %v, want one with %q", err, text)
	}
}

func compareAnswers(t *testing.T, n *fleet.Node, g ExpectedGroup) {
	t.Helper()
	for _, a := range g.Answers {
		var got []byte
		if g.Type == "tape" {
			got = must(n.Query(t.Context(), g.Name, nil))
		} else {
			got = must(group.CallJSON(t.Context(), n, types[g.Type], g.Name, a.Query, []byte(a.Argument), true))
		}
		if len(got) > 8<<10 {
			got = fmt.Appendf(nil, "%x", sha256.Sum256(got))
		}
		if string(got) != a.Result {
			t.Errorf("%s: %s %s is\n%s\nrelease 1 said\n%s", g.Name, a.Query, a.Argument, got, a.Result)
		}
	}
}

func TestRestoredFleetAnswersLikeRelease1(t *testing.T) {
	t.Parallel()
	file, result, err := run(t, folders(allNodes...), migrate.Options{Types: allTypes})
	if err != nil || result.Groups != len(expected.Groups) || result.Archives != len(expected.Archives) {
		t.Fatalf("%+v, %v", result, err)
	}
	for _, want := range []string{"balancing was paused", `group "slow": its configuration was lowered`, `group "kv/log": the value of key "large" has 1048576 bytes`} {
		if !strings.Contains(strings.Join(result.Notes, "\n"), want) {
			t.Errorf("the notes %q lack %q", result.Notes, want)
		}
	}
	ctx, n := t.Context(), fleettest.Start(t, 3, allTypes...).Node(0)
	must(n.Restore(ctx, bytes.NewReader(must(os.ReadFile(file))), view.RestoreOptions{}))

	// A backup of the new fleet shows what its catalog has.
	var again bytes.Buffer
	must(n.Backup(ctx, &again, view.BackupOptions{}))
	head, entries, err := backup.ReadList(&again)
	check(err)
	if want := map[string]string{"moves": "7", "stabilization_window": "1s", "tolerance_percent": "9", "cooldown": "3m0s"}; !maps.Equal(head.Limits, want) {
		t.Errorf("the limits are %v, want %v", head.Limits, want)
	}
	got := make(map[bool][]ExpectedGroup)
	for _, e := range entries {
		got[e.Kept] = append(got[e.Kept], ExpectedGroup{Name: e.Name, Type: e.Type, Replicas: e.Replicas, Config: must(rsm.DecodeConfig(e.Config))})
	}
	for kept, groups := range map[bool][]ExpectedGroup{false: expected.Groups, true: expected.Archives} {
		var want []ExpectedGroup
		for _, g := range groups {
			g.Members, g.Answers, g.Config.ElectionTimeout = nil, nil, min(g.Config.ElectionTimeout, time.Minute)
			want = append(want, g)
		}
		if !reflect.DeepEqual(got[kept], want) {
			t.Errorf("the fleet has\n%+v\nwant\n%+v", got[kept], want)
		}
	}

	for _, g := range expected.Groups {
		compareAnswers(t, n, g)
	}
	if got := must(builtin.Add.Call(ctx, n, "tail", 10)); got != 14 {
		t.Errorf("1+3+10 = %d", got)
	}
	old := must(kv.Get.Call(ctx, n, "kv/log", kv.KeyArgument{Key: "a"}))
	if put := must(kv.Put.Call(ctx, n, "kv/log", kv.PutArgument{Key: "large", Value: "small"})); put.Version != old.Version+1 {
		t.Errorf("version %d follows %d", put.Version, old.Version)
	}
	if got := must(group.CallJSON(ctx, n, ledgers, "ledger/snapshot", "note", []byte(`"next"`), false)); string(got) != "7" {
		t.Errorf("the ledger has %s notes, want 7", got)
	}
	check(n.RemoveConsensusGroup(ctx, "counter/kept"))
	for _, a := range expected.Archives {
		check(n.AddConsensusGroup(ctx, a.Name, 3, types[a.Type], fleet.Restore()))
		compareAnswers(t, n, a)
	}
}

// n2 lacks the newest commands, and has the longest log of group "tail". n3 has an old copy of the catalog.
func TestAnyMajorityGivesTheSameStates(t *testing.T) {
	t.Parallel()
	whole := states(t, folders(allNodes...), migrate.Options{Types: allTypes})
	for _, nodes := range [][]string{{"n0", "n1"}, {"n2", "n0"}, {"n3", "n2", "n1"}} {
		var minority []string
		want := maps.Clone(whole)
		for _, g := range expected.Groups {
			if lost := slices.DeleteFunc(slices.Clone(g.Members), func(n string) bool { return slices.Contains(nodes, n) }); 2*len(lost) >= len(g.Members) {
				minority = append(minority, g.Name)
				delete(want, fmt.Sprint(g.Name, false))
			}
		}
		if len(minority) > 0 {
			_, _, err := run(t, folders(nodes...), migrate.Options{Types: allTypes})
			if got := refusedNames(t, err); !slices.Equal(got, minority) || !errors.Is(err, migrate.ErrNoMajority) {
				t.Errorf("%v: refused %q, want %q: %v", nodes, got, minority, err)
			}
		}
		if got := states(t, folders(nodes...), migrate.Options{Types: allTypes, Skip: minority}); !maps.Equal(got, want) {
			t.Errorf("%v have other states than all nodes", nodes)
		}
	}
	_, _, err := run(t, folders("n0", "n3"), migrate.Options{Types: allTypes})
	wantError(t, err, `the catalog, which lists the groups: the folders do not have a majority of its members: the members on the nodes ["n1" "n2"] are missing`)
}

// copyOf returns a folder that can be changed, except for its log.
func copyOf(t *testing.T, node string) string {
	dir, from := t.TempDir(), filepath.Join(root, node)
	check(os.Symlink(filepath.Join(from, "wal"), filepath.Join(dir, "wal")))
	check(os.CopyFS(filepath.Join(dir, "snapshots"), os.DirFS(filepath.Join(from, "snapshots"))))
	check(os.WriteFile(filepath.Join(dir, "node.db"), must(os.ReadFile(filepath.Join(from, "node.db"))), 0o600))
	return dir
}

func TestDamagedSnapshotsAreTakenFromAnotherMember(t *testing.T) {
	t.Parallel()
	damaged := func(node string) string {
		dir := copyOf(t, node)
		for _, path := range must(filepath.Glob(filepath.Join(dir, "snapshots", "*.snap"))) {
			b := must(os.ReadFile(path))
			b[len(b)/2]++
			check(os.WriteFile(path, b, 0o600))
		}
		return dir
	}
	o := migrate.Options{Types: allTypes}
	if !maps.Equal(states(t, append([]string{damaged("n0")}, folders("n1")...), o), states(t, folders("n0", "n1"), o)) {
		t.Error("the states differ")
	}
	_, _, err := run(t, append(folders("n2"), damaged("n0"), damaged("n1")), o) // n2 is intact, and outdated
	wantError(t, err, "wrong size or checksum")
}

func TestUnknownTypesAreRefusedByName(t *testing.T) {
	_, _, err := run(t, folders("n0", "n1"), migrate.Options{Types: []group.Type{builtin.Counters, kv.Type, ledgers, sums}})
	if got, want := refusedNames(t, err), []string{"tape/kept", "tape/log", "tape/snapshot"}; !slices.Equal(got, want) || !errors.Is(err, group.ErrUnknownType) {
		t.Errorf("refused %q, want %q: %v", got, want, err)
	}
	wantError(t, err, `archive "tape/kept"`)
}

func TestATypeThatHasChangedLosesNothingSilently(t *testing.T) {
	type renamed struct{ Count int64 }
	o := migrate.Options{Types: []group.Type{group.Define("counter", func() *renamed { return new(renamed) }), kv.Type, ledgers, sums, tapes}}
	_, _, err := run(t, folders("n0", "n1"), o)
	wantError(t, err, `unknown field "Value"`)
	wantError(t, err, `the type has no command "add"`)
	o.Lenient = true
	_, result, err := run(t, folders("n0", "n1"), o)
	notes := strings.Join(result.Notes, "\n")
	if err != nil || !strings.Contains(notes, `archive "counter/kept": dropped fields`) || !strings.Contains(notes, `group "counter/log": dropped a command`) {
		t.Errorf("%s\n%v", notes, err)
	}
}

// running holds node.db as a node does.
func running(t *testing.T, dir string) string {
	db := must(bbolt.Open(filepath.Join(dir, "node.db"), 0o600, nil))
	t.Cleanup(func() { db.Close() })
	return dir
}

// ofAnotherFleet changes the fleet in the identity of a node: checksum(4) node(8) fleet(8) name.
func ofAnotherFleet(dir string) string {
	db := must(bbolt.Open(filepath.Join(dir, "node.db"), 0o600, nil))
	defer db.Close()
	check(db.Update(func(tx *bbolt.Tx) error {
		b := bytes.Clone(tx.Bucket([]byte("node")).Get([]byte("identity")))
		b[12]++
		binary.LittleEndian.PutUint32(b, crc32.Checksum(append([]byte("node\x00identity"), b[4:]...), crc32.MakeTable(crc32.Castagnoli)))
		return tx.Bucket([]byte("node")).Put([]byte("identity"), b)
	}))
	return dir
}

func TestWrongFoldersAreRefused(t *testing.T) {
	present := t.TempDir()
	fleettest.StartWith(t, fleet.Config{DataDir: present}).Stop(0)
	for want, dirs := range map[string][]string{
		"give one folder for each node": {filepath.Join(root, "n0"), copyOf(t, "n0")},
		"needs no migration":            {present},
		"give the data folder":          {t.TempDir()},
		"and the data folders":          nil,
		"a node runs on it":             {running(t, copyOf(t, "n1"))},
		"the folders of one fleet":      {filepath.Join(root, "n0"), ofAnotherFleet(copyOf(t, "n1"))},
	} {
		_, _, err := run(t, dirs, migrate.Options{Types: allTypes})
		wantError(t, err, want)
	}
	_, _, err := run(t, folders("n0", "n1"), migrate.Options{Types: allTypes, Skip: []string{"misspelled"}})
	wantError(t, err, `no group or archive "misspelled"`)
}

func TestNothingIsOverwrittenOrLeft(t *testing.T) {
	dir, o := t.TempDir(), migrate.Options{Types: allTypes}
	file := filepath.Join(dir, "backup")
	ctx, cancel := context.WithCancel(t.Context())
	canceling := migrate.Options{Types: []group.Type{group.RawType("tape", func() group.Machine { cancel(); return new(tape) })}}
	if _, err := migrate.Release1(ctx, file, folders("n0", "n1"), canceling); !errors.Is(err, context.Canceled) || len(must(os.ReadDir(dir))) > 0 {
		t.Errorf("canceled halfway: %v", err)
	}
	check(os.WriteFile(file, []byte("mine"), 0o600))
	if _, err := migrate.Release1(t.Context(), file, folders("n0", "n1"), o); !errors.Is(err, fs.ErrExist) || string(must(os.ReadFile(file))) != "mine" {
		t.Errorf("the file exists: %v", err)
	}
	_, err := migrate.Release1(t.Context(), filepath.Join(root, "n1", "wal", "backup"), folders("n0", "n1"), o)
	wantError(t, err, "is in the data folder")
}

func TestANodeOnAnOldFolderNamesTheCommand(t *testing.T) {
	_, err := fleet.Open(t.Context(), fleet.Config{DataDir: copyOf(t, "n0"), Local: true, Gossip: "127.0.0.1:0", Listen: "127.0.0.1:0"})
	wantError(t, err, "fleetd migrate --to FILE DIR...")
}
