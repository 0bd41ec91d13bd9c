package view

// Background is the background work that one node has been doing for 2 s or more.
type Background struct {
	Node string `json:"node"`
	// Work has some of catch_up, points, backups, erases, visits, transfers, scrubs and index_sweeps.
	Work []string `json:"work"`
	// GivesWay says that the work is slowed down, because calls are waiting for the node's CPU or disk.
	GivesWay bool `json:"gives_way"`
	// CatchingUp names the nodes that have returned, and to which this one is sending the entries that they have missed.
	CatchingUp []string `json:"catching_up,omitempty" msgpack:",omitempty"`
	// CatchUpSeconds estimates how long that will still take. It is 0 if there is no estimate yet.
	CatchUpSeconds float64 `json:"catch_up_seconds,omitempty" msgpack:",omitempty"`
}
