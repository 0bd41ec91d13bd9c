package view

// A FollowRule says whether some groups are led in the zone that most of their calls come from. It also covers groups that are created later.
// If several rules match a group, the one with the longest prefix counts, and of those the one with a type. A rule overrides
// group.Definition.LeadNearCallers.
type FollowRule struct {
	// Type and Prefix select the groups. At least one must be set. If both are, a group must match both.
	Type   string `json:"type,omitempty"`
	Prefix string `json:"prefix,omitempty"`
	// Mode is FollowOn or FollowOff. To remove a rule, set it with FollowReset.
	Mode string `json:"mode"`
	// Declared marks an entry of a list that stands for the definition of a type, in the build of the node that answers. It is ignored when a rule is set.
	Declared bool `json:"declared,omitempty"`
}

// The modes of a [FollowRule].
const (
	FollowOn    = "on"
	FollowOff   = "off"
	FollowReset = "reset"
)
