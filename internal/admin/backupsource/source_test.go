package backupsource

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleetage"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/kv"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/state/projection"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, files []byte) *Source {
	t.Helper()
	s, err := Open(t.Context(), func() io.ReadCloser { return io.NopCloser(bytes.NewReader(files)) })
	must(t, err)
	return s
}

func backupOf(t *testing.T, n *fleet.Node) []byte {
	t.Helper()
	var b bytes.Buffer
	_, err := n.Backup(t.Context(), &b, view.BackupOptions{})
	must(t, err)
	return b.Bytes()
}

// fixture returns the backups of a release, by name.
func fixture(t *testing.T, dir string) map[string][]byte {
	packed, err := os.ReadFile("../../../testdata/" + dir + "/backups.tar.gz")
	must(t, err)
	plain, err := gzip.NewReader(bytes.NewReader(packed))
	must(t, err)
	files := make(map[string][]byte)
	for archive := tar.NewReader(plain); ; {
		h, err := archive.Next()
		if err == io.EOF {
			return files
		}
		must(t, err)
		files[path.Base(h.Name)], err = io.ReadAll(archive)
		must(t, err)
	}
}

// rewrite returns a backup with another head, and with what each writes for the groups of a chain.
func rewrite(t *testing.T, files []byte, head func(*backup.Head), each func(*backup.Writer, backup.Group, io.Reader)) []byte {
	chain, err := backup.NewChain(bytes.NewReader(files))
	must(t, err)
	h := chain.Head
	h.Base = nil
	head(&h)
	var b bytes.Buffer
	w, err := backup.NewWriter(&b, h)
	must(t, err)
	for g, err := chain.Next(); err != io.EOF; g, err = chain.Next() {
		must(t, err)
		each(w, *g, chain)
	}
	entries, _ := chain.Entries()
	for _, e := range entries {
		if e.Place == backup.Unused {
			w.List(e)
		}
	}
	_, err = w.Close()
	must(t, err)
	return b.Bytes()
}

func write(t *testing.T, w *backup.Writer, g backup.Group, state io.Reader) {
	must(t, w.Begin(g))
	_, err := io.Copy(w, state)
	must(t, errors.Join(err, w.End()))
}

func withHead(t *testing.T, files []byte, head func(*backup.Head)) []byte {
	return rewrite(t, files, head, func(w *backup.Writer, g backup.Group, state io.Reader) { write(t, w, g, state) })
}

// contents is the result of a scan. Cells are text, by the names of their columns.
type contents struct {
	rows           map[string][]map[string]string // by table
	noted, skipped []string
}

func (c contents) notes(text string) bool {
	return slices.ContainsFunc(c.noted, func(note string) bool { return strings.Contains(note, text) })
}

func (c contents) of(table, object string) []map[string]string {
	return slices.DeleteFunc(slices.Clone(c.rows[table]), func(row map[string]string) bool { return row["object"] != object })
}

func everything(s *Source) (scan relation.Scan) {
	for _, table := range s.tables {
		scan.Parts = append(scan.Parts, relation.Part{Table: table})
	}
	return scan
}

func dump(t *testing.T, s *Source, partial bool) contents {
	t.Helper()
	scan := everything(s)
	scan.Partial = partial
	c, err := collect(t.Context(), s, scan)
	must(t, err)
	return c
}

func collect(ctx context.Context, s *Source, scan relation.Scan) (contents, error) {
	c := contents{rows: make(map[string][]map[string]string)}
	for b, err := range s.Scan(ctx, scan) {
		if b.Note != "" {
			c.noted = append(c.noted, b.Note)
		}
		if b.Skipped != "" {
			c.skipped = append(c.skipped, b.Object)
		}
		for ; b.Rows > 0 && err == nil; b.Rows-- {
			table := scan.Parts[b.Part].Table
			values, row := make([]relation.Value, len(table.Columns)), map[string]string{"object": b.Object}
			b.Cells, err = relation.ReadRow(values, b.Cells)
			for i, v := range values {
				row[table.Columns[i].Name] = [...]string{"NULL", fmt.Sprint(v.Int), fmt.Sprint(v.Float), string(v.Bytes), string(v.Bytes)}[v.Class]
			}
			c.rows[table.Name] = append(c.rows[table.Name], row)
		}
		if err != nil {
			return c, err
		}
	}
	return c, nil
}

