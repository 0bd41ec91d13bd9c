package catalog

import (
	"cmp"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/placement"
)

// Limits, in bytes if the comment does not say otherwise.
const (
	MaxName     = 200     // of a group, type, node, zone or setting
	MaxAddress  = 300     // of a node
	MaxReason   = 1000    // why a node is in its state
	MaxConfig   = 1 << 20 // opaque configuration of a group
	MaxSetting  = 4 << 10 // value of a setting
	MaxReplicas = 31      // members wanted of a group
	MaxLabels   = 16      // of a node; each key and each value has at most MaxName bytes

	// MaxMembers is how many members a target or a configuration may have: a
	// joint configuration has the old and the new ones.
	MaxMembers  = 2 * MaxReplicas
	MaxGroups   = 10_000_000
	MaxNodes    = 10_000
	MaxArchives = 100_000
	MaxSettings = 1000
	MaxTargets  = 10_000 // entries of one SetTargets
	MaxChanges  = 1000   // groups of one ChangeGroups or BeginGroups
	MaxAdded    = 4000   // groups of one AddGroups

	// maxGroupsOfRelease6 applies until the catalog has feature.PackedCatalog.
	maxGroupsOfRelease6 = 1_000_000

	// maxListed is more than the groups of any catalog. A recovered one may have more than MaxGroups, see AdoptGroup.
	maxListed = 1 << 30

	// maxNumber limits numbers that nodes send and from which the catalog continues to count,
	// so that the next number never overflows.
	maxNumber = 1 << 62
)

func refuse(sentinel error, format string, args ...any) error {
	return &Refusal{Sentinel: sentinel, Detail: fmt.Sprintf(format, args...)}
}

// checkName requires 1 to MaxName bytes of UTF-8 without control characters. It uses no Unicode
// tables: they may differ between program versions, and then members would decide differently.
func checkName(field, name string) error {
	if name == "" {
		return refuse(group.ErrInvalidArgument, "%s is empty: give 1 to %d bytes", field, MaxName)
	}
	return checkText(field, name, MaxName)
}

// checkNames requires 1 to limit names of groups.
func checkNames(names []string, limit int) error {
	if n := len(names); n < 1 || n > limit {
		return refuse(group.ErrInvalidArgument, "%d groups are named: give 1 to %d", n, limit)
	}
	for _, name := range names {
		if err := checkName("name", name); err != nil {
			return err
		}
	}
	return nil
}

func checkText(field, text string, limit int) error {
	if len(text) > limit {
		return refuse(group.ErrInvalidArgument, "%s %.40q… has %d bytes: give at most %d", field, text, len(text), limit)
	}
	if !utf8.ValidString(text) {
		return refuse(group.ErrInvalidArgument, "%s %.40q is not UTF-8: use UTF-8", field, text)
	}
	for _, r := range text {
		if r < 0x20 || r >= 0x7f && r < 0xa0 || r == 0x2028 || r == 0x2029 {
			return refuse(group.ErrInvalidArgument, "%s %.40q has the control character %U: use printable characters", field, text, r)
		}
	}
	return nil
}

func checkSize(field string, b []byte, limit int) error {
	if len(b) > limit {
		return refuse(group.ErrInvalidArgument, "%s has %d bytes: give at most %d", field, len(b), limit)
	}
	return nil
}

func checkReplicas(n int) error {
	if n < 1 || n > MaxReplicas {
		return refuse(group.ErrInvalidArgument, "replicas is %d: give 1 to %d", n, MaxReplicas)
	}
	return nil
}

func checkID[T ~uint64](field string, v T) error {
	if v == 0 {
		return refuse(group.ErrInvalidArgument, "%s is zero: give an identifier", field)
	}
	return nil
}

// checkNodes requires 1 to MaxReplicas different nodes, and a preferred leader that is one
// of them or 0.
func checkNodes(nodes []ident.NodeID, preferred ident.NodeID) error {
	if len(nodes) < 1 || len(nodes) > MaxReplicas {
		return refuse(group.ErrInvalidArgument, "members are %d nodes: give 1 to %d", len(nodes), MaxReplicas)
	}
	for i, node := range nodes {
		if node == 0 || slices.Contains(nodes[:i], node) {
			return refuse(group.ErrInvalidArgument, "members have node %s twice, or it is zero: give different nodes", node)
		}
	}
	if preferred != 0 && !slices.Contains(nodes, preferred) {
		return refuse(group.ErrInvalidArgument, "preferred leader %s is not among the members: give one of them, or none", preferred)
	}
	return nil
}

// checkMembers requires 1 to MaxMembers different members.
func checkMembers(field string, members []Member) error {
	if len(members) < 1 || len(members) > MaxMembers {
		return refuse(group.ErrInvalidArgument, "%s are %d: give 1 to %d", field, len(members), MaxMembers)
	}
	for i, m := range members {
		if m.ID == 0 || m.Node == 0 || m.ID > maxNumber || slices.ContainsFunc(members[:i], func(o Member) bool { return o.ID == m.ID }) {
			return refuse(group.ErrInvalidArgument, "%s have member %s on node %s, which repeats or is no identifier: give each member once", field, m.ID, m.Node)
		}
	}
	return nil
}

func checkState(field string, s placement.State) error {
	if !s.Valid() {
		return refuse(group.ErrInvalidArgument, "%s is %d: give a known state", field, uint8(s))
	}
	return nil
}

// CheckLabels checks labels before they are converted to [placement.Labels].
func CheckLabels(labels map[string]string) error {
	if len(labels) > MaxLabels {
		return refuse(group.ErrInvalidArgument, "there are %d labels: give at most %d", len(labels), MaxLabels)
	}
	for _, one := range sortedSettings(labels) { // sorted, so that all replicas return the same error
		if err := cmp.Or(checkName("label", one.key), checkText("value of label "+one.key, one.value, MaxName)); err != nil {
			return err
		}
	}
	return nil
}

// CheckNodeLabels is CheckLabels for the labels of a node, which must not have the zone.
func CheckNodeLabels(labels map[string]string) error {
	if _, ok := labels[placement.ZoneLabel]; ok {
		return refuse(group.ErrInvalidArgument, "a label is named %s, which always stands for the zone of a node: leave it out", placement.ZoneLabel)
	}
	return CheckLabels(labels)
}

func checkNodeLabels(l placement.Labels) error {
	return cmp.Or(checkEncoding(l), CheckNodeLabels(l.Map()))
}

// Check returns an error if l has too many or too long labels.
func (l *Labels) Check() error {
	return cmp.Or(checkEncoding(l.Require), checkEncoding(l.PreferLeader), CheckLabels(l.Require.Map()), CheckLabels(l.PreferLeader.Map()))
}

// checkEncoding refuses labels that placement.LabelsOf did not make.
func checkEncoding(l placement.Labels) error {
	if placement.LabelsOf(l.Map()) != l {
		return refuse(group.ErrInvalidArgument, "labels %.40q are not encoded as they should be: use placement.LabelsOf", string(l))
	}
	return nil
}

func checkWeight(w int) error {
	if w < 1 || w > placement.MaxWeight {
		return refuse(group.ErrInvalidArgument, "weight is %d: give 1 to %d", w, placement.MaxWeight)
	}
	return nil
}
