package appversion

import (
	"reflect"
	"strings"
	"testing"
)

// typeOf returns a type as it is published. A field is a path, "from>today" for a former one, or "from>" for a dropped one.
func typeOf(version int, fields string, migrates ...int) *Type {
	s := Schema{Version: version, Migrates: migrates, State: Struct{map[string]string{"": "struct"}, map[string]string{}}}
	for field := range strings.FieldsSeq(fields) {
		if from, today, former := strings.Cut(field, ">"); former {
			s.State.Former[from] = today
		} else {
			s.State.Shapes[field] = "int64"
		}
	}
	return New(1, []Type{{Name: "t", Commands: []string{"do"}, Queries: []string{"get"}, Fields: s.Marks()}}).Type("t")
}

// ofRelease3 returns a type that has published only its fields and its version.
func ofRelease3(fields ...string) *Type {
	return New(1, []Type{{Name: "t", Commands: []string{"do"}, Queries: []string{"get"}, Fields: fields}}).Type("t")
}

func stored(version int, fields string) Stored { return Stored{version, strings.Fields(fields)} }

func TestWhichStatesATypeReads(t *testing.T) {
	for name, c := range map[string]struct {
		typ               *Type
		stored            Stored
		commands, queries bool
	}{
		"none yet":           {typeOf(2, "A"), Stored{}, true, true},
		"a missing field":    {typeOf(1, "A B"), stored(1, "A"), true, true},
		"an unknown field":   {typeOf(1, "A"), stored(1, "A B B.C"), true, true},
		"a nested one":       {typeOf(1, "L L.A"), stored(1, "L L.A L.B"), false, true},
		"an empty list":      {typeOf(1, "L L.A"), stored(1, "L B"), true, true},
		"a rename":           {typeOf(1, "L L.A"), stored(1, "L L.B"), false, false},
		"a declared one":     {typeOf(1, "L L.A M>L M.A>L.A"), stored(1, "M M.A"), true, true},
		"a dropped struct":   {typeOf(1, "A B>"), stored(1, "B B.C"), true, true},
		"an older version":   {typeOf(2, "A", 1), stored(1, "B"), true, true},
		"a newer version":    {typeOf(1, "A"), stored(2, "A"), false, false},
		"release 3":          {ofRelease3("#2", "A"), stored(2, "A"), true, true},
		"its migrations":     {ofRelease3("#2", "A"), stored(1, "A"), false, false},
		"its own snapshots":  {ofRelease3(), stored(1, ""), false, false},
		"a type that's gone": {new(Type), Stored{}, false, false},
	} {
		if commands, queries := c.typ.Reads(c.stored); commands != c.commands || queries != c.queries {
			t.Errorf("%s: commands %t, queries %t", name, commands, queries)
		}
	}
}

func TestWhenANewShapeMayBeWritten(t *testing.T) {
	old, next, nested := typeOf(1, "A"), typeOf(1, "B A>B"), typeOf(1, "L L.B L.A>L.B")
	for name, c := range map[string]struct {
		voters Voters // the first one writes
		stored Stored
		want   bool
	}{
		"a canary":                  {Voters{{next, old, old}}, stored(1, "A"), false},
		"a new group":               {Voters{{next, old, old}}, Stored{}, false},
		"a majority":                {Voters{{next, next, old}}, stored(1, "A"), true},
		"half":                      {Voters{{next, old}}, stored(1, "A"), false},
		"the only member":           {Voters{{next}}, stored(1, "A"), true},
		"written before":            {Voters{{next, old, nil}}, stored(1, "B"), true},
		"unpublished":               {Voters{{next, nil, nil}}, stored(1, "A"), false},
		"only the incoming voters":  {Voters{{next, next, old}, {next, old, old}}, stored(1, "A"), false},
		"a rename in an empty list": {Voters{{nested, typeOf(1, "L L.A"), typeOf(1, "L L.A")}}, stored(1, "L"), false},
		"a migration":               {Voters{{typeOf(2, "A", 1), old, old}}, stored(1, "A"), false},
		"a later migration":         {Voters{{typeOf(2, "A", 1), typeOf(3, "A", 1, 2), old}}, stored(1, "A"), true},
		"release 3, the old shape":  {Voters{{next, ofRelease3("#1", "A"), ofRelease3("#1", "A")}}, stored(1, "A"), false},
		"release 3, the new shape":  {Voters{{next, ofRelease3("#1", "B"), old}}, stored(1, "A"), true},
		"release 3, nothing known":  {Voters{{typeOf(2, "", 1), ofRelease3(), ofRelease3()}}, stored(1, ""), false},
	} {
		if got := c.voters.MayWrite(c.voters[0][0], c.stored); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

func TestWhetherATypeReadsAllThatAnotherDoes(t *testing.T) {
	renames, migrates := typeOf(1, "B A>B"), typeOf(2, "A", 1)
	for name, c := range map[string]struct {
		reader, other *Type
		want          bool
	}{
		"one more field":        {typeOf(1, "B C A>B"), renames, true},
		"without the rename":    {typeOf(1, "B"), renames, false},
		"one more version":      {typeOf(3, "A", 1, 2), migrates, true},
		"without the migration": {typeOf(3, "A", 2), migrates, false},
		"release 3":             {ofRelease3("#2", "A"), migrates, true},
		"release 3, older":      {ofRelease3("#1", "A"), migrates, false},
	} {
		if got := c.reader.ReadsAllOf(c.other); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

func FuzzSchema(f *testing.F) {
	f.Add(strings.Join(typeOf(2, "A L L.B L.C>L.B D>", 1).Fields, "\n"))
	f.Add("#1\nA\n\n#later\x001")
	f.Fuzz(func(t *testing.T, fields string) {
		typ := ofRelease3(strings.Split(fields, "\n")...)
		Voters{{typ}}.Serves(typ, typ.Writes(), []string{"do"})
		again := readSchema(typ.Schema().Marks())
		if !reflect.DeepEqual(again.State, typ.schema.State) || again.Version != typ.schema.Version {
			t.Errorf("%+v is published as %+v", typ.schema, again)
		}
	})
}

func TestAMemberMissesARenameThatItDoesNotDeclare(t *testing.T) {
	for builds, want := range map[[2]string]bool{ // of a member and of the leader
		{"A", "B"}: true, {"B", "B A>B"}: true, {"A", "B A>B"}: false, {"B A>B", "A"}: false, {"A", "A B"}: false, {"A B", "A"}: false, {"A", "A B>"}: false,
	} {
		if got := typeOf(1, builds[0]).schema.State.Misses(typeOf(1, builds[1]).schema.State); got != want {
			t.Errorf("%q: %t", builds, got)
		}
	}
}
