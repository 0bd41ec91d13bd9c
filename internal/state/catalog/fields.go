package catalog

import (
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/placement"
)

// The formats of records. The order of the fields is part of the format.

func member(c *coder, m *Member) {
	id(c, &m.ID)
	id(c, &m.Node)
}

// enum visits a value of one byte. A larger number is read as 255, which no enumeration has.
func enum[T ~uint8](c *coder, e *T) {
	v := uint64(*e)
	if c.uint(&v); c.dec != nil {
		*e = T(min(v, 255))
	}
}

func cause(c *coder, k *placement.Cause) {
	enum(c, &k.Kind)
	id(c, &k.From)
	id(c, &k.To)
	c.bool(&k.ByOperator)
}

func start(c *coder, s *ident.Start) {
	c.uint(&s.Number)
	c.uint(&s.Value)
}

func (n *Node) fields(c *coder) {
	id(c, &n.ID)
	c.string(&n.Name, MaxName)
	c.string(&n.Zone, MaxName)
	c.int(&n.Weight)
	markedState(c, n)
	c.int64(&n.Since)
	c.string(&n.Wire, MaxAddress)
	c.string(&n.Admin, MaxAddress)
	c.string(&n.Gossip, MaxAddress)
	id(c, &n.Member)
	c.string(&n.Reason, MaxReason)
	c.int64(&n.Returned)
	c.bool(&n.Forgotten)
	c.bool(&n.InMemory)
	start(c, &n.Start)
	labels(c, &n.Labels)
}

func (g *Group) fields(c *coder) {
	id(c, &g.ID)
	c.string(&g.Name, MaxName)
	c.int64(&g.Created)
	c.int64(&g.Since)
	c.int64(&g.CooldownUntil)
	c.uint(&g.ConfiguredIndex)
	if c.dec != nil {
		g.Spec, g.Membership, g.Rare = new(Spec), &Membership{Progress: new(Progress)}, new(Rare)
	}
	g.Spec.fields(c)
	g.Membership.fields(c)
	g.Rare.fields(c, &g.Home)
}

func (s *Spec) fields(c *coder) {
	c.string(&s.Type, MaxName)
	c.int(&s.Replicas)
	s.Labels.fields(c)
	c.string(&s.Config, MaxConfig)
	c.string(&s.FirstConfig, MaxConfig)
}

func (m *Membership) fields(c *coder) {
	first := m.First()
	if list(c, &first, MaxMembers, member); c.dec != nil {
		m.first = &first
	}
	list(c, &m.Target, MaxMembers, member)
	id(c, &m.Preferred)
	c.uint(&m.Epoch)
	cause(c, &m.Cause)
	configured := m.Configured()
	if list(c, &configured, MaxMembers, member); c.dec != nil {
		m.configured = &configured
	}
	list(c, &m.Named, MaxNodes, member)
	c.uint(&m.Settled)
	c.uint(&m.SettledNext)
	c.uint(&m.NextMember)
}

// fields also visits the home of the group, since only the phase has room to mark it.
func (r *Rare) fields(c *coder, home *string) {
	c.bool(&r.Loaded)
	c.bool(&r.Back)
	c.int(&r.Failures)
	markedPhase(c, r, home)
	c.uint(&r.PhaseEpoch)
	c.int64(&r.PhaseSince)
	c.bool(&r.Unconfirmed)
	c.bool(&r.MayLackState)
	id(c, &r.Replaces)
	c.uint(&r.ReplacesEpoch)
	c.string(&r.Recovered, MaxReason)
}

func labels(c *coder, l *placement.Labels) {
	c.string((*string)(l), MaxLabels*(2*MaxName+2))
}

func (l *Labels) fields(c *coder) {
	labels(c, &l.Require)
	labels(c, &l.PreferLeader)
}

// texts visits a map. An empty one is read as nil.
func texts(c *coder, m *map[string]string, limit int) {
	sorted := sortedSettings(*m)
	list(c, &sorted, limit, func(c *coder, one *setting) { one.fields(c) })
	if c.dec == nil || c.err != nil {
		return
	}
	*m = nil
	for _, one := range sorted {
		if *m == nil {
			*m = make(map[string]string, len(sorted))
		}
		(*m)[one.key] = one.value
	}
}

type setting struct{ key, value string }

func (s *setting) fields(c *coder) {
	c.string(&s.key, MaxName)
	c.string(&s.value, MaxSetting)
}
