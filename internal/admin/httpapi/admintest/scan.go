package admintest

import (
	"context"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// Schema implements httpapi.Scans.
func (n *Node) Schema(context.Context) (relation.Schema, error) {
	columns := []relation.Column{{Name: "value", Type: relation.Integer}}
	return relation.Schema{Fleet: "f1", Tables: []relation.Table{{Name: "counter", Type: "counter", Kind: relation.States, Columns: columns}}}, nil
}

// Scan implements httpapi.Scans. No table has rows.
func (n *Node) Scan(context.Context, relation.Scan, func(relation.Batch) error) error { return nil }
