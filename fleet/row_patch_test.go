package fleet_test

import (
	"bytes"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

// A scannedPage without a body is deleted.
type scannedPage struct {
	Number int
	Body   []byte
}

// binderContent has the number of edits, and the checksum of each page.
type binderContent struct {
	Edits int
	Pages map[int]uint32
}

var (
	binders     = group.DefineObject("binder", func() *int { return new(int) }).OnDemand(group.OnDemand{})
	binderPages = group.Table(binders, "pages", func(p scannedPage) int { return p.Number })
	binderEdit  = group.CommandWithMeta(binders, "edit", func(m group.Meta, edits *int, pages []scannedPage) (int, error) {
		var err error
		for _, p := range pages {
			if len(p.Body) == 0 {
				_, err = binderPages.In(m).Delete(p.Number)
			} else {
				err = binderPages.In(m).Put(p)
			}
			if err != nil {
				return 0, err
			}
		}
		*edits++
		return *edits, nil
	})
	binderRead = group.Query0WithMeta(binders, "read", func(m group.Meta, edits *int) (binderContent, error) {
		c := binderContent{*edits, make(map[int]uint32)}
		for p, err := range binderPages.In(m).All() {
			if err != nil {
				return c, err
			}
			c.Pages[p.Number] = crc32.ChecksumIEEE(p.Body)
		}
		return c, nil
	})
)

const (
	binderName  = "large"
	binderRows  = 1200
	binderBytes = 1000 // of a page
)

// binderEditor edits one large object at random, and writes a series of increments.
type binderEditor struct {
	*testing.T
	writer *fleet.Node
	random *rand.ChaCha8
	model  binderContent
	parent *backup.Parent
	files  [][]byte      // the newest first
	atCut  binderContent // of the newest file
}

func newBinderEditor(t *testing.T, writer *fleet.Node) *binderEditor {
	s := &binderEditor{T: t, writer: writer, random: rand.NewChaCha8([32]byte{})}
	s.model.Pages = make(map[int]uint32)
	for first := 0; first < binderRows; first += 200 {
		var pages []scannedPage
		for number := range 200 {
			pages = append(pages, s.page(first+number, binderBytes))
		}
		s.edit(pages)
	}
	s.link(backup.Here, nil)
	return s
}

func (s *binderEditor) page(number, size int) scannedPage {
	p := scannedPage{number, make([]byte, size)}
	s.random.Read(p.Body)
	if s.model.Pages[number] = crc32.ChecksumIEEE(p.Body); size == 0 {
		delete(s.model.Pages, number)
	}
	return p
}

// somePages returns 20 updates or inserts, and 3 deletes.
func (s *binderEditor) somePages() (pages []scannedPage) {
	for _, size := range slices.Concat(slices.Repeat([]int{binderBytes}, 20), []int{0, 0, 0}) {
		pages = append(pages, s.page(int(s.random.Uint64()%(binderRows+100)), size))
	}
	return pages
}

func (s *binderEditor) edit(pages []scannedPage) {
	s.Helper()
	s.model.Edits++
	_, err := binderEdit.Call(testbed.WithTime(s.T), s.writer, binderName, pages)
	noErrors(s.T, err)
}

func (s *binderEditor) editInTransaction() {
	s.Helper()
	s.model.Edits++
	step := binderEdit.On(binderName, s.somePages())
	noErrors(s.T, transact(testbed.WithTime(s.T), s.writer, step, binderEdit.On("other", nil)))
	s.edit(nil) // the object may learn of the commit after the caller, and a command waits for that
}

// link writes a file, and calls afterCut before that has read any state. It returns the file's size.
func (s *binderEditor) link(want backup.Place, afterCut func()) int {
	s.Helper()
	s.atCut = binderContent{s.model.Edits, maps.Clone(s.model.Pages)}
	file := hookedFile{before: func() {}}
	if afterCut != nil {
		file.before = sync.OnceFunc(afterCut)
	}
	link, err := fleet.NextLink(testbed.WithTime(s.T), s.writer, &file, s.parent)
	if err != nil || len(link.Missing) > 0 {
		s.Fatalf("a link: %+v, %v", link.Backup, err)
	}
	s.parent, s.files = link.Parent, slices.Insert(s.files, 0, file.Bytes())
	_, list, err := backup.ReadList(bytes.NewReader(file.Bytes()))
	noErrors(s.T, err)
	at := slices.IndexFunc(list, func(e backup.Entry) bool { return e.Name == binderName })
	if at < 0 || list[at].Place != want {
		s.Fatalf("file %d has %+v, want the place %q", len(s.files), list, want)
	}
	return file.Len()
}

// patch edits the object, and expects an increment with little more than these rows.
func (s *binderEditor) patch() {
	s.Helper()
	s.edit(s.somePages())
	if size := s.link(backup.RowsPatched, nil); size > 20*binderBytes*3/2 {
		s.Errorf("an increment with 20 rows of %d bytes has %d", binderBytes, size)
	}
}

func (s *binderEditor) expectRestore() {
	s.Helper()
	n := fleettest.Start(s.T, 1, binders).Node(0)
	restored(s.T, n, view.RestoreOptions{}, s.files...)
	got, err := binderRead.Call(testbed.WithTime(s.T), n, binderName)
	if err != nil || got.Edits != s.atCut.Edits || !maps.Equal(got.Pages, s.atCut.Pages) {
		s.Fatalf("restored %d edits and %d pages, want %d and %d with the same content: %v",
			got.Edits, len(got.Pages), s.atCut.Edits, len(s.atCut.Pages), err)
	}
}

// crossCuts makes the object save its state for cuts, and then go on.
func (s *binderEditor) crossCuts() {
	s.patch()
	for range 2 {
		s.edit(s.somePages())
		s.link(backup.RowsPatched, s.editInTransaction)
	}
	s.expectRestore()
	s.link(backup.RowsPatched, nil) // it has the transaction

	s.edit(s.somePages())
	s.link(backup.RowsPatched, s.editInTransaction)
	s.parent, s.files = nil, nil // a base, while the object has two versions of its rows
	s.link(backup.Here, nil)
	s.patch()
	s.expectRestore()
}

func TestHazard491_AnIncrementHasTheChangedRowsAtItsCut(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		newBinderEditor(t, fleettest.Start(t, 3, binders).Node(0)).crossCuts()
	})
}

