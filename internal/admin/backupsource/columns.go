package backupsource

import (
	"cmp"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/state/projection"
)

// maxStoredFields is how many undeclared fields a table can have as columns. Values with more are taken for maps, and get one column.
const maxStoredFields = 100

// A tableID tells tables apart. All states of a type have the kind relation.States here, also those that appear as entries.
type tableID struct {
	typ, source string
	kind        relation.Kind
}

func idOf(t *relation.Table) tableID {
	if t.Kind == relation.Entries {
		return tableID{t.Type, "", relation.States}
	}
	return tableID{t.Type, t.Source, t.Kind}
}

// A survey finds the tables and columns that all stored values need.
type survey struct{ all map[tableID]*table }

type table struct {
	relation.Table     // as it is declared. Otherwise it has no Name, and only built-in columns
	version        int // that the program uses, 0 if it is not known
	newest         int // of the stored versions

	fields   map[string]*field
	declared int           // how many of the fields are
	complete int           // values that would have a field if their writer had known it
	whole    relation.Type // of the values
	hasWhole bool          // a column has the whole value
	isMap    bool          // the values have too many fields
	opaque   bool          // a state has no fields
	seen     []*field      // of the last value
}

type field struct {
	typ      relation.Type // of its values
	declared bool
	null     bool
	present  int // in so many of the complete values
	order    int
}

func newSurvey(program backup.Program, groups map[string]int) *survey {
	s := &survey{make(map[tableID]*table)}
	for _, declared := range program.Tables {
		t := &table{Table: declared, version: declared.Version, fields: make(map[string]*field)}
		for _, c := range declared.Columns {
			if !c.Builtin {
				t.fields[c.Field] = &field{declared: true}
			}
		}
		if state := program.NewStates[t.Type]; state != nil && t.Kind == relation.States && t.version == 0 { // release 5 says no more
			t.version, _ = projection.StoredFields(state)
		}
		t.declared, t.isMap = len(t.fields), t.fields[""] != nil
		s.all[idOf(&declared)] = t
	}
	for typ := range groups {
		s.table(typ, "", relation.States)
	}
	return s
}

func (s *survey) table(typ, source string, kind relation.Kind) *table {
	id := tableID{typ, source, kind}
	if s.all[id] == nil {
		if typ == "kv" && kind == relation.States {
			kind = relation.Entries
		}
		s.all[id] = &table{Table: relation.Table{Type: typ, Source: source, Kind: kind, Columns: projection.Builtin(kind)}, fields: make(map[string]*field)}
	}
	return s.all[id]
}

// mayHaveFields reports whether observeState can learn something.
func (t *table) mayHaveFields() bool {
	return t.Kind == relation.States && !slices.Contains(t.Columns, projection.Opaque) && (t.Name != "" || !t.opaque)
}

// observeState takes the snapshot of a machine. Unless it is whole, it may leave out fields that are zero.
func (t *table) observeState(snapshot []byte, whole bool) {
	version, fields := projection.StoredFields(snapshot)
	if t.Name == "" { // a machine with a format of its own can begin with any bytes
		if _, _, err := codec.NewProjector([]relation.Column{{}}, nil, nil).Append(nil, fields); err != nil {
			fields = nil
		}
	}
	if t.opaque = t.opaque || fields == nil; fields != nil {
		t.newest = max(t.newest, version)
	}
	t.observe(fields, whole || fields == nil || t.version != 0 && version != t.version)
}

func (t *table) observeRow(key, value []byte) {
	if value == nil {
		return
	}
	versions := rowVersions(t.Kind, tables.StoredRow{Key: key, Value: value})
	t.newest = max(t.newest, versions[0], versions[1])
	if t.Kind == relation.Stream {
		value = tables.StoredRow{Key: key, Value: value}.Item().Value
	}
	if t.Kind != relation.Changes && len(value) > 0 {
		t.observe(value[1:], true)
	}
}

