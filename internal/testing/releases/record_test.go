//go:build unix

package releases

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/daemon/builtin"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// TestRecord writes the data of a release, see testdata/add-release. It starts itself again as node n1, which starts n2 and n3, fills the
// fleet, and ends all three with SIGKILL.
func TestRecord(t *testing.T) {
	if Recording() == "" {
		t.Skip("only testdata/add-release runs it")
	}
	if name := os.Getenv("RAFTFLEET_NODE"); name != "" {
		runNode(t, name)
	}
	work := t.TempDir()
	t.Setenv("RAFTFLEET_WORK", work)
	first := startNode(t, "n1", "")
	if err := first.Wait(); err == nil || first.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
		t.Fatalf("node n1 was not killed, but ended with %v", err)
	}
	Pack(t, filepath.Join(work, "folders"), filepath.Join(Recording(), "folders.tar.gz"))
	Pack(t, filepath.Join(work, "backups"), filepath.Join(Recording(), "backups.tar.gz"))
	checkStorage(t, work)
}

func startNode(t *testing.T, name, join string) *exec.Cmd {
	cmd := exec.Command(os.Args[0], "-test.run=^TestRecord$")
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), "RAFTFLEET_NODE="+name, "RAFTFLEET_JOIN="+join), os.Stdout, os.Stderr
	_, err := cmd.StdinPipe() // the node ends when this process does
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() { cmd.Process.Kill() })
	return cmd
}

func runNode(t *testing.T, name string) {
	go func() {
		io.Copy(io.Discard, os.Stdin)
		os.Exit(1)
	}()
	work := os.Getenv("RAFTFLEET_WORK")
	node, err := fleet.Open(t.Context(), config(filepath.Join(work, "folders"), name, strings.Fields(os.Getenv("RAFTFLEET_JOIN"))...))
	must(t, err)
	holdRequests(t, node, work)
	must(t, node.Activate(t.Context(), name))
	if name == "n1" {
		r := &recorder{t: t, node: node, work: work, types: map[string]string{}, called: map[string]bool{}, stored: map[string]view.GroupStatus{}}
		r.others = []*exec.Cmd{startNode(t, "n2", node.GossipAddr()), startNode(t, "n3", node.GossipAddr())}
		r.record()
		must(t, syscall.Kill(os.Getpid(), syscall.SIGKILL))
	}
	select {}
}

// recorder fills a fleet through node n1, and notes the answers.
type recorder struct {
	t      *testing.T
	node   *fleet.Node
	others []*exec.Cmd
	work   string

	answers
	types  map[string]string           // of the groups
	called map[string]bool             // group and operation
	stored map[string]view.GroupStatus // for checkStorage
}

func (r *recorder) record() {
	t, ctx := r.t, r.t.Context()
	await(t, func() error {
		s, err := r.node.Status(ctx)
		return errors.Join(err, expect(len(s.Catalog.Voters) == 3, "the catalog has the voters %v", s.Catalog.Voters))
	})
	// The catalog gets its first half in a snapshot, and the second half in the log.
	r.fillCatalog("early", "moves", "7")
	r.fill("db/", "unloaded/")
	r.add("changed", "counter", 3)
	r.call("changed", "add", `1`)
	r.add("behind", "counter", 3, fleet.WithPlacement(group.Placement{PreferLeader: on("n1")}))
	r.add("moving", "counter", 1, fleet.WithPlacement(group.Placement{Require: on("n1")}))
	r.call("moving", "add", `5`)
	r.leaveWork("db/early/")
	r.addBulk()
	full, _ := r.backup("full.backup", nil, func() {})

	r.fillCatalog("late", "purge_after", "20m")
	r.fill("file/")
	r.leaveWork("db/late/")
	r.call("changed", "add", `2`)
	r.read("changed", "get", ``)
	r.read("moving", "get", ``)
	_, made := r.backup("incremental.backup", bytes.NewReader(full), r.transferDuringBackup("db/cut/"))
	must(t, expect(made.Unchanged > 0 && made.Unchanged < made.Groups, "the second backup is not incremental: %+v", made))
	r.fill(logPrefix)
	r.leaveWork(logPrefix)

	catalog, err := list(ctx, r.node)
	must(t, err)
	r.Groups, r.Bulk, r.Archives, r.Limits = catalog.Groups, catalog.Bulk, catalog.Archives, catalog.Limits
	must(t, expect(len(r.Archives) == 2 && len(r.Limits) == 2 && slices.ContainsFunc(r.Groups, func(g listed) bool { return g.Unused }), "the catalog lacks something: %+v", catalog))
	r.settle()
	r.beginMove()
	r.kill(r.others[0])
	r.Killed = time.Now().UTC()
	must(t, os.WriteFile(filepath.Join(r.work, "stored.json"), encode(r.stored), 0o600))
	must(t, os.WriteFile(filepath.Join(Recording(), "answers.json"), linePerItem(r.answers), 0o644))
}

