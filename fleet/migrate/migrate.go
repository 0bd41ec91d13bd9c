// Package migrate turns the data folders of a release 1 fleet into a backup, which fleet.Node.Restore and "fleetctl backup restore"
// take. "fleetd migrate" does it for the built-in types. A program with its own types calls [Release1]:
//
//	result, err := migrate.Release1(ctx, "fleet.backup", []string{"n1", "n2", "n3"}, migrate.Options{Types: []group.Type{orders}})
package migrate

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/migrate/internal/release1"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// Options of [Release1].
type Options struct {
	// Types are the types of the groups. The commands in the logs are applied again, so they must do what they did in release 1. Hooks are
	// not called.
	Types []group.Type
	// Skip are the names of groups and archives to leave out.
	Skip []string
	// Lenient drops fields that a type does not have, and commands that it does not have or cannot decode, as release 1 did. They are
	// listed in Result.Notes. By default such a group is refused, because a type that has changed since would lose data.
	Lenient bool
}

// Result describes the backup.
type Result struct {
	Groups, Archives int
	// Notes say what is different after a restore, one sentence each.
	Notes []string
}

// Release1 writes a backup with all groups and archives in the data folders of a release 1 fleet, and the limits of its balancing. Each
// group has its replica count, its configuration and every acknowledged command, applied once. A command whose caller got no answer may
// be included. The name "catalog" is now reserved: a group or an archive that has it gets another one, see Result.Notes.
//
// All nodes must have been stopped or killed. The folders are only read. They must have a majority of the members of the catalog and of each
// group: give all that there are. Groups are converted one at a time, in memory.
//
// file must not exist, and is only created if all is well. If groups cannot be converted, the error is a [*RefusedError] with all
// of them.
func Release1(ctx context.Context, file string, dirs []string, o Options) (Result, error) {
	m := &migration{Options: o, types: make(map[string]group.Type)}
	if err := m.run(ctx, file, dirs); err != nil {
		return Result{}, fmt.Errorf("migrate: %w", err)
	}
	return m.result, nil
}

type migration struct {
	Options
	types  map[string]group.Type
	old    *release1.Fleet
	result Result
}

func (m *migration) run(ctx context.Context, file string, dirs []string) (err error) {
	if file == "" || len(dirs) == 0 {
		return fmt.Errorf("give the name of a new file, and the data folders: %w", group.ErrInvalidArgument)
	}
	for _, t := range m.Types {
		if t == nil || m.types[t.TypeName()] != nil {
			return fmt.Errorf("Options.Types has nil, or two types of one name: %w", group.ErrInvalidArgument)
		}
		m.types[t.TypeName()] = t
	}
	if err := cmp.Or(checkFree(file), checkOutside(file, dirs)); err != nil {
		return err
	}
	if m.old, err = release1.Open(ctx, dirs); err != nil {
		return err
	}
	defer m.old.Close() // nothing was written there
	id := ident.NewFleetID().String()
	return backup.WriteNewFile(file+"."+id+".partial", func(w io.Writer) (string, error) { return file, m.write(ctx, w, id) })
}

