package backup_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
)

// A chain is written by hand, one link after another.
type chain struct {
	t      testing.TB
	files  [][]byte // the newest first
	parent *backup.Parent
	states map[ident.GroupID]string
	read   backup.Source // if set, it replaces states
	manual bool          // each backup knows only the previous file, as with --since
}

func groupAt(name string, id ident.GroupID, index uint64) backup.Group {
	return backup.Group{Name: name, Type: "counter", ID: id, Replicas: 3, Index: index}
}

func names(place backup.Place, all ...string) backup.Entry {
	return backup.Entry{Group: backup.Group{Name: all[0], Type: "counter", Unused: all}, Place: place}
}

// add writes a fuzzy base if it is the first link.
func (c *chain) add(job backup.Job, listed ...backup.Entry) *chain {
	c.t.Helper()
	h := head(len(c.files) + 1)
	if h.Fuzzy = c.parent == nil; !h.Fuzzy {
		h.Sparse, h.Base, job.Base = true, &backup.Base{ID: c.parent.Head.ID}, c.parent.Entries
	}
	h.Verdict = backup.Verdict{Marks: &backup.Marks{}, ListsAll: h.Sparse && !job.Sparse}
	if job.Link, job.Read = !c.manual, c.read; c.read == nil {
		job.Read = func(_ context.Context, g *backup.Group, use func(io.Reader) error) error {
			return use(strings.NewReader(c.states[g.ID]))
		}
	}
	var file bytes.Buffer
	w := must(backup.NewWriter(&file, h))
	unlisted := must(job.Run(c.t.Context(), scheduler.NewScope(scheduler.System), w))
	for _, e := range listed {
		w.List(e)
	}
	c.parent = backup.Child(h, must(w.Close()), unlisted)
	c.files = slices.Insert(c.files, 0, file.Bytes())
	if c.manual {
		var excerpt bytes.Buffer
		if err := must(backup.ReadParent(&file)).WriteExcerpt(&excerpt); err != nil {
			c.t.Fatal(err)
		}
		c.parent = must(backup.ReadParent(&excerpt))
	}
	return c
}

func changed(groups ...backup.Group) backup.Job { return backup.Job{Sparse: true, Groups: groups} }

// has fails unless the chain gives these groups in this order, and lists no others.
func (c *chain) has(want ...string) {
	c.t.Helper()
	from := must(backup.NewChain(bytes.NewReader(slices.Concat(c.files...))))
	var got []string
	for g, err := from.Next(); err != io.EOF; g, err = from.Next() {
		if state, e := io.ReadAll(from); err != nil || e != nil || string(state) != c.states[g.ID] {
			c.t.Fatalf("%+v has another state: %v, %v", g, err, e)
		}
		got = append(got, fmt.Sprint(g.Name, uint64(g.ID)))
	}
	entries, complete := from.Entries()
	for _, e := range entries {
		if e.Place == backup.Unused {
			got = append(got, e.Group.Unused...)
		}
	}
	listed := backup.Describe(backup.Head{}, entries).Groups
	if !slices.Equal(got, want) || !complete || listed != len(want) {
		c.t.Fatalf("the chain has %v and lists %d (complete: %v), want %v", got, listed, complete, want)
	}
}

func TestHazard489_EachGroupComesFromTheNewestFileThatMentionsIt(t *testing.T) {
	c := &chain{t: t, states: map[ident.GroupID]string{2: "a", 3: "b", 4: "u", 5: "b again"}}
	c.add(backup.Job{Groups: []backup.Group{groupAt("a", 2, 1)}}, names(backup.Unused, "u", "v", "w"))
	c.add(changed(groupAt("b", 3, 1))).has("b3", "a2", "u", "v", "w")
	c.states[2] = "newer"
	c.add(changed(groupAt("a", 2, 2))).has("a2", "b3", "u", "v", "w")
	c.add(changed(groupAt("u", 4, 1)), names(backup.Hidden, "u", "w")).has("u4", "a2", "b3", "v")
	c.add(backup.Job{Sparse: true, Removed: []ident.GroupID{4, 99}}, names(backup.Unused, "v", "w"))
	c.has("a2", "b3", "v", "w")

	c.read = func(_ context.Context, g *backup.Group, use func(io.Reader) error) error {
		if g.Name == "a" {
			return backup.ErrGone
		}
		g.ID = 5
		return use(strings.NewReader(c.states[5]))
	}
	c.add(changed(groupAt("a", 2, 3), groupAt("b", 3, 2))).has("b5", "v", "w")
	c.read = nil
	c.add(backup.Job{Groups: []backup.Group{groupAt("u", 4, 1)}}).has("u4")
	c.add(changed()).has("u4")
}

func TestLinksPatchLargeStatesAndRepeatNoSums(t *testing.T) {
	c := &chain{t: t, states: map[ident.GroupID]string{2: noise(1, 3<<20)}}
	c.add(backup.Job{Groups: []backup.Group{groupAt("a", 2, 1)}})
	for i := range uint64(3) {
		c.states[2] += "more"
		c.add(changed(groupAt("a", 2, 2+i))).has("a2")
		if len(c.files[0]) > 300<<10 {
			t.Errorf("a patch has %d bytes", len(c.files[0]))
		}
		for _, job := range []backup.Job{changed(groupAt("a", 2, 2+i)), changed()} {
			c.add(job).has("a2")
			if len(c.files[0]) > 800 {
				t.Errorf("a link without changes has %d bytes", len(c.files[0]))
			}
		}
	}
}