// notifier is a writer that only calls a function.
type notifier func()

func (n notifier) Write(b []byte) (int, error) {
	n()
	return len(b), nil
}

// backup makes a backup, and calls meanwhile when its first bytes arrive.
func (r *recorder) backup(name string, since io.Reader, meanwhile func()) ([]byte, view.Backup) {
	var b bytes.Buffer
	made, err := r.node.Backup(r.t.Context(), io.MultiWriter(&b, notifier(sync.OnceFunc(meanwhile))), view.BackupOptions{Since: since})
	must(r.t, errors.Join(err, expect(len(made.Missing) == 0, "the backup lacks %v", made.Missing)))
	must(r.t, os.MkdirAll(filepath.Join(r.work, "backups"), 0o700))
	must(r.t, os.WriteFile(filepath.Join(r.work, "backups", name), b.Bytes(), 0o600))
	return b.Bytes(), made
}

// leaveUnknown gets the ids of commands as a user does: they time out while the other nodes are frozen. Then it repeats them. They
// must be the last commands of their groups, since the next one acknowledges the answer.
func (r *recorder) leaveUnknown(steps []step) {
	t := r.t
	await(t, func() error {
		r.signal(syscall.SIGSTOP)
		ctx, cancel := context.WithTimeout(t.Context(), 400*time.Millisecond)
		defer cancel()
		var wait sync.WaitGroup
		for i, s := range steps {
			if s.CommandID != "" {
				continue
			}
			wait.Go(func() {
				_, err := s.call(ctx, r.node)
				if call, ok := errors.AsType[*group.CallError](err); !ok {
					t.Errorf("%s of group %s ended without a quorum: %v", s.Op, s.Group, err)
				} else if !call.CommandID.IsZero() {
					steps[i].CommandID = call.CommandID.String()
				}
			})
		}
		wait.Wait()
		r.signal(syscall.SIGCONT)
		time.Sleep(time.Second) // the others must not be frozen for most of the time
		return expect(!slices.ContainsFunc(steps, func(s step) bool { return s.CommandID == "" }), "some commands were never proposed")
	})
	if t.Failed() {
		t.FailNow()
	}
	for _, s := range steps {
		r.Retries = append(r.Retries, r.answered(s))
	}
}

// answered takes a step, and returns it with the release's result or the group's own error.
func (r *recorder) answered(s step) step {
	var err error
	if s.Want, err = s.call(r.t.Context(), r.node); errors.Is(err, errUser) {
		answer, _ := errors.AsType[*group.MachineError](err)
		s.Error, err = answer.Error(), nil
	}
	must(r.t, err)
	return s
}

func (r *recorder) signal(s syscall.Signal) {
	for _, other := range r.others {
		must(r.t, other.Process.Signal(s))
		if s == syscall.SIGSTOP {
			_, err := syscall.Wait4(other.Process.Pid, nil, syscall.WUNTRACED, nil)
			must(r.t, err)
		}
	}
}

