package view

import "time"

// Skew is how evenly the fleet is loaded by the present targets. Balance.Problems says what no move can help.
type Skew struct {
	Nodes []SkewNode `json:"nodes"`
	Zones []SkewZone `json:"zones"`
	// MemberMax and LeaderMax are the highest ratios of an active node.
	MemberMax float64 `json:"member_max_ratio"`
	LeaderMax float64 `json:"leader_max_ratio"`
	FewGroups int     `json:"groups_with_too_few_members"`
	FewZones  int     `json:"groups_in_too_few_zones"`
	// BytesMax and CallsMax are the same for bytes and calls. They are 0 unless groups are large, or hot.
	BytesMax float64   `json:"bytes_max_ratio,omitempty"`
	CallsMax float64   `json:"calls_max_ratio,omitempty"`
	Exposure *Exposure `json:"exposure,omitempty"`
}

// SkewNode is how one node is loaded.
type SkewNode struct {
	Node        string  `json:"node"`
	Zone        string  `json:"zone"`
	State       string  `json:"state"`
	Weight      int     `json:"weight"`
	Members     int     `json:"members"`      // that the present targets give to it
	Quota       float64 `json:"quota"`        // how many it should have
	Ratio       float64 `json:"ratio"`        // members / quota; 0 if the quota is 0
	Leaders     int     `json:"leaders"`      // that the present targets make it
	LeaderQuota float64 `json:"leader_quota"` // how many it should have
	LeaderRatio float64 `json:"leader_ratio"`

	Usage      Usage   `json:"usage,omitzero"`
	BytesRatio float64 `json:"bytes_ratio,omitempty"` // bytes / their quota; 0 unless groups are large
	CallsRatio float64 `json:"calls_ratio,omitempty"` // likewise, unless groups are hot

}

// SkewZone is the same for a zone.
type SkewZone struct {
	Zone    string  `json:"zone"`
	Nodes   int     `json:"nodes"`
	Weight  int     `json:"weight"`
	Members int     `json:"members"`
	Quota   float64 `json:"quota"`
	Ratio   float64 `json:"ratio"`
	Leaders int     `json:"leaders"`
}

// Explanation is why a group is where it is.
type Explanation struct {
	Group     string    `json:"group"`
	Replicas  int       `json:"replicas"`
	Members   []string  `json:"members"` // that it has
	Target    []string  `json:"target"`  // that it should have
	Preferred string    `json:"preferred"`
	Cause     string    `json:"cause"`  // of the target; empty if it was set when the group was added
	Reason    string    `json:"reason"` // the same in words
	Since     time.Time `json:"since"`  // since when the target is this
	// Next is what should change now, if anything, and Held is why it does not.
	Next       string      `json:"next,omitempty"`
	Held       string      `json:"held,omitempty"`
	Candidates []Candidate `json:"candidates"` // all nodes, by rank
	// Require are the labels that nodes need to get a member. PreferLeader are those that the leader's node should have.
	Require      map[string]string `json:"require,omitempty"`
	PreferLeader map[string]string `json:"prefer_leader,omitempty"`
	// Home is the zone in which the group is led because its callers are there. Follows says whether it follows them, and why.
	Home    string `json:"home,omitempty"`
	Follows string `json:"follows,omitempty"`
	// Leader is the node that leads the group now, if that is not the preferred one. Detained says why the preferred one does not.
	Leader   string `json:"leader,omitempty"`
	Detained string `json:"detained,omitempty"`
	// Unmet says which labels cannot be had, and why.
	Unmet string `json:"unmet,omitempty"`
	// Usage is set if the group is large or hot.
	Usage Usage `json:"usage,omitzero"`
}

// Candidate is a node as a place for a member of a group.
type Candidate struct {
	Node    string  `json:"node"`
	Zone    string  `json:"zone"`
	State   string  `json:"state"`
	Rank    int     `json:"rank"`    // by rendezvous hashing, 1 is the first choice
	Member  bool    `json:"member"`  // of the target
	Leader  bool    `json:"leader"`  // preferred
	InZone  int     `json:"in_zone"` // other members of the target in its zone
	Members int     `json:"members"` // that it has of all groups
	Quota   float64 `json:"quota"`   // how many it should have
	Why     string  `json:"why"`     // it should have a member or not

	Usage Usage `json:"usage,omitzero"` // of all groups

}

// WhatIf asks what the fleet would look like after a change.
type WhatIf struct {
	Remove   []string       `json:"remove,omitempty"`    // nodes that are gone for good
	Drain    []string       `json:"drain,omitempty"`     // nodes that are drained
	ZoneDown []string       `json:"zone_down,omitempty"` // zones all of whose nodes are gone for good
	Add      []WhatIfNode   `json:"add,omitempty"`       // nodes that join
	Weights  map[string]int `json:"weights,omitempty"`   // of present nodes
	Groups   *WhatIfGroups  `json:"groups,omitempty"`    // groups that change
}

// WhatIfGroups gives groups other settings: the one with the name, or all that have the prefix and the type.
type WhatIfGroups struct {
	Name     string `json:"name,omitempty"`
	Prefix   string `json:"prefix,omitempty"`
	Type     string `json:"type,omitempty"`
	Replicas int    `json:"replicas"` // 0 changes nothing
	// SetPlacement gives the groups the labels below in the place of those that they have.
	SetPlacement bool              `json:"set_placement,omitempty"`
	Require      map[string]string `json:"require,omitempty"`
	PreferLeader map[string]string `json:"prefer_leader,omitempty"`
}

// WhatIfNode is one or several nodes that join.
type WhatIfNode struct {
	Zone   string `json:"zone"`
	Weight int    `json:"weight"` // 1 to 1000; 0 or left out: 1
	Count  int    `json:"count"`  // 0 or left out: 1
	// Labels are those of fleet.Config.Labels.
	Labels map[string]string `json:"labels,omitempty"`
}

// Outcome is the answer to a WhatIf.
type Outcome struct {
	Moves        []PlannedMove `json:"moves"`         // the first of them
	Groups       int           `json:"groups"`        // that change
	MembersMoved int           `json:"members_moved"` // to other nodes
	LeadersMoved int           `json:"leaders_moved"`
	ETA          float64       `json:"eta_seconds"` // at the rate of the last moves; 0 if that is unknown
	// Held is why lost members would not be replaced, or nothing would move at all: the catalog
	// has no quorum then, too much of the fleet is gone at once, or moves are paused.
	Held        string    `json:"held,omitempty"`
	Before      Skew      `json:"before"`
	After       Skew      `json:"after"`
	LoseQuorum  []string  `json:"lose_quorum"` // groups that would lose it: the catalog first, then at most a hundred
	LoseSpread  []string  `json:"lose_spread"` // groups that would end in fewer zones, likewise
	QuorumsLost int       `json:"quorums_lost"`
	SpreadsLost int       `json:"spreads_lost"`
	BytesMoved  int64     `json:"bytes_moved,omitempty"` // 0 if no Usage is recorded
	Problems    []Problem `json:"problems"`
}
