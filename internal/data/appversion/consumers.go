package appversion

import "strings"

// ReaderMark returns the mark of a table that has a stream of changes, or of a stream that has a consumer.
func ReaderMark(name string) string { return "reader " + name }

// DroppedMark returns the mark of a table whose index or consumer is declared as dropped. The empty name stands for the
// table itself.
func DroppedMark(name string) string { return "dropped " + name }

// A Consumer names a consumer of a type's stream.
type Consumer struct {
	Type   string `json:"type"`
	Stream string `json:"stream"`
	Name   string `json:"name"`
}

// Consumers returns those of all types.
func (b *Build) Consumers() (all []Consumer) {
	for i := range b.Types {
		t := &b.Types[i]
		for _, field := range t.Fields {
			rest, ofTable := strings.CutPrefix(field, markTable)
			table, name, reads := strings.Cut(rest, separator+ReaderMark(""))
			if !ofTable || !reads {
				continue
			}
			if _, isStream := t.Retention(table); isStream {
				all = append(all, Consumer{t.Name, table, name})
			}
		}
	}
	return all
}

// Lacks reports whether the build is known to have the type of a consumer without the consumer.
func (b *Build) Lacks(c Consumer) bool {
	t := b.Type(c.Type)
	return t != nil && !t.Opaque && !t.HasTableMark(c.Stream, ReaderMark(c.Name))
}

// Drops reports whether the type declares that a consumer, or its whole stream, is no longer needed.
func (t *Type) Drops(c Consumer) bool {
	return t.HasTableMark(c.Stream, DroppedMark(c.Name)) || t.HasTableMark(c.Stream, DroppedMark(""))
}