func (r *recorder) kill(node *exec.Cmd) {
	must(r.t, node.Process.Kill())
	node.Wait()
}

// settle waits until the groups are what their names say.
func (r *recorder) settle() {
	for name := range r.types {
		place, _, _ := strings.Cut(name, "/")
		if _, ok := places[place+"/"]; !ok || strings.Contains(name, unlisted) { // a group that has ended has no status
			continue
		}
		await(r.t, func() error {
			s, err := r.node.GroupStatus(r.t.Context(), name)
			r.stored[name] = s
			return errors.Join(err, expect(s.Unloaded == (place == "unloaded"), "group %s: unloaded is %v", name, s.Unloaded))
		})
	}
	for _, typ := range builtin.Types() {
		for _, o := range group.Operations(typ) {
			name := logPrefix + typ.TypeName()
			must(r.t, expect(r.called[name+" "+o.Name], "the script for group %s lacks the operation %s", name, o.Name))
		}
	}
}

// beginMove kills node n3, and moves a group there before the others notice. The move stops with a learner that never answers. Node
// n3 also misses a command.
func (r *recorder) beginMove() {
	t, ctx := r.t, r.t.Context()
	r.kill(r.others[1])
	must(t, r.node.SetPlacement(ctx, "moving", group.Placement{Require: on("n3")}))
	await(t, func() error {
		s, err := r.node.GroupStatus(ctx, "moving")
		learns := slices.ContainsFunc(s.Members, func(m view.Member) bool { return m.Node == "n3" && m.Role == "learner" })
		return errors.Join(err, expect(learns && slices.Equal(s.Target, []string{"n3"}), "no move is under way: %+v", s))
	})
	r.Moving = map[string][]string{"moving": {"n3"}}
	r.Groups[slices.IndexFunc(r.Groups, func(g listed) bool { return g.Name == "moving" })].Require = nil // the backups have the former one
	r.Writes = append(r.Writes, r.step("moving", "add", `1`, `6`))

	r.call("behind", "add", `9`)
	r.read("behind", "get", ``)
	r.Reads[len(r.Reads)-1].NotInBackup = true
}

// checkStorage opens the folders of the killed nodes, and checks that each state is where the name of its group says.
func checkStorage(t *testing.T, work string) {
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
		snapshots, catalog := map[fleet.GroupID]store.Snapshot{}, false
		for _, m := range members {
			snapshots[m.Key.Group] = m.Snapshot
			catalog = catalog || m.Key.Group.IsCatalog() && m.Snapshot.Index > 0
		}
		must(t, expect(catalog, "node %s has no snapshot of the catalog", node))
		for name, g := range stored {
			snapshot, member := snapshots[g.GroupID]
			files, err := filepath.Glob(filepath.Join(dir, "snapshots", "*"+g.GroupID.String()+"*"))
			must(t, err)
			right := true
			switch place, _, _ := strings.Cut(name, "/"); place {
			case "log":
				right = snapshot.Index == 0
			case "db":
				right = snapshot.Index >= g.Commit && len(files) == 0
			case "file":
				right = snapshot.Index >= g.Commit && len(files) > 0
			}
			if !member || !right {
				t.Errorf("group %s has committed %d entries; node %s has the snapshot %+v and the files %v", name, g.Commit, node, snapshot, files)
			}
		}
	}
}

// linePerItem encodes answers with a line for each group and step.
func linePerItem(a answers) []byte {
	text := string(encode(a))
	for _, start := range []string{`{"Group":`, `{"Name":`, `"Bulk":`, `"Limits":`, `"Retries":`, `"Writes":`, `"Later":`,
		`"Moments":`, `"Rewinds":`, `{"Key":`, `{"Email":`, `"Alone":`, `"Bell":`, `"Retired":`, `{"Dir":`} {
		text = strings.ReplaceAll(text, start, "\n"+start)
	}
	return []byte(text + "\n")
}
