package testbed

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

// A dossier keeps a value in each place that an object has.
type (
	dossier     struct{ Value []byte }
	dossierRow  struct{ Value []byte }
	dossierNote struct {
		Place string
		Value []byte // nil deletes it
	}
)

var (
	Dossiers     = group.DefineObject("dossier", func() *dossier { return new(dossier) })
	dossierRows  = group.Table(Dossiers, "rows", func(dossierRow) int { return 1 })
	dossierItems = group.Stream[[]byte](Dossiers, "items").KeepLast(1)
	dossierDrop  = group.Command(Dossiers, "drop", func(*dossier, []byte) (group.None, error) { return group.None{}, nil })
	DossierValue = group.Query(Dossiers, "value", func(d *dossier, _ group.None) ([]byte, error) { return d.Value, nil })
	dossierPut   = group.CommandWithMeta(Dossiers, "put", func(m group.Meta, d *dossier, n dossierNote) (_ group.None, err error) {
		switch {
		case n.Place == "state":
			d.Value = n.Value
		case n.Place == "row" && n.Value == nil:
			_, err = dossierRows.In(m).Delete(1)
		case n.Place == "row":
			err = dossierRows.In(m).Put(dossierRow{n.Value})
		case n.Place == "stream":
			_, err = dossierItems.In(m).Append(n.Value)
		case n.Place == "timer" && n.Value == nil:
			dossierDrop.Cancel(m, "later")
		case n.Place == "timer":
			err = dossierDrop.Schedule(m, "later", m.Time.Add(1000*time.Hour), n.Value)
		case n.Place == "message":
			err = dossierDrop.Send(m, "receiver", n.Value)
		case n.Place == "end":
			group.End(m)
		}
		return group.None{}, err
	})
	DossierPlaces = []string{"state", "row", "stream", "timer", "message"}
)

// Erasing is a fleet with data folders.
type Erasing struct {
	*fleettest.Fleet
	T    *testing.T
	Dirs []string
}

func (e *Erasing) Must(err error) {
	e.T.Helper()
	if err != nil {
		e.T.Fatal(err)
	}
}

func (e *Erasing) Add(names ...string) {
	e.T.Helper()
	for _, name := range names {
		e.Must(e.Node(0).AddConsensusGroup(e.T.Context(), name, 3, Dossiers))
	}
}

func (e *Erasing) Put(name, place string, value []byte) {
	e.T.Helper()
	_, err := dossierPut.Call(e.T.Context(), e.Node(0), name, dossierNote{place, value})
	e.Must(err)
}

func (e *Erasing) AwaitUnloaded(names ...string) {
	e.T.Helper()
	for _, name := range names {
		Eventually(e.T, name+" is unloaded", func() bool { s, _ := e.Node(0).GroupStatus(e.T.Context(), name); return s.Unloaded })
	}
}

// Expect checks that the files of some nodes have exactly the values with these labels.
func (e *Erasing) Expect(dirs []string, want ...string) {
	e.T.Helper()
	found := make(map[string]string)
	var content bytes.Buffer
	for _, dir := range dirs {
		e.Must(filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
			content.Reset()
			if f, err := os.Open(path); err == nil { // else the node has just removed it
				_, _ = content.ReadFrom(f)
				f.Close()
			}
			for _, rest := range bytes.Split(content.Bytes(), []byte("MARK<"))[1:] {
				label, _, _ := bytes.Cut(rest, []byte(">"))
				found[string(label)] = path
			}
			return err
		}))
	}
	for _, label := range want {
		if found[label] == "" {
			e.T.Errorf("no file has %q", label)
		}
	}
	for label, path := range found {
		if !slices.Contains(want, label) {
			e.T.Errorf("%s has %.40q", path, label)
		}
	}
}
