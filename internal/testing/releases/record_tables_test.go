//go:build unix

package releases

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleetage"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// TestRecordTables writes the directory tables of a release, see testdata/add-release. It fills libraries with the first build, and deploys
// the second build.
func TestRecordTables(t *testing.T) { recordInOneProcess(t, "tables", recordTables, checkTableStorage) }

// recordInOneProcess writes a directory of a release. It starts the test again as a process that calls record, and ends with SIGKILL.
func recordInOneProcess(
	t *testing.T, dir string, record func(t *testing.T, work string) *recorder, check func(t *testing.T, work string),
) {
	if Recording() == "" {
		t.Skip("only testdata/add-release runs it")
	}
	out := filepath.Join(Recording(), dir)
	if work := os.Getenv("RAFTFLEET_PROCESS_WORK"); work != "" {
		r := record(t, work)
		r.Killed = time.Now().UTC()
		must(t, os.WriteFile(filepath.Join(work, "stored.json"), encode(r.stored), 0o600))
		must(t, os.WriteFile(filepath.Join(out, "answers.json"), linePerItem(r.answers), 0o644))
		must(t, syscall.Kill(os.Getpid(), syscall.SIGKILL))
		select {}
	}
	work := t.TempDir()
	must(t, errors.Join(os.Mkdir(out, 0o755), os.Mkdir(filepath.Join(work, "backups"), 0o700)))
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), "RAFTFLEET_PROCESS_WORK="+work), os.Stdout, os.Stderr
	if err := cmd.Run(); err == nil || cmd.ProcessState == nil || cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
		t.Fatalf("the nodes were not killed, but ended with %v", err)
	}
	Pack(t, filepath.Join(work, "folders"), filepath.Join(out, "folders.tar.gz"))
	Pack(t, filepath.Join(work, "backups"), filepath.Join(out, "backups.tar.gz"))
	check(t, work)
}

// spillBytes lies between the size of a library without blobs and the size of its blobs.
const spillBytes = 1 << 20

func recordTables(t *testing.T, work string) *recorder {
	f := &testFleet{t: t, dir: filepath.Join(work, "folders"), types: []group.Type{firstLibraries}, spillBytes: spillBytes}
	f.start(time.Now())
	r := &recorder{t: t, node: f.nodes[0], work: work, types: map[string]string{}, called: map[string]bool{}, stored: map[string]view.GroupStatus{}}
	all := r.fillLibraries()

	f.stop()
	f.types, f.poster = libraryTypes(), func(p coordinator.Poster) coordinator.Poster { return holdingPoster{p, t, work} }
	f.start(time.Now())
	r.node = f.nodes[0]
	backUp := r.backupChain()
	backUp()
	for _, l := range all {
		l.deploy()
	}
	backUp()
	for _, l := range all {
		l.finish()
	}
	r.lockRows(logPrefix+"transaction/", savedPrefix+"transaction/")
	backUp()
	return r
}

// backupChain returns a function that writes the next of tableBackups, the oldest first.
func (r *recorder) backupChain() func() {
	t, dir := r.t, filepath.Join(r.work, "backups")
	//lint:ignore SA1019 the fixtures must show that the keys which most users have keep working
	key, err := age.GenerateX25519Identity()
	must(t, err)
	must(t, os.WriteFile(filepath.Join(dir, backupKeyFile), []byte(key.String()+"\n"), 0o600))
	recipients, err := fleetage.ParseRecipients([]byte(key.Recipient().String()))
	must(t, err)
	options, left := view.BackupOptions{Selection: view.Selection{Prefix: savedPrefix}}, len(tableBackups)
	return func() {
		left--
		file := tableBackups[left]
		var made view.Backup
		write := func(w io.Writer) (err error) {
			made, err = r.node.Backup(t.Context(), w, options)
			return err
		}
		var b bytes.Buffer
		if strings.Contains(file.name, "encrypted") {
			must(t, recipients.Encrypt(&b, write))
		} else {
			must(t, write(&b))
		}
		must(t, expect(len(made.Missing) == 0 && (options.Since == nil) == (made.Base == ""), "%s is %+v", file.name, made))
		must(t, expect(bytes.HasPrefix(b.Bytes(), fmt.Appendf(nil, "raftfleet backup, format %04d", file.format)), "%s begins with %.30q", file.name, b.Bytes()))
		must(t, os.WriteFile(filepath.Join(dir, file.name), b.Bytes(), 0o600))
		options.Since = &b
	}
}

