package httpapi

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

// The bodies of writes, and their answers. The OpenAPI description shows the names of these types, so they cannot be renamed.
type (
	NothingBody struct{}
	ForgetBody  struct {
		Force bool `json:"force"`
	}
	AddBody struct {
		Type            string          `json:"type"`
		Replicas        int             `json:"replicas"`
		Restore         bool            `json:"restore"`
		AllowDuplicates bool            `json:"allow_duplicates,omitempty"`
		Placement       group.Placement `json:"placement"`
	}
	AddGroupsBody struct {
		Groups    []string        `json:"groups"`
		Type      string          `json:"type"`
		Replicas  int             `json:"replicas"`
		Placement group.Placement `json:"placement"`
	}
	RemoveBody       struct{ Keep, Force bool } // sent as parameters
	ChangeGroupsBody struct {
		Groups    []string         `json:"groups"`
		Replicas  int              `json:"replicas"`
		Placement *group.Placement `json:"placement"`
	}
	TransferBody struct {
		To string `json:"to"`
	}
	RecoverBody struct {
		Confirm string `json:"confirm"`
	}
	SkipBody struct {
		Confirm string   `json:"confirm"`
		At      []string `json:"at"`
	}
	RecoverCatalogBody struct {
		Confirm      string `json:"confirm"`
		IgnoreSilent bool   `json:"ignore_silent_nodes"`
	}
	PauseBody struct {
		By     string `json:"by"`
		Reason string `json:"reason"`
	}
	ResumeBody struct {
		By string `json:"by"`
	}
	LimitsBody struct {
		Values map[string]string `json:"values"`
	}

	AddedAnswer struct {
		Added int `json:"added"`
	}
	EffectsAnswer struct {
		Effects int `json:"effects"`
	}
	SkipAnswer struct {
		Items int `json:"items"`
	}
	MessagesAnswer struct {
		Messages int `json:"messages"`
	}
	TimersAnswer struct {
		Timers int `json:"timers"`
	}
	EraseAnswer struct {
		Number uint64 `json:"number"`
	}
)

func checkAdd(_ string, b AddBody) error {
	if b.Replicas < 0 || b.Replicas == 0 && !b.Restore {
		return newError(KindInvalid, "use 1 or more, usually 3", fmt.Sprintf("replicas is %d", b.Replicas))
	}
	if b.Type == "" && b.Restore {
		return nil
	}
	return checkName("type", b.Type)
}

// MaxGroupsChanged is the maximum number of groups that one request adds or changes.
const MaxGroupsChanged = 1000

// String describes b for the log, however many groups it names.
func (b ChangeGroupsBody) String() string {
	text := fmt.Sprintf("%d groups, the first is %s: replicas %d", len(b.Groups), b.Groups[0], b.Replicas)
	if b.Placement != nil {
		text += fmt.Sprintf(", placement %+v", *b.Placement)
	}
	return text
}

func checkChangeGroups(_ string, b ChangeGroupsBody) error {
	if b.Replicas < 0 || b.Replicas == 0 && b.Placement == nil {
		return newError(KindInvalid, "use 1 or more, usually 3 or 5", fmt.Sprintf("replicas is %d", b.Replicas))
	}
	return checkGroups(b.Groups)
}

func checkGroups(names []string) error {
	if n := len(names); n == 0 || n > MaxGroupsChanged {
		return newError(KindInvalid, fmt.Sprintf("name 1 to %d groups", MaxGroupsChanged), fmt.Sprintf("groups has %d names", n))
	}
	for _, name := range names {
		if err := checkName("the name of a group", name); err != nil {
			return err
		}
	}
	return nil
}

func checkRecover(name string, b RecoverBody) error {
	if b.Confirm != name {
		return newError(KindRefused, "set confirm to the name of the group once you accept that it may lose acknowledged commands", fmt.Sprintf("recovering group %q is not confirmed", name))
	}
	return nil
}

func checkRecoverCatalog(_ string, b RecoverCatalogBody) error {
	if b.Confirm != "catalog" && b.Confirm != "without-copy" {
		return newError(KindRefused, `set confirm to "catalog" once you accept that the last changes of the fleet may be lost`, "recovering the catalog is not confirmed")
	}
	return nil
}

func checkPause(_ string, b PauseBody) error {
	return cmp.Or(checkNote("by", b.By), checkNote("reason", b.Reason))
}

// maxLimits is the maximum number of limits in a request.
const maxLimits = 100

func checkLimits(_ string, b LimitsBody) error {
	switch {
	case len(b.Values) == 0:
		return newError(KindInvalid, `give them as {"values": {"moves": "8"}}; an empty value restores the default`, "values has no limit to set")
	case len(b.Values) > maxLimits:
		return newError(KindInvalid, fmt.Sprintf("use at most %d", maxLimits), fmt.Sprintf("values has %d limits", len(b.Values)))
	}
	for _, name := range slices.Sorted(maps.Keys(b.Values)) {
		if err := cmp.Or(checkName("the name of a limit", name), checkNote("the value of "+name, b.Values[name])); err != nil {
			return err
		}
	}
	return nil
}

func checkFollowRule(_ string, r view.FollowRule) error {
	switch {
	case r.Type == "" && r.Prefix == "":
		return newError(KindInvalid, "give a type, a prefix or both", "the rule selects no groups")
	case r.Mode != view.FollowOn && r.Mode != view.FollowOff && r.Mode != view.FollowReset:
		return newError(KindInvalid, "use on, off or reset", fmt.Sprintf("mode is %.20q", r.Mode))
	}
	return cmp.Or(checkNote("type", r.Type), checkNote("prefix", r.Prefix))
}

func checkEffects(_ string, f view.EffectFilter) error {
	for _, field := range [][2]string{{"group", f.Group}, {"type", f.Type}, {"action", f.Action}, {"id", f.ID}} {
		if err := checkName(field[0], field[1]); err != nil && field[1] != "" {
			return err
		}
	}
	return nil
}

// KeepBody has either Default, or Keep and perhaps MaxBytes. Keep has no default, because 0 deletes the history.
type KeepBody struct {
	Keep     *float64 `json:"keep_seconds,omitempty"`
	MaxBytes int64    `json:"max_bytes,omitempty"`
	Default  bool     `json:"default,omitempty"`
}

func checkKeep(_ string, b KeepBody) error {
	switch {
	case b.Default == (b.Keep != nil), b.MaxBytes != 0 && (b.Default || *b.Keep == 0):
		return newError(KindInvalid, "give a window, perhaps with a limit of bytes; or only a window of 0; or only default", "the policy is incomplete or contradicts itself")
	case !b.Default && *b.Keep != 0 && (*b.Keep < 1 || *b.Keep > 1e9): // it must not be rounded to 0, or overflow
		return newError(KindInvalid, "give 1s to 10 years", fmt.Sprintf("history cannot be kept for %v seconds", *b.Keep))
	}
	return nil
}

// DropHistoryBody selects objects. Without a prefix, it selects all.
type DropHistoryBody struct {
	Prefix string `json:"prefix,omitempty"`
}

// DroppedAnswer says how many objects have dropped their history.
type DroppedAnswer struct {
	Objects int `json:"objects"`
}
