package placement

import (
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Cause is why a group has its target, or should get another one.
type Cause struct {
	Kind Kind // 0: the target was set when the group was added or recovered
	// ByOperator says that an operator asked for exactly this target. Plans never set it.
	ByOperator bool
	From       ident.NodeID // the first node that loses its member, or the old leader if only the leader changes
	To         ident.NodeID // the first node that gets a member, or the new leader if only the leader changes
}

// Kind is the kind of a cause. Up to Lead, the most urgent one is first. A plan begins with the groups that are at risk, see urgency.
type Kind uint8

// Kinds of causes.
const (
	Create  Kind = iota + 1 // a new group gets its first members
	Repair                  // a member is missing or on a dead or unknown node
	Damaged                 // the data of a member cannot be read, or its state differs from that of the others; plans never have this kind
	Drain                   // a member is on a draining or inactive node
	Resize                  // the wanted number of members changed
	Relabel                 // a member was on a node without the labels or the type that the group needs, or none where its leader should be
	Spread                  // the group was in fewer zones than possible
	Balance                 // a node had too many members or too few
	Lead                    // only the preferred leader changes
	Room                    // a disk was filling up; in urgency it follows Drain
	Size                    // a node had too many bytes; it follows Spread
	Traffic                 // a node had too many calls, and no other member could take the leadership; it follows Size
	Copyset                 // a node had too many partners, see Policy.Partners; it follows Balance
)

// byUrgency has all kinds, the most urgent one first.
var byUrgency = [...]Kind{
	0, Create, Repair, Damaged, Drain, Room, Resize, Relabel, Spread, Size, Traffic, Balance, Copyset, Lead,
}

func (k Kind) order() int { return slices.Index(byUrgency[:], k) }

var kindNames = [...]string{
	"", "create", "repair", "damaged", "drain", "resize", "labels", "spread", "balance", "lead", "room", "size", "load",
	"copyset",
}

func (k Kind) String() string {
	if int(k) < len(kindNames) {
		return kindNames[k]
	}
	return fmt.Sprintf("kind(%d)", uint8(k))
}

// Problem is a problem that no plan can solve. Fields that do not apply are zero.
type Problem struct {
	Kind    ProblemKind
	Node    ident.NodeID
	Zone    string
	Group   ident.GroupID
	Groups  int    // how many groups have this problem
	Require Labels // that the groups need
	Type    string // of the groups, if not all nodes know it
	// LacksRoom says of a Stranded node that other nodes could take its members if they had room.
	LacksRoom bool
	Load      // what there is, and what there should be
}

// ProblemKind is the kind of a problem.
type ProblemKind uint8

// Kinds of problems.
const (
	NoQuorum          ProblemKind = iota + 1 // most voters of Group are gone: it is left as it is until an operator recovers it
	TooFewNodes                              // Groups want more members (Quota) than there are active nodes with the labels and the type that they require (Have)
	Stranded                                 // Node should lose its members, but no other node can take them
	ZoneLimit                                // Groups have more members in a zone than Policy.MaxPerZone (Quota)
	ZoneOverloaded                           // the spread of the groups gives Zone more members than its weight would
	NodeUnbalanced                           // Node has too many members or too few
	LeadersUnbalanced                        // Node has too many leaders or too few
	NoRoom                                   // Groups lack a member, or keep one that should leave, because no node has room for it
	FillsUp                                  // Node has less free space than its reserve, and no other node can take its members
)