func (t *table) observe(value []byte, complete bool) {
	t.seen = t.seen[:0]
	for name, typ := range codec.StoredColumns(value) {
		if len(name) == 0 {
			t.whole, t.hasWhole = join(t.whole, typ), t.hasWhole || typ != ""
			continue
		}
		t.whole = join(t.whole, relation.JSON)
		f := t.fields[string(name)]
		if f == nil {
			if t.isMap = t.isMap || len(t.fields)-t.declared == maxStoredFields; t.isMap {
				continue
			}
			f = &field{order: len(t.fields)}
			t.fields[string(name)] = f
		}
		f.typ, f.null = join(f.typ, typ), f.null || typ == ""
		t.seen, complete = append(t.seen, f), complete || !f.declared
	}
	if complete {
		t.complete++
		for _, f := range t.seen {
			f.present++
		}
	}
}

// join returns the type of a column with values of two types, of which "" stands for none.
func join(a, b relation.Type) relation.Type {
	switch {
	case a == b, a == "", b == "":
		return cmp.Or(a, b)
	case isInteger(a) && isInteger(b):
		return relation.Unsigned
	}
	return relation.Any
}

func isInteger(t relation.Type) bool { return t == relation.Integer || t == relation.Unsigned }

// columns returns the declared columns, which change only to suit what is stored, and then the others, which have no names yet.
func (t *table) columns() []relation.Column {
	columns := slices.Clone(t.Columns)
	for i := range columns {
		c, f := &columns[i], t.fields[columns[i].Field]
		if c.Builtin {
			continue
		}
		if c.Field == "" {
			f.typ = t.whole
		} else if f.null || f.present < t.complete && !c.Optional {
			c.Null = true
		}
		if f.typ != "" && !(isInteger(f.typ) && isInteger(c.Type)) {
			c.Type = f.typ
		}
	}
	if t.opaque && t.Name == "" {
		return []relation.Column{projection.Opaque}
	}
	if t.opaque && t.Column(projection.Opaque.Name) < 0 {
		columns = slices.Insert(columns, 0, projection.Opaque)
	}
	for _, name := range slices.SortedFunc(maps.Keys(t.fields), t.compareFields) {
		if f := t.fields[name]; !f.declared && !t.isMap {
			columns = append(columns, relation.Column{Field: name, Type: cmp.Or(f.typ, relation.Any), Null: true})
		}
	}
	if (t.hasWhole || t.isMap) && t.fields[""] == nil {
		columns = append(columns, relation.Column{Type: t.whole, Null: true})
	}
	return columns
}

// shapes returns the declared ones. Without the program, a type such as a UUID has only its bytes.
func (t *table) shapes() relation.Shapes {
	shapes := slices.Clone(t.Shapes)
	for i, s := range shapes {
		if s.Meaning == relation.MeansBinary {
			shapes[i].Type = relation.Blob
		}
	}
	return shapes
}

// compareFields orders fields as they are stored if all values have the same ones. Otherwise that would depend on which group was read first.
func (t *table) compareFields(a, b string) int {
	x, y := t.fields[a], t.fields[b]
	if x.present == t.complete && y.present == t.complete {
		return cmp.Compare(x.order, y.order)
	}
	return cmp.Or(cmp.Compare(y.present, x.present), cmp.Compare(a, b))
}

// tables returns all tables with their names. What the program has declared keeps its name, so in a collision only the other gets a suffix.
func (s *survey) tables() []relation.Table {
	all := []relation.Table{}
	for _, t := range s.all {
		all = append(all, relation.Table{Type: t.Type, Source: t.Source, Kind: t.Kind, Key: t.Key, Version: t.current(), Columns: t.columns(), Shapes: t.shapes()})
	}
	relation.Name(all)
	named := make(map[string]int)
	for i := range all {
		t, declared := &all[i], s.all[idOf(&all[i])]
		for j, c := range t.Columns {
			if at := slices.IndexFunc(declared.Columns, func(d relation.Column) bool { return !d.Builtin && d.Field == c.Field }); at >= 0 && !c.Builtin {
				t.Columns[j].Name = declared.Columns[at].Name
			}
		}
		t.Name = cmp.Or(declared.Name, t.Name)
		named[t.Name]++
	}
	for i, t := range all {
		if named[t.Name] > 1 && s.all[idOf(&t)].Name == "" { // objects have stored a table and a stream under one name
			all[i].Name += "_" + string(t.Kind)
		}
	}
	slices.SortFunc(all, func(a, b relation.Table) int { return cmp.Compare(a.Name, b.Name) })
	return all
}
