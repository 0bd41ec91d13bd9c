package nodes_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

// A diary is an object that appends texts. Its command ask writes to another diary and notes the reply, later does so
// in a minute, and sign writes to the name that an effect is given.
type diary struct{ Text string }

var (
	diaries    = group.DefineObject("diary", func() *diary { return new(diary) })
	writeDiary = group.Command(diaries, "write", func(d *diary, text string) (string, error) {
		d.Text += text
		return d.Text, nil
	})
	readDiary = group.Query0(diaries, "read", func(d *diary) (string, error) { return d.Text, nil })
	noteReply = group.Command(diaries, "reply", func(d *diary, r group.Reply[string, string]) (group.None, error) {
		d.Text += ", replied" + r.Error
		return group.None{}, nil
	})
	askDiary = group.CommandWithMeta(diaries, "ask", func(m group.Meta, _ *diary, other string) (group.None, error) {
		return group.None{}, group.Ask(m, writeDiary, other, ", asked", noteReply)
	})
	askLater = group.CommandWithMeta(diaries, "later", func(m group.Meta, _ *diary, other string) (group.None, error) {
		return group.None{}, askDiary.Schedule(m, "ask", m.Time.Add(time.Minute), other)
	})
	signature = group.Effect(diaries, "signing", func(ctx context.Context, c group.Caller, _ string, _ group.None) error {
		_, err := writeDiary.Call(ctx, c, group.NameOf(ctx), ", signed")
		return err
	})
	signDiary = group.CommandWithMeta(diaries, "sign", func(m group.Meta, _ *diary, _ group.None) (group.None, error) {
		return group.None{}, signature.Do(m, "", group.None{})
	})
)

func (f *subscribingFleet) addDiary(via int, name, text string, replicas int, opts ...fleet.GroupOption) {
	f.Helper()
	r := f.through(via)
	r.Must(r.Node.AddConsensusGroup(testbed.WithTime(f.T), name, replicas, diaries, opts...))
	_, err := writeDiary.Call(r.Ctx, r.Via, name, text)
	r.Must(err)
}

func (f *subscribingFleet) expectDiary(name, want string) {
	f.Helper()
	if got, err := readDiary.Call(testbed.WithTime(f.T), f.nodes[2], name); got != want {
		f.Errorf("%s has %q, want %q: %v", name, got, want, err)
	}
}

func TestAGroupThatHasLostItsNameDoesNotActAsTheNewerOne(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, func(f *subscribingFleet) {
		f.stop(2)
		f.addDiary(0, "a", "old", 3, fleet.WithPlacement(onSubscribers))
		g, _ := testbed.Catalog(f.nodes[0]).Load().Group("a")
		old := "a." + g.ID.String()
		time.Sleep(time.Second)
		f.stop(3, 4, 5)
		f.recoverFromOldCopy()
		f.activate(2)
		f.addDiary(2, "a", "new", 1)
		f.addDiary(2, "other", "other", 1)
		f.open(3, 4, 5)
		f.activate(3, 4, 5)
		time.Sleep(time.Minute)

		r := f.through(2)
		_, err := askDiary.Call(r.Ctx, r.Via, old, "other")
		r.Must(err)
		time.Sleep(time.Minute)
		_, err = signDiary.Call(r.Ctx, r.Via, old, group.None{})
		r.Must(err)
		time.Sleep(time.Minute)
		for _, first := range []string{"a", "other"} { // the name that sorts first coordinates
			err = testbed.Transact(testbed.WithTime(f.T), r.Via, writeDiary.On(first, "!"), writeDiary.On(old, "!"))
			if !errors.Is(err, group.ErrInvalidArgument) || !strings.Contains(err.Error(), "lost its name") {
				f.Errorf("a transaction with %s ends with %v", first, err)
			}
		}
		f.expectDiary(old, "old, replied, signed")
		f.expectDiary("a", "new")
		f.expectDiary("other", "other, asked")
		r.Removes(old) // which is refused while it has messages that are not settled
	})
}

func TestAnArchiveStaysAnArchiveInARecoveredCatalog(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, func(f *subscribingFleet) {
		f.addShared()
		f.stop(2)
		testbed.NoErrors(f.T, f.nodes[0].RemoveConsensusGroup(testbed.WithTime(f.T), "g", fleet.Keep()))
		f.recoverFromOldCopy()
		f.refuses(3)
		testbed.Eventually(f.T, "g is the only archive", func() bool {
			all, _ := f.nodes[2].Archives(f.Context())
			return len(all) == 1 && all[0].Name == "g"
		})
		f.refuses(3)
	})
}