// checkTableStorage opens the data directories of the killed nodes, and checks that each library is where its name says.
func checkTableStorage(t *testing.T, work string) {
	text, err := os.ReadFile(filepath.Join(work, "stored.json"))
	must(t, err)
	var stored map[string]view.GroupStatus
	must(t, json.Unmarshal(text, &stored))
	for _, node := range nodeNames {
		dir := filepath.Join(work, "folders", node)
		s, err := store.Open(dir, store.Options{})
		must(t, err)
		members, err := store.Members(s)
		must(t, errors.Join(err, s.Close()))
		snapshots := map[fleet.GroupID]store.Snapshot{}
		for _, m := range members {
			snapshots[m.Key.Group] = m.Snapshot
		}
		files, err := filepath.Glob(filepath.Join(dir, "rows", "*.sst"))
		must(t, errors.Join(err, expect(len(files) > 0, "node %s has no files with rows", node)))
		for name, g := range stored {
			snapshot, right := snapshots[g.GroupID]
			switch {
			case strings.HasPrefix(name, savedPrefix):
				right = right && snapshot.Index >= g.Commit
			case strings.HasSuffix(name, "/disk"): // its snapshot has only the blobs
				right = snapshot.Index > 0 && snapshot.Index <= g.Commit
			default:
				right = right && snapshot.Index == 0
			}
			if !right || snapshot.Size >= blobCount*blobBytes {
				t.Errorf("group %s was noted at index %d, and node %s has the snapshot %+v", name, g.Commit, node, snapshot)
			}
		}
	}
}

// The rest of this file is the first build of the program in library_type_test.go.

type bookV1 struct {
	ID            uint64
	Title, Writer string
	Shelf         int
	Obsolete      string
}

type memoV1 struct{ Text string }

type editV1 struct {
	Books  []bookV1
	Loans  []loanV1
	Events []eventV1
	Memos  []memoV1
	Blobs  []blob
	Scrap  []blob
}

var firstLibraries, editFirstLibrary = defineFirstLibrary()

func defineFirstLibrary() (*group.Definition[library], *group.Operation[library, editV1, group.None]) {
	d := group.DefineObject("library", func() *library { return new(library) }).OnDemand(group.OnDemand{})
	books := group.Table(d, "books", func(b bookV1) uint64 { return b.ID })
	group.Index(books, "title", func(b bookV1) string { return b.Title }).Unique()
	group.Index(books, "obsolete", func(b bookV1) string { return b.Obsolete }).Where(func(b bookV1) bool { return b.ID < 5 })
	group.Consume(group.Changes(d, "changes", books).KeepFor(24*time.Hour), "export", lag)
	loans := group.Table(d, "loans", func(l loanV1) loanKey { return l.Key })
	group.Index(loans, "fee", func(l loanV1) string { return l.Fee })
	events := group.Stream[eventV1](d, "events").KeepLast(5)
	group.Consume(events, "notify", lag)
	memos := group.Stream[memoV1](d, "memos").KeepFor(time.Hour)
	blobs := group.Table(d, "blobs", func(b blob) int { return b.N })
	scrap := group.Table(d, "scrap", func(b blob) int { return b.N })
	return d, group.CommandWithMeta(d, "edit", func(m group.Meta, _ *library, e editV1) (group.None, error) {
		return group.None{}, errors.Join(putAll(m, books, e.Books), putAll(m, loans, e.Loans), putAll(m, blobs, e.Blobs), putAll(m, scrap, e.Scrap),
			appendAll(m, events, e.Events), appendAll(m, memos, e.Memos))
	})
}