func TestAManualBackupPassesOnTheSumsOfLargeStates(t *testing.T) {
	c := &chain{t: t, manual: true, states: map[ident.GroupID]string{2: noise(1, 3<<20)}}
	c.add(backup.Job{Groups: []backup.Group{groupAt("a", 2, 1)}})
	for i := range uint64(2) {
		c.add(changed()).has("a2")
		c.states[2] += "more"
		c.add(changed(groupAt("a", 2, 2+i))).has("a2")
		if len(c.files[0]) > 300<<10 {
			t.Errorf("a patch has %d bytes", len(c.files[0]))
		}
	}
}

func TestAChainOfAThousandFiles(t *testing.T) {
	c, want := &chain{t: t, states: make(map[ident.GroupID]string)}, make(states)
	c.add(backup.Job{})
	for i := range uint64(1000) {
		g := groupAt(fmt.Sprint("g", i%300), ident.GroupID(2+i%300), i+1)
		c.states[g.ID], want[g.Name] = fmt.Sprint(i), fmt.Sprint(i)
		c.add(changed(g))
	}
	if got, r, err := restore(t, false, c.files...); err != nil || !maps.Equal(got, want) || r.Unlisted {
		t.Errorf("%d groups are restored: %+v, %v", len(got), r, err)
	}
	p := must(backup.ReadParent(bytes.NewReader(slices.Concat(c.files...))))
	if len(p.Entries) != 300 || !p.Head.ListsAll() {
		t.Errorf("the lists have %d groups", len(p.Entries))
	}
}

func TestHazard489_APartOfAChainIsNoBackup(t *testing.T) {
	c := &chain{t: t, states: map[ident.GroupID]string{2: "a"}}
	c.add(backup.Job{Groups: []backup.Group{groupAt("a", 2, 1)}}).add(changed()).add(changed())
	if _, err := backup.NewChain(bytes.NewReader(c.files[2])); !errors.Is(err, backup.ErrFuzzy) {
		t.Errorf("a base by itself: %v", err)
	}
	for _, files := range [][][]byte{c.files[:1], c.files[:2], {c.files[0], c.files[2]}} {
		if _, _, err := restore(t, true, files...); !errors.Is(err, backup.ErrNoBase) {
			t.Errorf("%d of 3 files: %v", len(files), err)
		}
		if must(backup.ReadParent(bytes.NewReader(slices.Concat(files...)))).Head.ListsAll() {
			t.Errorf("%d of 3 files list all groups", len(files))
		}
	}
	// The file without a list may have removed or changed the group.
	cut := c.files[1][:len(c.files[1])-30]
	from := must(backup.NewChain(bytes.NewReader(slices.Concat(c.files[0], cut, c.files[2]))))
	r, err := backup.Restore(t.Context(), scheduler.NewScope(scheduler.System), from, true, view.Selection{},
		func(context.Context, *backup.Group, io.Reader) error { return nil })
	if err != nil || !r.Unlisted || r.Groups > 0 {
		t.Errorf("a link without its end: %+v, %v", r, err)
	}
}

func TestEarlierReleasesRefuseLinksAndTheirEnvelopes(t *testing.T) {
	c := (&chain{t: t}).add(backup.Job{}).add(changed())
	same := func(b []byte) ([]byte, error) { return b, nil }
	for i, file := range c.files {
		var sealed bytes.Buffer
		write := func(w io.Writer) error { _, err := w.Write(file); return err }
		if err := backup.Encrypt(&sealed, same, "", write); err != nil {
			t.Fatal(err)
		}
		if !bytes.Contains(file, fmt.Append(nil, "format 000", 4+i)) ||
			!bytes.Contains(sealed.Bytes(), fmt.Append(nil, "format 000", 6+i)) {
			t.Errorf("the first lines are %.30q and %.30q", file, sealed.Bytes())
		}
		h := must(backup.ReadParent(bytes.NewReader(sealed.Bytes()))).Head
		if !h.Encrypted || h.Fuzzy != (i == 1) || h.ListsAll() != (i == 1) || h.Verdict.Marks == nil {
			t.Errorf("the envelope says %+v", h)
		}
		if !bytes.Equal(must(io.ReadAll(backup.Decrypt(&sealed, same))), file) {
			t.Error("the decrypted file differs")
		}
	}
}

// FuzzSparseLists reads a chain with any lists. It must come to an end, and restore no group twice.
func FuzzSparseLists(f *testing.F) {
	f.Add(`[{"group_id":"0000000000000002","place":"base","index":1},{"place":"hidden","unused":["u"]}]`,
		`[{"group_id":"0000000000000003","place":"removed"},{"place":"unused","unused":["u","v"]}]`)
	f.Fuzz(func(t *testing.T, newer, older string) {
		c := &chain{t: t, states: map[ident.GroupID]string{2: "a", 3: "b"}}
		c.add(backup.Job{Groups: []backup.Group{groupAt("a", 2, 1), groupAt("b", 3, 1)}}, names(backup.Unused, "u"))
		for _, text := range []string{older, newer} {
			var list []backup.Entry
			if json.Unmarshal([]byte(text), &list) != nil || len(text) > 1<<16 {
				return
			}
			c.add(changed(), list...)
		}
		all := slices.Concat(c.files...)
		must(backup.ReadParent(bytes.NewReader(all))).Excerpt()
		from, seen := must(backup.NewChain(bytes.NewReader(all))), make(map[ident.GroupID]bool)
		for g, err := from.Next(); err != io.EOF; g, err = from.Next() {
			if err == nil && seen[g.ID] {
				t.Fatalf("%+v comes twice", g)
			} else if err == nil {
				seen[g.ID] = true
			}
		}
	})
}
