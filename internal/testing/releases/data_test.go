package releases

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// answers is the file answers.json of a release: what its data must give.
type answers struct {
	Killed   time.Time
	Groups   []listed // without those of bulkPrefix and unlisted
	Bulk     int      // how many these are
	Archives []listed
	Limits   map[string]string
	Moving   map[string][]string // the nodes that a group has when its move has ended

	Reads   []step // as the release answered them
	Retries []step // commands that the release has applied, with their ids and answers
	Writes  []step // what follows from there
	Later   []step // after a restart, two hours later

	// Only the fleet with history has these.
	Moments []time.Time          `json:",omitempty"` // the first is before all objects, and each other one follows a round of changes
	Rewinds []view.RewindOptions `json:",omitempty"` // they follow the Writes

	clubAnswers
	meterAnswers
}

const (
	bulkPrefix = "bulk/"
	logPrefix  = "log/" // of the groups without a snapshot; they are in no backup, which would take one
	// unlisted is in the names of groups that listings may have or lack: they have ended, or a message is about to create them.
	unlisted = "/unlisted/"
)

// listed is a group or an archive.
type listed struct {
	Name, Type   string
	Replicas     int               `json:",omitempty"`
	Unused       bool              `json:",omitempty"`
	Require      map[string]string `json:",omitempty"`
	PreferLeader map[string]string `json:",omitempty"`
}

// step is a call with its answer. The answer may have more fields than Want.
type step struct {
	Group, Type, Op string
	Arg, Want       json.RawMessage `json:",omitempty"`
	Error           string          `json:",omitempty"` // what the group's own error says
	TooLarge        bool            `json:",omitempty"` // the group's configuration refuses the command
	Refused         string          `json:",omitempty"` // one of refusals
	Or              json.RawMessage `json:",omitempty"` // another right answer
	Parts           []part          `json:",omitempty"` // the step is a transaction
	Key             string          `json:",omitempty"`
	AsOf            time.Time       `json:",omitzero"`
	CommandID       string          `json:",omitempty"`
	Await           bool            `json:",omitempty"` // it takes a timer, an effect, a message or a transaction
	Local           bool            `json:",omitempty"` // the node answers from its replica, without a leader
	NotInBackup     bool            `json:",omitempty"`
}

// refusals are the errors that a step can ask for.
var refusals = map[string]error{
	"no group": group.ErrNoGroup, "key reused": group.ErrKeyReused, "not found": group.ErrNotFound,
	"exists": group.ErrExists, "duplicate": group.ErrDuplicate, "answer dropped": group.ErrSessionExpired,
}

// The folders that a release left behind after kill -9 open whole, and so do its backups. Both go on from there.
func TestData(t *testing.T) {
	t.Parallel()
	for _, r := range All(t) {
		text, err := os.ReadFile(filepath.Join(r.Dir, "answers.json"))
		must(t, err)
		var a answers
		must(t, json.Unmarshal(text, &a))

		t.Run(r.Name+"/folders", func(t *testing.T) {
			slowUnlessNewest(t, r)
			t.Parallel()
			f := &testFleet{t: t, dir: Unpack(t, filepath.Join(r.Dir, "folders.tar.gz"))}
			f.start(a.Killed.Add(time.Minute))
			f.check(a)
		})
		t.Run(r.Name+"/backups", func(t *testing.T) {
			integration.Only(t)
			t.Parallel()
			dir := Unpack(t, filepath.Join(r.Dir, "backups.tar.gz"))
			var chain []io.Reader
			for _, name := range []string{"incremental.backup", "full.backup"} {
				b, err := os.ReadFile(filepath.Join(dir, name))
				must(t, err)
				chain = append(chain, bytes.NewReader(b))
			}
			f := &testFleet{t: t, dir: t.TempDir(), restored: true}
			f.start(a.Killed.Add(time.Minute))
			_, err := f.nodes[0].Restore(t.Context(), io.MultiReader(chain...), view.RestoreOptions{})
			must(t, err)
			f.check(a)
		})
	}
}

