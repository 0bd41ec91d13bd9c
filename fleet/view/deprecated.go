package view

// The fields that are marked as deprecated have the names of release 1. The node that a program asks fills them in. They do
// not travel between nodes, so each has the tag msgpack:"-".

// Catalogue is the former name of [Catalog].
//
// Deprecated: use [Catalog].
type Catalogue = Catalog

// JoiningOpens was the Joining.State of a node that reads its data.
//
// Deprecated: such a node has no status. Its admin API answers with an error of the kind "unavailable".
const JoiningOpens = "opening"

// HostedMember is a member of a group on a node.
//
// Deprecated: see NodeDetail.Groups.
type HostedMember struct {
	Group  string `json:"group"`
	Role   string `json:"role"`   // leader, follower, learner, or unknown if no leader is known
	Target bool   `json:"target"` // the member should stay on the node
}
