package appversion

import (
	"maps"
	"slices"
)

// Stored describes the state of an object. Its zero value stands for one that has none yet, which every build reads.
type Stored struct {
	Version int
	Fields  []string // see codec.Codec.StoredFields
}

// Writes returns the fullest state that the type can write.
func (t *Type) Writes() Stored {
	return Stored{t.schema.Version, slices.DeleteFunc(slices.Collect(maps.Keys(t.schema.State.Shapes)), func(path string) bool { return path == "" })}
}

// Reads reports whether the type is known to run commands, and queries, on a stored state. It does not see whether a field has changed its type.
func (t *Type) Reads(s Stored) (commands, queries bool) {
	switch own := &t.schema; {
	case s.Version == 0:
		return t.Name != "", t.Name != ""
	case s.Version == own.Version:
		return own.State.reads(s.Fields)
	default:
		migrates := slices.Contains(own.Migrates, s.Version)
		return migrates, migrates
	}
}

// ReadsAllOf reports whether the type runs commands on all that another one writes or converts. An object that is seldom used keeps its old state.
func (t *Type) ReadsAllOf(o *Type) bool {
	if reads, _ := t.Reads(o.Writes()); !reads || !t.schema.Complete { // a node of release 3 does not publish what it converts
		return reads
	}
	for _, version := range o.schema.Migrates {
		if reads, _ := t.Reads(Stored{Version: version}); !reads {
			return false
		}
	}
	return t.schema.Version != o.schema.Version || t.schema.State.Knows(slices.Collect(maps.Keys(o.schema.State.Former)))
}

// Converts reports whether the type declares Migrate or Renamed.
func (t *Type) Converts() bool { return t.schema.Version > 1 || len(t.renamed) > 0 }

// readsConverted reports whether the type is known to read the version and the new names that another one writes.
func (t *Type) readsConverted(writer *Type) bool {
	if own := &t.schema; own.Version != writer.schema.Version {
		return slices.Contains(own.Migrates, writer.schema.Version)
	}
	return t.schema.State.Knows(writer.renamed)
}

// Voters has the type in the build of each voter of a group: one list, or two while its members change. It is nil where a node has not published its
// build, and the zero Type where that lacks the type.
type Voters [][]*Type

// Read reports whether a majority is known to read the version and the new names that a type writes.
func (v Voters) Read(writer *Type) bool {
	return v.most(func(t *Type) bool { return t != nil && t.readsConverted(writer) })
}

func (v Voters) most(reads func(*Type) bool) bool {
	for _, set := range v {
		readers := 0
		for _, t := range set {
			if reads(t) {
				readers++
			}
		}
		if 2*readers <= len(set) {
			return false
		}
	}
	return true
}

// MayWrite reports whether a type may replace a stored state. It may if that has the type's version and new names already, or if a majority reads
// them. It also may if it takes the state from nobody, since all who could not read the new one cannot read the stored one either.
func (v Voters) MayWrite(writer *Type, s Stored) bool {
	converted := s.Version == writer.schema.Version && !slices.ContainsFunc(writer.renamed, func(path string) bool { return !slices.Contains(s.Fields, path) })
	if converted || !writer.Converts() || v.Read(writer) {
		return true
	}
	return !slices.ContainsFunc(slices.Concat(v...), func(t *Type) bool {
		if t == nil {
			return true
		}
		_, reads := t.Reads(s)
		return (reads || !t.schema.Complete) && !t.readsConverted(writer)
	})
}

// Serves reports whether a leader with a type is known to run all these operations on a stored state.
func (v Voters) Serves(t *Type, s Stored, operations []string) bool {
	has, writes := t.Has(operations)
	commands, queries := t.Reads(s)
	return has && queries && (!writes || commands && v.MayWrite(t, s))
}

// EditOperation names the command of package edit. Every type has it, and none lists it.
const EditOperation = "(edit)"

// IndexOperation names the queries of global indexes. Every type has it too.
const IndexOperation = "(global index)"

// Has reports whether the type lists all these operations, and whether one of them is a command.
func (t *Type) Has(operations []string) (all, writes bool) {
	for _, name := range operations {
		_, command := slices.BinarySearch(t.Commands, name)
		command = command || name == EditOperation
		if _, query := slices.BinarySearch(t.Queries, name); !command && !query && name != IndexOperation {
			return false, false
		}
		writes = writes || command
	}
	return true, writes
}

// Replaces reports whether a leader with the type next serves all calls that one with the type now may serve.
func (v Voters) Replaces(next, now *Type) bool {
	if next.Like(now) || next.Opaque || now.Opaque {
		return true
	}
	if !next.hasTablesOf(now) || !v.mayWriteRows(next, now) {
		return false
	}
	if has, _ := next.Has(slices.Concat(now.Commands, now.Queries)); !has || next.schema.Version == 0 || now.schema.Version == 0 {
		return has && !now.Converts() && !next.Converts()
	}
	state := now.Writes()
	commands, _ := next.Reads(state)
	return commands && v.MayWrite(next, state) && !(next.schema.Version == now.schema.Version && next.schema.State.Retypes(now.schema.State))
}
