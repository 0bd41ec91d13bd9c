package grouptest

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/textfile"
	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
)

// Pin compares what a type stores with a file: the fields of its state, its tables, streams and global indexes, and its
// commands and effects with their arguments. The test fails on a change that would lose data, stop groups or interrupt
// a global index, and says what to do:
//
//	func TestRoomsCanBeDeployed(t *testing.T) { grouptest.Pin(t, rooms, "testdata/room.pin") }
//
// Pin creates the file, and adds what is new. Commit it. To accept a change, for example of something that was never deployed, delete its lines.
// To notice a changed key function of a table or index, Pin calls it with a few made-up rows, and records their keys. A panic is ignored there.
// Pin also fails if a field of a result changes its type, or is replaced by another without a declaration.
// A new Version of a global index passes, although its reads fail until it is rebuilt.
// Pin does not see inside a [group.Snapshotter] or a type that encodes itself, and it does not see what commands do.
func Pin(t testing.TB, typ group.Type, file string) {
	t.Helper()
	typ = reveal(t, typ)
	machine, ok := program.Find[interface{ Schema() typedef.Schema }](typ.NewMachine())
	if !ok {
		t.Fatalf("grouptest: type %q has raw machines, whose fields cannot be pinned", typ.TypeName())
	}
	schema, indexes := machine.Schema(), globalindex.Of(typedef.Of(typ))
	pins, err := readPins(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("grouptest: %v", err)
	}
	var broken []pin
	for _, p := range pins {
		if problem := p.check(schema, indexes, pins); problem != "" && !slices.ContainsFunc(broken, p.isInside) {
			broken = append(broken, p)
			t.Errorf("%s:%d: type %q: %s", file, p.line, typ.TypeName(), problem)
		}
	}
	had := linesOf(pins)
	// Old lines stay: groups that are seldom used keep what older builds stored.
	isReplaced := func(p pin) bool { return p.isGlobal() || p.isResult() }
	stored := slices.Concat(slices.DeleteFunc(slices.Clone(pins), isReplaced), pinsOf(schema),
		keyPins(schema.Tables, pins))
	withIndexes := append(globalPins(indexes, pins), stored...)
	all := linesOf(append(resultPins(schema.Results), withIndexes...))
	if len(broken) > 0 || slices.Equal(all, had) && err == nil {
		return
	}
	text := fmt.Sprintf("# What builds of type %q have stored. grouptest.Pin checks and extends this file.\n", typ.TypeName())
	text += strings.Join(all, "\n") + "\n"
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o777), os.WriteFile(file, []byte(text), 0o666)); err != nil {
		// A read-only file may be from before global indexes or results were pinned.
		if slices.Equal(linesOf(stored), had) || slices.Equal(linesOf(withIndexes), had) {
			t.Logf("the global indexes or results of type %q cannot be pinned: %v", typ.TypeName(), err)
			return
		}
		t.Fatalf("grouptest: type %q has new fields or operations, and they cannot be pinned: %v", typ.TypeName(), err)
	}
	t.Logf("%s has changed: commit it", file)
}

// linesOf returns the distinct lines of pins, in order.
func linesOf(pins []pin) (lines []string) {
	for _, p := range pins {
		lines = append(lines, p.String())
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}

// A pin is one field that a build has stored.
type pin struct {
	owner, name string // "state" and its version, or "command" or "effect" and its name; see also tablePins
	path, shape string
	line        int
}

func (p pin) String() string { return fmt.Sprintf("%s %q .%s = %s", p.owner, p.name, p.path, p.shape) }

func (p pin) isInside(outer pin) bool {
	return p.owner == outer.owner && p.name == outer.name && (outer.path == "" || p.owner == "key" || p.owner == "index" || strings.HasPrefix(p.path+".", outer.path+"."))
}

var pinLine = regexp.MustCompile(`^(state|command|effect|table|rows|unique|consumer|key|index|global|result)` +
	`\s+("(?:[^"\\]|\\.)*")\s+\.(.*?)\s+=\s+(\S+)$`)

func readPins(file string) ([]pin, error) {
	text, err := textfile.Read(file)
	if err != nil {
		return nil, err
	}
	return parsePins(file, string(text))
}

func parsePins(file, text string) (pins []pin, err error) {
	for i, line := range strings.Split(text, "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		parts, name := pinLine.FindStringSubmatch(line), ""
		if parts != nil {
			name, err = strconv.Unquote(parts[2])
		}
		if parts == nil || err != nil {
			return nil, fmt.Errorf(`%s:%d: this line is not like 'state "1" .Total = int64': restore the file, or delete the line`, file, i+1)
		}
		pins = append(pins, pin{parts[1], name, parts[3], parts[4], i + 1})
	}
	return pins, nil
}

func pinsOf(s typedef.Schema) (pins []pin) {
	add := func(owner, name string, c *codec.Codec) {
		if c == nil {
			pins = append(pins, pin{owner: owner, name: name, shape: ownShape})
			return
		}
		for path, shape := range c.OwnShapes() {
			pins = append(pins, pin{owner: owner, name: name, path: path, shape: shape})
		}
	}
	add("state", strconv.Itoa(s.Version), s.States[s.Version])
	for name, c := range s.Commands {
		add("command", name, c)
	}
	for name, c := range s.Effects {
		add("effect", name, c)
	}
	return append(pins, tablePins(s.Tables)...)
}

const ownShape = "Snapshotter"

// check returns why a type cannot read what the pin stands for, and what to do. It returns "" if it can.
func (p pin) check(s typedef.Schema, indexes []*globalindex.Declared, all []pin) string {
	what, c, known := fmt.Sprintf("the argument of %s %q", p.owner, p.name), s.Commands[p.name], false
	switch p.owner {
	case "state":
		version, _ := strconv.Atoi(p.name)
		if c, known = s.States[version]; !known {
			return fmt.Sprintf("states of version %s cannot be read any more: keep their group.Migrate", p.name)
		}
		what = "the state"
	case "table", "rows", "unique", "consumer":
		return p.checkTable(s.Tables)
	case "key", "index":
		return p.checkKey(s.Tables)
	case globalOwner:
		return p.checkGlobal(indexes)
	case resultOwner:
		return p.checkResult(s.Results, all)
	case "effect":
		c = s.Effects[p.name]
	}
	if c == nil && !known {
		return fmt.Sprintf("%s %q is gone, and groups may still have it in timers, effects or their logs: keep it until none does, then delete its lines", p.owner, p.name)
	}
	shape, dropped := ownShape, false
	if c != nil {
		shape, dropped = c.ShapeAt(p.path)
	}
	if p.path != "" {
		what = fmt.Sprintf("the field %s of %s", p.path, what)
	}
	switch {
	case dropped || codec.Reads(shape, p.shape):
		return ""
	case shape == "" && p.owner == "state":
		return fmt.Sprintf("%s is gone: declare it with Dropped(%q) or Renamed(%[2]q, …), or keep its stored name with the tag `msgpack:%q`", what, p.path, p.path[strings.LastIndex(p.path, ".")+1:])
	case shape == "":
		return fmt.Sprintf("%s is gone: declare it on the %s with Dropped(%q) or Renamed(%[3]q, …), or keep its stored name with the tag `msgpack:%q`", what, p.owner, p.path, p.path[strings.LastIndex(p.path, ".")+1:])
	case p.owner == "state":
		return fmt.Sprintf("%s was %s and is %s: keep it and add another field, or convert it with group.Migrate", what, p.shape, shape)
	}
	return fmt.Sprintf("%s was %s and is %s: keep it, and add another %s", what, p.shape, shape, p.owner)
}
