// Package ident has the identifiers that all packages share.
//
// Each has 64 bits and is never zero when set. For people and in JSON it is written as sixteen hexadecimal digits, since JSON
// numbers cannot hold 64 bits exactly.
package ident

import (
	"crypto/rand"
	"encoding/binary"
	hexcode "encoding/hex"
	"fmt"
	"strconv"
)

// FleetID identifies a fleet. The node that creates the fleet draws it.
type FleetID uint64

// NodeID identifies a data folder. It is drawn on the first start and kept there, so a node whose disk was wiped is another
// node.
type NodeID uint64

// GroupID identifies a group. The catalog never assigns it again, so a name that was removed and added is another group.
type GroupID uint64

// MemberID identifies a member within its group. If a node leaves a group and returns later, it has another member.
type MemberID uint64

// Start is one start of a node. The data folder has the number of its last start, from 1, and a random value. So two
// processes with copies of one folder show different values for the same number.
type Start struct {
	Number uint64
	Value  uint64
}

// Catalog is the GroupID of the catalog that a fleet begins with.
const Catalog GroupID = 1

// NewFleetID returns a random identifier, never zero.
func NewFleetID() FleetID { return FleetID(Random()) }

// NewNodeID returns a random identifier, never zero.
func NewNodeID() NodeID { return NodeID(Random()) }

// Random returns 64 random bits, never zero.
func Random() uint64 {
	var b [8]byte
	for {
		rand.Read(b[:]) // never fails: crypto/rand ends the process instead
		if v := binary.LittleEndian.Uint64(b[:]); v != 0 {
			return v
		}
	}
}

func (id FleetID) String() string  { return hex(uint64(id)) }
func (id NodeID) String() string   { return hex(uint64(id)) }
func (id GroupID) String() string  { return hex(uint64(id)) }
func (id MemberID) String() string { return strconv.FormatUint(uint64(id), 10) }

func (id FleetID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }
func (id NodeID) MarshalText() ([]byte, error)  { return []byte(id.String()), nil }
func (id GroupID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

func (id *FleetID) UnmarshalText(b []byte) error { return parse(b, (*uint64)(id)) }
func (id *NodeID) UnmarshalText(b []byte) error  { return parse(b, (*uint64)(id)) }
func (id *GroupID) UnmarshalText(b []byte) error { return parse(b, (*uint64)(id)) }

// ParseNodeID parses the result of NodeID.String.
func ParseNodeID(s string) (NodeID, error) {
	var id NodeID
	err := id.UnmarshalText([]byte(s))
	return id, err
}

// hex is fmt.Sprintf("%016x", v), but cheaper: nodes and groups are written for each new group.
func hex(v uint64) string {
	var b [16]byte
	for i := range b {
		b[i] = "0123456789abcdef"[v>>(60-4*i)&15]
	}
	return string(b[:])
}

func parse(b []byte, to *uint64) error {
	var raw [8]byte
	if n, err := hexcode.Decode(raw[:], b[:min(len(b), 16)]); err != nil || n != 8 || len(b) != 16 {
		return fmt.Errorf("ident: %q is not an identifier: want sixteen hexadecimal digits", b)
	}
	*to = binary.BigEndian.Uint64(raw[:])
	return nil
}
