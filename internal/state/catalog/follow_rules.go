package catalog

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
)

// A FollowRule says whether the groups of a type, with a prefix, or with both are led near their callers. Each rule is one of the settings.
type FollowRule struct {
	Type   string `json:"type,omitempty"`
	Prefix string `json:"prefix,omitempty"`
	On     bool   `json:"on"`
}

const (
	// FollowPrefix begins the keys of the settings that have a FollowRule.
	FollowPrefix = "follow."
	// FollowRuleLimit is how many rules operators may set. A node goes through them for each call.
	FollowRuleLimit = 64
)

// Check returns group.ErrInvalidArgument if the rule selects nothing, or has a name that no group or type can have.
func (r FollowRule) Check() error {
	if r.Type == "" && r.Prefix == "" {
		return refuse(group.ErrInvalidArgument, "the rule selects no groups: give a type, a prefix or both")
	}
	return cmp.Or(checkText("type", r.Type, MaxName), checkText("prefix", r.Prefix, MaxName))
}

// Setting returns the rule as a setting. Rules for the same groups have the same key. A type and a prefix would be too long for it.
func (r FollowRule) Setting() (key, value string) {
	b, _ := json.Marshal(r) // it has only texts
	sum := sha256.Sum256([]byte(r.Type + "\x00" + r.Prefix))
	return fmt.Sprintf("%s%x", FollowPrefix, sum[:16]), string(b)
}

// FollowRules are ordered by precedence: longer prefixes first, and then those with a type.
type FollowRules []FollowRule

// For returns the rule that counts for a group, and whether there is one.
func (rules FollowRules) For(name, typeName string) (FollowRule, bool) {
	for _, r := range rules {
		if (r.Type == "" || r.Type == typeName) && strings.HasPrefix(name, r.Prefix) {
			return r, true
		}
	}
	return FollowRule{}, false
}

// FollowRules returns the rules, which the caller must not change. It takes no lock.
func (m *Machine) FollowRules() FollowRules {
	if rules := atomics.Load(&m.follow); rules != nil {
		return *rules
	}
	return nil
}

// publishFollowRules derives the rules from the settings. It skips one that this program cannot read.
func (m *Machine) publishFollowRules() {
	var rules FollowRules
	for key, value := range m.settings {
		var r FollowRule
		if strings.HasPrefix(key, FollowPrefix) && json.Unmarshal([]byte(value), &r) == nil {
			rules = append(rules, r)
		}
	}
	slices.SortFunc(rules, func(a, b FollowRule) int {
		return cmp.Or(cmp.Compare(len(b.Prefix), len(a.Prefix)), cmp.Compare(a.Prefix, b.Prefix), cmp.Compare(b.Type, a.Type))
	})
	atomics.Store(&m.follow, &rules)
}

// Selection describes the groups of the rule for people.
func (r FollowRule) Selection() string {
	switch {
	case r.Prefix == "":
		return fmt.Sprintf("type %q", r.Type)
	case r.Type == "":
		return fmt.Sprintf("prefix %q", r.Prefix)
	}
	return fmt.Sprintf("type %q with prefix %q", r.Type, r.Prefix)
}
