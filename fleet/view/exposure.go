package view

// Exposure says what it would cost if two nodes failed at the same time. It assumes that all groups have reached their
// targets, and that their other members are healthy.
type Exposure struct {
	Pairs      int     `json:"pairs"`       // of nodes that are neither dead nor inactive
	FatalPairs int     `json:"fatal_pairs"` // pairs whose failure costs at least one group its majority
	Percent    float64 `json:"percent"`     // FatalPairs as a share of Pairs, from 0 to 100
	MeanGroups float64 `json:"mean_groups"` // groups that lose their majority with a fatal pair, on average
	MaxGroups  int     `json:"max_groups"`  // groups that lose their majority with the worst pair

	MeanPartners float64 `json:"mean_partners"` // nodes with which a node shares groups, on average
	MaxPartners  int     `json:"max_partners"`  // the most that any node has
}
