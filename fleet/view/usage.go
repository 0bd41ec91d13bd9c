package view

// Usage has the bytes and calls by which a group is placed, or their sums on a node. They are recorded only for large or hot groups,
// and for the nodes of a fleet that has such groups or little free space. They follow the measured values within 10 %.
type Usage struct {
	Bytes int64   `json:"bytes,omitempty"`
	Calls float64 `json:"calls_per_second,omitempty"` // on a node: of the groups that it should lead
	// Free is what a node's disk has left when all targets are reached. With less than Reserve, the node gives members away. Both are 0
	// if the disk has room for all groups.
	Free    int64 `json:"free_bytes,omitempty"`
	Reserve int64 `json:"reserve_bytes,omitempty"`
}
