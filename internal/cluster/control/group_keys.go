package control

import (
	"context"
	"io"

	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// Indexes keeps the unique global indexes true for groups that begin with a state.
type Indexes interface {
	// Load passes the state of a group in phase Loading to load, and then reserves its keys.
	Load(ctx context.Context, g *catalog.Group, rule KeyRule, state io.Reader, load func(io.Reader) error) error
	// Rehearse returns a function that refuses a state whose keys are taken, or are in an earlier state. It changes nothing, and is safe for concurrent
	// use. It is nil if none of the types has a unique index.
	Rehearse(types []string) func(ctx context.Context, name, typeName string, state io.Reader) error
}

// A KeyRule says what happens to the unique keys in the first state of a group.
type KeyRule uint8

const (
	// RefuseDuplicates adds the group only if no other row has one of its keys.
	RefuseDuplicates KeyRule = iota
	// ReserveAll adds it also with duplicates. A whole fleet must come back as it was.
	ReserveAll
	// ReserveIfPossible adds it also while the index is unavailable. The nodes that a recovery has lost may have had its shards too.
	ReserveIfPossible
)