// checkFree refuses a file that exists, before the work begins.
func checkFree(file string) error {
	_, err := os.Lstat(file)
	if err == nil {
		return fmt.Errorf("%s: %w: choose another name, or remove it", file, fs.ErrExist)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// checkOutside refuses a file that would be in one of the folders.
func checkOutside(file string, dirs []string) error {
	at, err := filepath.EvalSymlinks(filepath.Dir(file))
	if err == nil {
		at, err = filepath.Abs(at)
	}
	if err != nil {
		return fmt.Errorf("the folder for %s: %w", file, err)
	}
	for previous := ""; at != previous; previous, at = at, filepath.Dir(at) {
		above, _ := os.Stat(at)
		for _, dir := range dirs {
			if data, err := os.Stat(dir); err == nil && os.SameFile(above, data) {
				return fmt.Errorf("%s is in the data folder %s, which must stay as it is: choose another place: %w", file, dir, group.ErrInvalidArgument)
			}
		}
	}
	return nil
}

func (m *migration) note(format string, args ...any) {
	m.result.Notes = append(m.result.Notes, fmt.Sprintf(format, args...))
}

func (m *migration) write(ctx context.Context, to io.Writer, id string) error {
	groups, err := m.selected()
	if err != nil {
		return err
	}
	head := backup.Head{
		ID: id, Created: time.Now().UTC(), Fleet: m.old.ID, Node: "migrate", NextGroup: m.old.NextGroup, Groups: make(map[string]int), Limits: m.limits(),
	}
	for _, g := range groups {
		head.Groups[g.Type]++
	}
	head.Verdict.Checked = true // the fleet has stopped
	w, err := backup.NewWriter(to, head)
	if err != nil {
		return err
	}
	var refused RefusedError
	for _, g := range groups {
		described, state, err := m.convert(ctx, g)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			refused.Groups = append(refused.Groups, Refusal{Name: g.Name, Archive: g.Archive, Err: err})
		}
		if len(refused.Groups) > 0 {
			continue // to name the others too
		}
		if err := w.Begin(described); err != nil {
			return err
		}
		if _, err := io.Copy(w, state); err != nil {
			return err
		}
		if err := w.End(); err != nil {
			return err
		}
	}
	if len(refused.Groups) > 0 {
		return &refused
	}
	_, err = w.Close()
	return err
}

// selected returns the groups and archives that are not skipped.
func (m *migration) selected() ([]*release1.Group, error) {
	found := make(map[string]bool)
	for _, name := range m.Skip {
		found[name] = false
	}
	groups := slices.DeleteFunc(slices.Clone(m.old.Groups), func(g *release1.Group) bool {
		_, skip := found[g.Name]
		if skip {
			found[g.Name] = true
			m.note("%s: it was skipped", title(g.Name, g.Archive))
		}
		return skip
	})
	for _, name := range m.Skip {
		if !found[name] {
			return nil, fmt.Errorf("there is no group or archive %q to skip: %w", name, group.ErrInvalidArgument)
		}
	}
	return groups, nil
}

// name returns the name of a group in the backup. Release 1 reserved "catalogue" for the fleet's own state, and allowed "catalog".
func (m *migration) name(g *release1.Group) string {
	if g.Name != "catalog" {
		return g.Name
	}
	for i := 1; ; i++ {
		name := fmt.Sprintf("%s-%d", g.Name, i)
		if !slices.ContainsFunc(m.old.Groups, func(other *release1.Group) bool { return other.Name == name }) {
			m.note("%s: it is named %q, because its name now stands for the fleet's own state", title(g.Name, g.Archive), name)
			return name
		}
	}
}

// convert returns a group as the backup has it.
func (m *migration) convert(ctx context.Context, g *release1.Group) (backup.Group, io.Reader, error) {
	t := m.types[g.Type]
	if t == nil {
		return backup.Group{}, nil, fmt.Errorf("%q: %w: migrate with a program that has it, see package fleet/migrate", g.Type, group.ErrUnknownType)
	}
	state, err := m.old.State(ctx, g, t, m.Lenient)
	if err != nil {
		return backup.Group{}, nil, err
	}
	config, err := m.config(g)
	if err != nil {
		return backup.Group{}, nil, err
	}
	for _, note := range state.Notes {
		m.note("%s: %s", title(g.Name, g.Archive), note)
	}
	described := backup.Group{Name: m.name(g), Type: g.Type, ID: g.ID, Replicas: g.Replicas, Config: config, Index: state.Index, Kept: g.Archive}
	if g.Archive { // it was in the catalog, and now needs members of its own
		described.Replicas = min(3, max(1, m.old.Nodes))
		m.result.Archives++
	} else {
		m.result.Groups++
	}
	return described, rsm.NewStreamAt(bytes.NewReader(state.Machine), state.Time), nil
}
