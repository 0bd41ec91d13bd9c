// Package globalindex has what all parts of an index across objects share: its declaration in a build, its record in the catalog, and the messages
// between callers, nodes and objects. The package is pure. The design is in internal/cluster/indexes/DESIGN.md.
//
//	declared.go     what a build declares and publishes; fingerprint.go tells key functions apart
//	forms.go        which forms of earlier builds a build can serve; newer.go reads the rows of later builds
//	record.go       what the catalog records, and the part of it that objects follow
//	entry.go        entries, and the stamps that order their changes
//	claims.go       the keys that an evaluation takes, and the verdicts on them
//	shift.go        the keys that a rewind or a restore changes
//	inquiry.go      what a node asks an object; audit.go serves an operator's check
//	read.go         what a caller asks a node
package globalindex

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// The limits of a declaration.
const (
	MaxIndexes    = 16 // of a type
	DefaultShards = 4
	MaxShards     = 1024
)

// Reserved is the name of the operation, the effect and the group under which the work of global indexes travels.
const Reserved = appversion.IndexOperation

// A Shape has all that decides the entries of an index. Builds with equal shapes compute the same keys.
type Shape struct {
	Name   string `json:"name" msgpack:"n"`
	Table  string `json:"table,omitempty" msgpack:"t"` // empty for the states of the objects
	Unique bool   `json:"unique,omitempty" msgpack:"u"`
	Form   string `json:"form" msgpack:"f"` // a hash of the versions, the shape of the key and the Fingerprint
}

// A Spec is what a build publishes of an index.
type Spec struct {
	Shape
	KeyShape string `json:"key"` // see tables.KeyFormat
	Shards   int    `json:"shards"`
	Dropped  bool   `json:"dropped,omitempty"` // the build keeps the index only until all builds say so
	// The shards are placed like the objects of the type.
	Replicas int               `json:"replicas,omitempty"`
	Require  map[string]string `json:"require,omitempty"`

	// Same are the forms of earlier builds that have the same keys. Keeps are those with the same key function, but from
	// before a migration for which the program has not promised that.
	Same  []string `json:"same,omitempty"`
	Keeps []string `json:"keeps,omitempty"`
	Rows  RowForm  `json:"rows,omitzero"`

	// Exact says that the program has asked for DefaultShards, so the number does not depend on the size of the fleet.
	Exact bool `json:"exact,omitempty"`
}

// ShardsFor returns the number of shards of a new index. By default, each node of a large fleet gets about one replica.
func (s *Spec) ShardsFor(nodes int) int {
	if s.Shards != DefaultShards || s.Exact {
		return s.Shards
	}
	return min(max(DefaultShards, nodes/3), MaxShards)
}

// A Declared is an index as this build has it. Its functions run code of the program.
type Declared struct {
	Spec
	// KeysOf returns the keys of an encoded row or state. It does not panic.
	KeysOf func(row []byte) (tables.KeySet, error)
	// StoredKeysOf is KeysOf without migrations. It returns false if the fields of the row do not fit this build, or if
	// the index with that form has migrated the row too.
	StoredKeysOf func(row []byte, form string) (tables.KeySet, bool)
	// KeyFromJSON is for operators.
	KeyFromJSON func(text []byte) ([]byte, error)

	// EmptyKey is the encoded zero value of the key's type.
	EmptyKey []byte

	Version int
	Multi   bool           // a row can have several keys
	Rekeys  []int          // the versions whose migrations change the keys of made-up rows
	BuiltAt map[string]int // the version of the rows that each known form stands for
}

// Of returns the indexes of a type in this build. d may be nil.
func Of(d typedef.Definition) []*Declared {
	if has, ok := d.(interface{ GlobalIndexes() []*Declared }); ok {
		return has.GlobalIndexes()
	}
	return nil
}

// Find returns the index that computes the keys of a shape, or nil.
func Find(all []*Declared, s Shape) *Declared {
	if i := slices.IndexFunc(all, func(d *Declared) bool { return d.Computes(s) }); i >= 0 {
		return all[i]
	}
	return nil
}

// specMark begins a published Spec.
const specMark = "#global "

// Marks returns what a build publishes of its indexes, see appversion.Type.Fields.
func Marks(all []*Declared) (marks []string) {
	for _, d := range all {
		spec, _ := json.Marshal(d.Spec) // it has only texts and numbers
		marks = append(marks, specMark+string(spec), appversion.TableMark(d.source(), d.mark()))
		for _, form := range d.Same {
			marks = append(marks, appversion.TableMark(d.source(), Shape{Name: d.Name, Form: form}.mark()))
		}
		if state := appversion.TableMark(d.source(), ""); d.Table == "" && !slices.Contains(marks, state) {
			marks = append(marks, state)
		}
	}
	return marks
}

// Published returns the indexes that a node has published for a type.
func Published(t *appversion.Type) (specs []Spec) {
	from, _ := slices.BinarySearch(t.Fields, specMark)
	for _, field := range t.Fields[from:] {
		text, is := strings.CutPrefix(field, specMark)
		if !is {
			break
		}
		var s Spec
		if json.Unmarshal([]byte(text), &s) == nil {
			specs = append(specs, s)
		}
	}
	return specs
}

func (s Shape) mark() string { return "global " + s.Name + " " + s.Form }

// source returns the name of the table, or one that stands for the states.
func (s Shape) source() string {
	if s.Table == "" {
		return "(state)"
	}
	return s.Table
}

// ErrNoKeys returns the error of a build that cannot index existing rows. It makes the leader hand over to a build that
// can.
func (s Shape) ErrNoKeys() error {
	return tables.Lacks(s.source(), s.mark(),
		fmt.Sprintf("global index %q: the build of the object's leader lacks it, or computes other keys: finish the deploy",
			s.Name))
}

// ErrLacking returns the error of a build that cannot change the rows of a unique index. It makes the leader hand over to a build that can.
func (s Shape) ErrLacking() error {
	return tables.Lacks(s.source(), s.mark(), fmt.Sprintf("it has a unique global index %q that this build lacks or has changed: finish the deploy, or run fleetctl index drop", s.Name))
}
