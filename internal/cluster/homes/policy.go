package homes

import (
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// A Policy says which groups follow their callers. The rules of operators come before what this node's build declares.
type Policy struct {
	Catalog  *catalog.Local
	Declared []string // the types that ask for it, sorted
}

// NewPolicy returns the policy of a node with the given types.
func NewPolicy(c *catalog.Local, types map[string]group.Type) *Policy {
	p := &Policy{Catalog: c}
	for name, t := range types {
		if d := typedef.Of(t); d != nil && d.FollowsCallers() {
			p.Declared = append(p.Declared, name)
		}
	}
	slices.Sort(p.Declared)
	return p
}

func (p *Policy) rules() catalog.FollowRules {
	if c := p.Catalog.View(); c != nil {
		return c.FollowRules()
	}
	return nil
}

// InUse is false if no group follows its callers.
func (p *Policy) InUse() bool { return len(p.Declared) > 0 || len(p.rules()) > 0 }

// Follows reports whether a group follows its callers.
func (p *Policy) Follows(name, typeName string) bool {
	if rule, ok := p.rules().For(name, typeName); ok {
		return rule.On && typeName != globalindex.ShardType
	}
	return slices.Contains(p.Declared, typeName)
}

// mayFollow is Follows for a call, which need not name its type.
func (p *Policy) mayFollow(name, typeName string) bool {
	if typeName != "" {
		return p.Follows(name, typeName)
	}
	return len(p.Declared) > 0 || slices.ContainsFunc(p.rules(), func(r catalog.FollowRule) bool { return r.On && strings.HasPrefix(name, r.Prefix) })
}
