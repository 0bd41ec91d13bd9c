package group

// LeadNearCallers has each group of the type led in the zone that most of its calls come from, which saves those calls a round trip between
// zones. A new group is led in the zone of the node that created it. When its callers move, the leader of a busy group follows them within two
// minutes. Calls that come evenly from several zones move nothing.
//
// A call comes from the zone of the node that is called. Commands, transactions and queries count, except queries with [Local] or [Stale].
// [Placement], drains and the health of nodes come first. Operators can override the choice with fleet.Node.SetFollowRule.
//
// Adding or removing this call also affects existing groups. Call it in package variables. It returns d.
func (d *Definition[S]) LeadNearCallers() *Definition[S] {
	d.core.mustBeOpen()
	d.core.nearCallers = true
	return d
}

func (d *definition) FollowsCallers() bool { return d.nearCallers }
