package group

import "github.com/raftfleet/raftfleet/internal/data/tables"

// KeyFields declares that the key function returns just these fields of a row, unchanged and in this order. Then fleetctl sql and fleetctl row
// read only the rows that conditions on these fields allow. The declaration is optional, is not stored, and changes nothing for commands and queries.
//
// Name fields of R as in Go, one for each part of the key. A field of an embedded struct can be named as "ID" or as "Model.ID". A leader relies on the
// declaration only after it has compared it with all rows of the object.
// If any row has another key than its fields give, the node reads whole tables instead, so a wrong declaration never changes a result.
//
// Call it in package variables. It panics if the fields do not have the kinds of the key's parts, or if the key function gives other keys for some
// sample rows. It returns t.
func (t *TableOf[K, R]) KeyFields(names ...string) *TableOf[K, R] {
	t.core.declareKeyFields(names)
	return t
}

func (t *table) declareKeyFields(names []string) {
	t.mustBeOpen()
	check, err := tables.DeclareKeyFields(t.table, names, t.primary)
	t.must(err)
	t.checkKeyFields = check
}