// describe returns the columns of a table, with a question mark for those that may be NULL.
func describe(s *Source, table string) string {
	found := relation.Find(s.tables, table)
	if found == nil {
		return "no table"
	}
	var columns []string
	for _, c := range found.Columns {
		columns = append(columns, c.Name+" "+string(c.Type)+map[bool]string{true: "?"}[c.Null])
	}
	return strings.Join(columns, ", ")
}

func expect(t *testing.T, got any, want string) {
	t.Helper()
	if text := fmt.Sprint(got); text != want {
		t.Errorf("got  %s\nwant %s", text, want)
	}
}

func TestBackupsOfEarlierReleases(t *testing.T) {
	t.Parallel()
	for _, release := range []string{"release2", "release3", "release4"} {
		files := fixture(t, release)
		s := open(t, slices.Concat(files["incremental.backup"], files["full.backup"]))
		all := dump(t, s, false)
		expect(t, describe(s, "kv"), "key text, value text, version integer, expires time?")
		if len(all.rows["kv"]) == 0 || len(all.rows["counter"]) == 0 {
			t.Errorf("%s has %d entries and %d counters", release, len(all.rows["kv"]), len(all.rows["counter"]))
		}
		expect(t, describe(s, "queue"), "state any")
		expect(t, describe(s, "lock"), "lease json?, group integer?, holders integer?")
	}

	files := fixture(t, "release4/tables")
	keys, err := fleetage.ParseIdentities(files["key.txt"])
	must(t, err)
	var chain bytes.Buffer
	for _, name := range []string{"second-incremental.encrypted.backup", "first-incremental.backup", "full.encrypted.backup"} {
		_, err := io.Copy(&chain, keys.Decrypt(bytes.NewReader(files[name])))
		must(t, err)
	}
	s := open(t, chain.Bytes()).AsStored()
	all := dump(t, s, false)
	expect(t, []int{len(all.rows["library_changes"]), len(all.rows["library_events"]), len(all.rows["library_scrap"])}, "[2220 39 1]")
	for _, row := range all.rows["library_books"] { // the second build has renamed the field
		if (row["writer"] == "NULL") == (row["author"] == "NULL") {
			t.Fatalf("a book is %v", row)
		}
	}
	if loans := describe(s, "library_loans"); len(all.rows["library_books"]) < 1000 || !strings.Contains(loans, "fee any?") {
		t.Errorf("there are %d books, and loans have %s", len(all.rows["library_books"]), loans)
	}
}