func TestHazard491_AnIncrementHasTheChangedRowsOnDisk(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t, "spilling")
	cfg.Types = []group.Type{binders}
	n, err := fleet.OpenSpilling(patiently(t), cfg)
	noErrors(t, err)
	defer func() { noErrors(t, n.Close()) }()
	noErrors(t, n.Activate(patiently(t), "z"))
	newBinderEditor(t, n).crossCuts()
}

func TestHazard491_PatchesOutlastUnloadingRestartsAndMoves(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		f := fleettest.Start(t, 4, binders)
		s := newBinderEditor(t, f.Node(0))
		for range 2 {
			s.edit(s.somePages())
			time.Sleep(2 * time.Minute) // the object is unloaded
		}
		s.link(backup.RowsPatched, nil)
		for node := range 4 { // the other replicas still know the keys
			s.edit(s.somePages())
			f.Stop(node)
			f.Start(node)
			s.writer = f.Node(0)
			s.link(backup.RowsPatched, nil)
		}
		s.edit(s.somePages())
		leader := f.Node(f.Leader(binderName))
		noErrors(t, leader.Deactivate(t.Context(), nil))
		s.link(backup.RowsPatched, nil)
		s.patch()
		s.expectRestore()
	})
}

func TestHazard491_WithoutTheKeysAnIncrementHasTheWholeState(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		f := fleettest.Start(t, 1, binders)
		s := newBinderEditor(t, f.Node(0))
		s.edit(s.somePages())
		f.Stop(0)
		f.Start(0)
		s.writer = f.Node(0)
		s.link(backup.Patched, nil)
		s.patch()
		s.edit(s.somePages())
		noErrors(t, s.writer.Erase(t.Context())) // the keys of deleted rows must go too
		s.link(backup.Here, nil)
		s.patch()
		s.expectRestore()
	})
}

func TestAManualIncrementalBackupHasTheChangedRows(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		s := newBinderEditor(t, fleettest.Start(t, 1, binders).Node(0))
		var o view.BackupOptions
		s.files = nil
		for range 3 {
			s.edit(s.somePages())
			var file bytes.Buffer
			_, err := s.writer.Backup(t.Context(), &file, o)
			if err != nil || (o.Since != nil && file.Len() > 20*binderBytes*3/2) {
				t.Fatalf("backup %d has %d bytes: %v", len(s.files), file.Len(), err)
			}
			o.Since, s.files = bytes.NewReader(file.Bytes()), slices.Insert(s.files, 0, file.Bytes())
		}
		s.atCut = s.model
		s.expectRestore()
	})
}
