// Package receipt tells groups which answers their callers have received, so that the groups can drop them.
//
// A caller sends a receipt only if nobody can repeat the command, so never for a command whose ID the application has
// seen. Receipts may be lost, late or repeated. If one is lost, its answer stays until the session expires.
package receipt

import (
	"encoding/binary"
	"fmt"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// MinBytes is the size of the smallest answer that is worth a receipt.
const MinBytes = 64

// MaxBatch is how many receipts one message may have.
const MaxBatch = 4096

// A Receipt says that the caller of a command has its answer.
type Receipt struct {
	Group ident.GroupID
	Name  string // of the group. Only clients send it, so that a node can check their rights
	ID    group.CommandID
}

// Append appends a message with some receipts. Each is group, session, sequence and the name's length as uvarints,
// followed by the name.
func Append(dst []byte, batch []Receipt) []byte {
	for _, r := range batch {
		dst = binfmt.AppendNumbers(dst, uint64(r.Group), r.ID.Session, r.ID.Sequence)
		dst = append(binary.AppendUvarint(dst, uint64(len(r.Name))), r.Name...)
	}
	return dst
}

// Decode reads all of a message.
func Decode(b []byte) (batch []Receipt, err error) {
	for r := (binfmt.Reader{Rest: b}); len(r.Rest) > 0; {
		g, id := ident.GroupID(r.Uvarint()), group.CommandID{Session: r.Uvarint(), Sequence: r.Uvarint()}
		batch = append(batch, Receipt{Group: g, ID: id, Name: r.Text()})
		if r.Failed || len(batch) > MaxBatch {
			return nil, fmt.Errorf("read receipt %d: %w", len(batch), binfmt.ErrMalformed)
		}
	}
	return batch, nil
}