func TestColumnsOfTwoBuilds(t *testing.T) {
	t.Parallel()
	type shelf struct {
		Limit int
		Label string `msgpack:",omitempty"`
	}
	type oldBook struct {
		ID, Year int
		Writer   string
		PageNo   int
	}
	type book struct {
		ID           int
		Year, Author string
		Page         int `msgpack:"page-no"`
	}
	newShelf := func() *shelf { return &shelf{Limit: 7} }
	first := group.DefineObject("shelf", newShelf)
	books := group.Table(first, "books", func(b oldBook) int { return b.ID })
	notes := group.Table(first, "notes", func(n string) string { return n })
	fill := group.Command0WithMeta(first, "fill", func(m group.Meta, _ *shelf) (group.None, error) {
		return group.None{}, errors.Join(books.In(m).Put(oldBook{1, 1999, "ann", 3}), notes.In(m).Put("dusty"))
	})
	second := group.DefineObject("shelf", newShelf)
	group.Table(second, "books", func(b book) int { return b.ID })
	group.Stream[book](second, "empty")
	scores := group.Define("scores", func() *map[string]int { return &map[string]int{} })
	score := group.Command(scores, "score", func(m *map[string]int, n int) (group.None, error) {
		for i := range n {
			(*m)[fmt.Sprint("player ", i)] = i
		}
		return group.None{}, nil
	})

	node := fleettest.Start(t, 1, first, scores).Node(0)
	must(t, errors.Join(node.AddConsensusGroup(t.Context(), "used", 1, first), node.AddConsensusGroup(t.Context(), "game", 1, scores)))
	_, err := node.AddConsensusGroups(t.Context(), slices.Values([]string{"unused"}), 1, first)
	must(t, err)
	_, err = fill.Call(t.Context(), node, "used")
	must(t, err)
	_, err = score.Call(t.Context(), node, "game", 1000)
	must(t, err)
	saved := backupOf(t, node)

	s := open(t, withHead(t, saved, func(h *backup.Head) {
		h.Program.Tables = projection.Describe(map[string]group.Type{"shelf": second, "scores": scores})
	}))
	all, suffix := dump(t, s, false), relation.Find(s.tables, "shelf_books").Columns[5].Name
	expect(t, describe(s, "shelf_books"), "id integer, year integer, author text?, page_no integer?, writer text?, "+suffix+" integer?")
	expect(t, all.rows["shelf_books"], "[map[author:NULL id:1 object:used page_no:NULL "+suffix+":3 writer:ann year:1999]]")
	expect(t, all.rows["shelf_notes"], "[map[object:used value:dusty]]")
	expect(t, describe(s, "shelf_empty"), "item_number integer, item_time time, id integer, year text, author text, page_no integer")
	expect(t, all.of("shelf", "unused"), "[map[label: limit:7 object:unused]]")
	expect(t, describe(s, "scores"), "value json?")

	s = open(t, withHead(t, saved, func(h *backup.Head) { h.Program = nil }))
	all = dump(t, s, false)
	expect(t, describe(s, "shelf_books"), "id integer?, year integer?, writer text?, page_no integer?")
	expect(t, describe(s, "scores"), "value json?")
	expect(t, all.rows["shelf"], "[map[label: limit:7 object:used]]")
	expect(t, all.notes("nobody had used"), "true")
}

func TestAnEmptyOptionalFieldIsZero(t *testing.T) {
	t.Parallel()
	type reply = group.Reply[int, int]
	inboxes := group.DefineObject("inbox", func() *reply { return new(reply) }).OnDemand(group.OnDemand{Replicas: 1})
	replies := group.Table(inboxes, "replies", func(r reply) string { return r.From })
	keep := group.CommandWithMeta(inboxes, "keep", func(m group.Meta, _ *reply, r reply) (group.None, error) {
		return group.None{}, replies.In(m).Put(r)
	})
	node := fleettest.Start(t, 1, inboxes).Node(0)
	_, err := keep.Call(t.Context(), node, "a", reply{From: "b"})
	must(t, err)
	all := dump(t, open(t, backupOf(t, node)), false)
	expect(t, all.rows["inbox"], "[map[arg:0 error: error_id: from: object:a result:0]]")
	expect(t, all.rows["inbox_replies"], "[map[arg:0 error: error_id: from:b object:a result:0]]")
}

func TestAnEnvelopeHidesTheTables(t *testing.T) {
	head := backup.Head{ID: "0123456789abcdef", Program: &backup.Program{Tables: []relation.Table{{Name: "secret"}}}}
	same := func(b []byte) ([]byte, error) { return b, nil }
	var sealed, large bytes.Buffer
	must(t, backup.Encrypt(&sealed, same, "", func(w io.Writer) error { return backup.WriteList(w, head, nil) }))
	outer, _, err := backup.ReadList(bytes.NewReader(sealed.Bytes()))
	must(t, err)
	inner, _, err := backup.ReadList(backup.Decrypt(&sealed, same))
	must(t, err)
	head.Program.Tables[0].Name = strings.Repeat("x", 3<<20)
	must(t, backup.WriteList(&large, head, nil))
	tooLarge, _, err := backup.ReadList(&large)
	if outer.Program != nil || inner.Program == nil || tooLarge.Program != nil || err != nil {
		t.Errorf("the envelope has %v and the backup %v; a large head gives %v", outer.Program, inner.Program, err)
	}
}