// slowUnlessNewest leaves all releases but the newest to the slow tests.
func slowUnlessNewest(t *testing.T, r Release) {
	t.Helper()
	if all := All(t); r != all[len(all)-1] {
		integration.Only(t)
	}
}

func (f *testFleet) check(a answers) {
	t, node := f.t, f.nodes[0]
	if f.restored {
		a.Groups = slices.DeleteFunc(slices.Clone(a.Groups), func(g listed) bool { return strings.HasPrefix(g.Name, logPrefix) })
	}
	await(t, func() error { // a node's copy of the catalog may be behind
		have, err := list(t.Context(), node)
		if err != nil {
			return err
		}
		want := answers{Groups: a.Groups, Bulk: a.Bulk, Archives: a.Archives, Limits: a.Limits}
		return contains(encode(have), encode(want))
	})
	for _, archive := range a.Archives {
		must(t, node.AddConsensusGroup(t.Context(), archive.Name, 3, typeNamed(archive.Type), fleet.Restore()))
	}
	f.run(a.Reads)
	if !f.restored { // a restored group has no sessions
		f.run(a.Retries)
		f.run(a.Reads)
		for name, want := range a.Moving {
			await(t, func() error {
				s, err := node.GroupStatus(t.Context(), name)
				if have := nodesOf(s); err == nil && !slices.Equal(have, want) {
					err = fmt.Errorf("group %s is on %v, and was moving to %v", name, have, want)
				}
				return err
			})
		}
	}
	f.run(a.Writes)
	f.stop()
	f.start(a.Killed.Add(2 * time.Hour))
	f.run(a.Later)
}

// run takes steps. Every member answers each query, and the nodes take turns with the commands.
func (f *testFleet) run(steps []step) {
	t := f.t
	t.Helper()
	if len(steps) == 0 {
		t.Fatal("answers.json lacks steps")
	}
	for i, s := range steps {
		if s.NotInBackup && f.restored {
			continue
		}
		nodes := f.nodes
		if !s.isQuery() {
			nodes = nodes[i%len(nodes):][:1]
		}
		for _, node := range nodes {
			if s.Await {
				await(t, func() error { return s.check(t.Context(), node) })
			} else if err := s.check(t.Context(), node); err != nil {
				t.Error(err)
				break
			}
		}
	}
	if t.Failed() {
		t.FailNow()
	}
}

func (s step) isQuery() bool {
	return s.Parts == nil && slices.ContainsFunc(group.Operations(typeNamed(s.Type)), func(o group.OperationInfo) bool { return o.Name == s.Op && o.Query })
}

func (s step) call(ctx context.Context, node *fleet.Node) ([]byte, error) {
	if s.Parts != nil {
		return transact(ctx, node, s.Key, s.Parts)
	}
	var options []group.CallOption
	if s.Key != "" {
		options = append(options, group.WithKey(s.Key))
	}
	if s.isQuery() {
		options = append(options, group.AnyMember())
	}
	if s.Local {
		options = append(options, group.Local())
	}
	if !s.AsOf.IsZero() {
		options = append(options, group.AsOf(s.AsOf))
	}
	if s.CommandID != "" {
		id, err := group.ParseCommandID(s.CommandID)
		if err != nil {
			return nil, err
		}
		options = append(options, group.WithCommandID(id))
	}
	return group.CallJSON(ctx, node, typeNamed(s.Type), s.Group, s.Op, s.Arg, s.isQuery(), options...)
}

func (s step) check(ctx context.Context, node *fleet.Node) error {
	have, err := s.call(ctx, node)
	switch {
	case s.TooLarge && errors.Is(err, group.ErrCommandTooLarge), s.Error != "" && errors.Is(err, errUser) && strings.Contains(err.Error(), s.Error):
		return nil
	case s.Refused != "" && err != nil && errors.Is(err, refusals[s.Refused]), s.Or != nil && err == nil && contains(have, s.Or) == nil:
		return nil
	case s.TooLarge || s.Error != "" || s.Refused != "":
		err = errors.Join(fmt.Errorf("want an error %s", s.Error+s.Refused), err)
	case err == nil:
		err = contains(have, s.corrected())
	}
	if err != nil {
		if !s.AsOf.IsZero() {
			err = fmt.Errorf("as of %s: %w", s.AsOf.Format(time.RFC3339Nano), err)
		}
		return fmt.Errorf("%s of group %s on node %s: %w", s.Op, s.Group, node.Name(), err)
	}
	return nil
}

