package appversion

import (
	"slices"
	"strconv"
	"strings"
)

// A Schema says which stored bytes a type can read. Its zero value says nothing.
type Schema struct {
	Version   int   // of the state that it writes
	Migrates  []int // the other versions that it reads
	State     Struct
	Arguments map[string]Struct // of the commands of a state machine
	// Complete is false for a node of release 3. That publishes only the Version and the paths of the State, and may read more.
	Complete bool
}

// A Struct describes the fields of a state or an argument by their paths, see codec.Drift. It has none if they are not known.
type Struct struct {
	Shapes map[string]string // see codec.Codec.Shapes. A shape that is not known is empty
	Former map[string]string // see codec.Codec.Former
}

// A Schema is published as marks among Type.Fields. Nodes of release 3 take them for paths that no state has. So the catalog keeps its format,
// and builds publish their schemas during an upgrade too. A mark is "#" and its kind, and then its values, each after a separator.
const (
	separator    = "\x00"
	markVersion  = "#version"  // number
	markMigrates = "#migrates" // number
	markField    = "#field"    // command or "" for the state, path, shape
	markFormer   = "#former"   // likewise, path, today's path
)

// Marks returns what must be added to Type.Fields to publish the schema.
func (s *Schema) Marks() (marks []string) {
	add := func(parts ...string) { marks = append(marks, strings.Join(parts, separator)) }
	add(markVersion, strconv.Itoa(s.Version))
	for _, version := range s.Migrates {
		add(markMigrates, strconv.Itoa(version))
	}
	addStruct := func(owner string, one Struct) {
		for path, shape := range one.Shapes {
			add(markField, owner, path, shape)
		}
		for path, today := range one.Former {
			add(markFormer, owner, path, today)
		}
	}
	addStruct("", s.State)
	for command, one := range s.Arguments {
		addStruct(command, one)
	}
	return marks
}

// Paths returns Fields without the marks of the schema.
func (t *Type) Paths() []string {
	return slices.DeleteFunc(slices.Clone(t.Fields), func(field string) bool { return strings.Contains(field, separator) })
}

// readSchema reads the Fields of a type. It skips marks that it does not know.
func readSchema(fields []string) (s Schema) {
	structs := map[string]Struct{}
	of := func(owner string) Struct {
		if structs[owner].Shapes == nil {
			structs[owner] = Struct{map[string]string{}, map[string]string{}}
		}
		return structs[owner]
	}
	for _, field := range fields {
		parts := strings.Split(field, separator)
		number, err := strconv.Atoi(strings.TrimPrefix(parts[len(parts)-1], "#"))
		switch kind := parts[0]; {
		case len(parts) == 1 && err == nil && kind[0] == '#':
			s.Version = number
		case len(parts) == 1 && of("").Shapes[field] == "":
			of("").Shapes[field] = ""
		case len(parts) == 2 && kind == markVersion:
			s.Version, s.Complete = number, true
		case len(parts) == 2 && kind == markMigrates:
			s.Migrates = append(s.Migrates, number)
		case len(parts) == 4 && kind == markField:
			of(parts[1]).Shapes[parts[2]] = parts[3]
		case len(parts) == 4 && kind == markFormer:
			of(parts[1]).Former[parts[2]] = parts[3]
		}
	}
	s.State = structs[""]
	delete(structs, "")
	s.Arguments = structs
	return s
}

// parent returns the path of the field around a field, "" for the outermost ones.
func parent(path string) string { return path[:max(strings.LastIndexByte(path, '.'), 0)] }

// today returns the path of the field into which a stored field is read, "" if it is dropped.
func (s Struct) today(stored string) (path string, known bool) {
	if _, known = s.Shapes[stored]; known {
		return stored, true
	}
	if path, known = s.Former[stored]; known {
		return path, true
	}
	for outer := parent(stored); outer != ""; outer = parent(outer) {
		if path, known = s.Former[outer]; known && path == "" {
			return "", true
		}
	}
	return "", false
}

// Knows reports whether all these stored fields are read, or declared as dropped. A Struct that says nothing knows all.
func (s Struct) Knows(stored []string) bool {
	return s.Shapes == nil || !slices.ContainsFunc(stored, func(path string) bool { _, known := s.today(path); return !known })
}

// Misses reports whether the struct may have zero in a renamed field, where another one has the stored value. So it is if each has a field that the other
// does not know, or if only the other one declares a rename.
func (s Struct) Misses(o Struct) bool {
	for from, today := range o.Former {
		if today != "" && !s.Knows([]string{from}) {
			return true
		}
	}
	return s.lacksFieldOf(o) && o.lacksFieldOf(s)
}

func (s Struct) lacksFieldOf(o Struct) bool {
	for path := range o.Shapes {
		if !s.Knows([]string{path}) {
			return true
		}
	}
	return false
}

// Retypes reports whether a field that two structs have in common has different shapes in them.
func (s Struct) Retypes(o Struct) bool {
	for path, shape := range s.Shapes {
		if other := o.Shapes[path]; shape != "" && other != "" && shape != other {
			return true
		}
	}
	return false
}

// reads follows the rules of group.DefineObject for a stored state of the same version.
func (s Struct) reads(stored []string) (commands, queries bool) {
	if s.Shapes == nil {
		return true, true
	}
	var unknown, nested bool
	found, opened := map[string]bool{"": true}, map[string]bool{"": true} // opened has the structs of which a field is stored
	for _, path := range stored {
		outer, inKnown := s.today(parent(path))
		if today, known := s.today(path); known {
			found[today], opened[outer] = true, true
		} else if inKnown || parent(path) == "" {
			unknown, nested, opened[outer] = true, nested || outer != "", true
		}
	}
	for path := range s.Shapes {
		if unknown && !found[path] && opened[parent(path)] {
			return false, false
		}
	}
	return !nested, true
}