func TestDamageAndCancellation(t *testing.T) {
	t.Parallel()
	node := fleettest.Start(t, 1, kv.Type).Node(0)
	for name, size := range map[string]int{"large": 400_000, "small": 1, "lost": 1} {
		for i := range 8 {
			_, err := kv.Put.Call(t.Context(), node, name, kv.PutArgument{Key: fmt.Sprint(i), Value: strings.Repeat("x", size)})
			must(t, err)
		}
	}
	flawed := rewrite(t, backupOf(t, node), func(*backup.Head) {}, func(w *backup.Writer, g backup.Group, state io.Reader) {
		whole, err := io.ReadAll(state)
		must(t, err)
		switch g.Name {
		case "lost":
			w.Verdict = backup.Verdict{Unconfirmed: []string{"a node was away"}, Disturbed: true}
			w.List(backup.Entry{Group: g, Place: backup.Missing, Error: "no quorum"})
			return
		case "large": // the writer gives up the first copy halfway
			must(t, w.Begin(g))
			_, err = w.Write(whole[:len(whole)/2])
			must(t, errors.Join(err, w.Void()))
		}
		write(t, w, g, bytes.NewReader(whole))
	})
	s := open(t, flawed)
	scan := everything(s)
	if _, err := collect(t.Context(), s, scan); !errors.Is(err, ErrIncomplete) || !strings.Contains(err.Error(), "no quorum") {
		t.Errorf("with a missing group: %v", err)
	}
	all := dump(t, s, true)
	expect(t, []any{len(all.of("kv", "large")), len(all.rows["kv"]), all.skipped, all.notes("a node was away"), all.notes("disturbed")}, "[8 16 [lost] true true]")
	scan.Parts[0].Objects.Prefix = "s"
	all, err := collect(t.Context(), s, scan)
	expect(t, []any{len(all.rows["kv"]), err}, "[8 <nil>]")
	named := everything(s)
	named.Parts[0].Objects.Names = []string{"small", "none", "large"}
	all, err = collect(t.Context(), s, named)
	expect(t, []any{len(all.rows["kv"]), named.Parts[0].Objects.Names, err}, "[16 [small none large] <nil>]")

	// No damage goes unnoticed.
	for at := len(flawed) / 4; at < len(flawed); at += len(flawed) / 10 {
		changed := slices.Clone(flawed)
		changed[at] ^= 1
		for _, files := range [][]byte{changed, flawed[:at]} {
			all := dump(t, open(t, files), true)
			for _, name := range []string{"large", "small"} {
				if n := len(all.of("kv", name)); n != 8 && (n != 0 || !slices.Contains(all.skipped, name) && !all.notes("may lack groups")) {
					t.Errorf("damage at %d leaves %d rows of %s, with %q and %q", at, n, name, all.skipped, all.noted)
				}
			}
		}
	}
	if _, err := collect(t.Context(), open(t, flawed[:len(flawed)-1]), scan); !errors.Is(err, ErrIncomplete) {
		t.Errorf("without its end: %v", err)
	}

	scan.Parts[0].Objects.Prefix = "la"
	for range s.Scan(t.Context(), scan) {
		break
	}
	ctx, cancel := context.WithCancel(t.Context())
	s.open = func() io.ReadCloser { // storage that stalls
		stalled, _ := io.Pipe()
		cancel()
		return stalled
	}
	if _, err := collect(ctx, s, scan); !errors.Is(err, context.Canceled) {
		t.Errorf("after a cancellation: %v", err)
	}
}