// corrected returns the wanted answer without what the release got wrong: release 2 gave the holder's token to a failed acquire.
func (s step) corrected() json.RawMessage {
	var fields map[string]json.RawMessage
	if s.Op != "acquire" || json.Unmarshal(s.Want, &fields) != nil || string(fields["acquired"]) != "false" {
		return s.Want
	}
	delete(fields, "token")
	return encode(fields)
}

// list returns the part of the answers that the catalog has.
func list(ctx context.Context, node *fleet.Node) (answers, error) {
	a := answers{Limits: map[string]string{}}
	for g, err := range node.Groups(ctx, fleet.GroupFilter{}) {
		switch {
		case err != nil:
			return a, err
		case strings.HasPrefix(g.Name, bulkPrefix):
			a.Bulk++
		case g.Type == globalindex.ShardType: // a restore gives shards new names
		case !strings.Contains(g.Name, unlisted):
			a.Groups = append(a.Groups, listed{g.Name, g.Type, g.Replicas, g.Unused, g.Require, g.PreferLeader})
		}
	}
	archives, err := node.Archives(ctx)
	if err != nil {
		return a, err
	}
	for _, archive := range archives {
		a.Archives = append(a.Archives, listed{Name: archive.Name, Type: archive.Type})
	}
	limits, err := node.Limits(ctx)
	for _, l := range limits {
		if l.Set {
			a.Limits[l.Name] = l.Value
		}
	}
	return a, err
}

func nodesOf(s view.GroupStatus) (nodes []string) {
	for _, m := range s.Members {
		nodes = append(nodes, m.Node)
	}
	slices.Sort(nodes)
	return nodes
}

// contains returns an error unless the JSON have equals want, apart from further fields of objects.
func contains(have, want json.RawMessage) error {
	var haveFields, wantFields map[string]json.RawMessage
	var haveItems, wantItems []json.RawMessage
	switch {
	case json.Unmarshal(have, &haveFields) == nil && json.Unmarshal(want, &wantFields) == nil && haveFields != nil && wantFields != nil:
		for name, field := range wantFields {
			if err := contains(haveFields[name], field); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
	case json.Unmarshal(have, &haveItems) == nil && json.Unmarshal(want, &wantItems) == nil && len(haveItems) == len(wantItems) && len(wantItems) > 0:
		for i := range wantItems {
			if err := contains(haveItems[i], wantItems[i]); err != nil {
				return fmt.Errorf("%d: %w", i, err)
			}
		}
	case have == nil || !bytes.Equal(encode(have), encode(want)):
		return fmt.Errorf("have %.300s, want %.300s", have, encode(want))
	}
	return nil
}

func TestContains(t *testing.T) {
	for _, c := range []struct {
		have, want string
		ok         bool
	}{
		{`{"a":[{"b":1,"c":2}],"d":3}`, `{"a": [{"b": 1}]}`, true},
		{`{"a":[{"b":1}]}`, `{"a":[{"b":2}]}`, false},
		{`{}`, `{"a":null}`, false},
		{`[1,2]`, `[1]`, false},
		{`null`, `[]`, false},
		{`{}`, `null`, false},
		{`9223372036854775807`, `9223372036854775806`, false},
	} {
		if err := contains([]byte(c.have), []byte(c.want)); (err == nil) != c.ok {
			t.Errorf("contains(%s, %s) = %v", c.have, c.want, err)
		}
	}
}

func encode[T any](v T) json.RawMessage {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return b
}

func expect(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}

// patience ends a wait for something that a broken program never does. It is far more than a busy machine needs.
const patience = 3 * time.Minute

// await polls until done returns nil.
func await(t *testing.T, done func() error) {
	t.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		if err := done(); err == nil || time.Now().After(end) {
			must(t, err)
			return
		}
	}
}
