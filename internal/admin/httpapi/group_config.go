package httpapi

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/quote"
)

// A setting is a field of group.Config. All are durations or integers.
type setting struct{ name, field, doc string }

var settings = []setting{
	{"heartbeat_interval", "HeartbeatInterval", "how often the leader contacts followers that need it"},
	{"election_timeout", "ElectionTimeout", "how long a follower waits for its leader, up to twice as long"},
	{"sleep_after", "SleepAfter", "idle time before the group sleeps; negative: never"},
	{"unload_after", "UnloadAfter", "time asleep before the group leaves the memory; negative: never"},
	{"lease_drift", "LeaseDrift", "clock drift that a lease allows; 0: no lease"},
	{"session_ttl", "SessionTTL", "how long the group remembers which commands were applied"},
	{"max_sessions", "MaxSessions", "how many calling nodes the group remembers"},
	{"max_command_bytes", "MaxCommandBytes", "size limit of a command"},
	{"snapshot_factor", "SnapshotFactor", "log growth before a snapshot, in multiples of the last one's size"},
	{"snapshot_least", "SnapshotLeast", "least log growth before a snapshot, in bytes"},
	{"snapshot_most", "SnapshotMost", "most log growth before a snapshot, in bytes"},
}

func (s setting) in(c *group.Config) reflect.Value {
	return reflect.ValueOf(c).Elem().FieldByName(s.field)
}

// set parses a value. An empty one restores the default.
func (s setting) set(c *group.Config, text string) (err error) {
	field, want := s.in(c), "an integer such as 1000"
	var n int64
	switch {
	case text == "":
	case field.Type() == reflect.TypeFor[time.Duration]():
		var d time.Duration
		d, err = time.ParseDuration(text)
		n, want = int64(d), "a duration such as 500ms or 2m"
	default:
		n, err = strconv.ParseInt(text, 10, field.Type().Bits())
	}
	if err != nil {
		return newError(KindInvalid, "use "+want, fmt.Sprintf("%s is %q", s.name, quote.Short(text, maxQuoted)))
	}
	field.SetInt(n)
	return nil
}

// ConfigBody has new values for settings, by name.
type ConfigBody struct {
	Values map[string]string `json:"values"`
}

func (b ConfigBody) applyTo(c *group.Config) error {
	for _, name := range slices.Sorted(maps.Keys(b.Values)) {
		i := slices.IndexFunc(settings, func(s setting) bool { return s.name == name })
		if i < 0 {
			var names []string
			for _, s := range settings {
				names = append(names, s.name)
			}
			return newError(KindInvalid, "use one of "+strings.Join(names, ", "), fmt.Sprintf("no setting is named %q", quote.Short(name, maxQuoted)))
		}
		if err := settings[i].set(c, b.Values[name]); err != nil {
			return err
		}
	}
	return nil
}

func checkConfig(_ string, b ConfigBody) error {
	if len(b.Values) == 0 {
		return newError(KindInvalid, `give them as {"values": {"sleep_after": "1m"}}; an empty value restores the default`, "values has no setting to change")
	}
	return b.applyTo(new(group.Config))
}

// withSettingNames rewrites an error about a group.Config for those who know the settings by their names.
func withSettingNames(text string) string {
	pairs := []string{"group: Config.", ""}
	for _, s := range settings {
		pairs = append(pairs, s.field, s.name)
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// Edit changes the settings that the body names, and validates the result.
func (b ConfigBody) Edit(c *group.Config) error {
	if err := b.applyTo(c); err != nil {
		return err
	}
	if err := c.Validate(); err != nil {
		what, remedy, _ := strings.Cut(withSettingNames(err.Error()), ": ")
		return newError(KindInvalid, remedy, what)
	}
	return nil
}

func (s *Server) groupConfig(w http.ResponseWriter, r *http.Request) error {
	name, err := groupOf(r)
	if err != nil {
		return err
	}
	own, err := s.node.GroupConfig(r.Context(), name)
	if err != nil {
		return err
	}
	now, usual := own.WithDefaults(), group.Config{}.WithDefaults()
	var all []view.GroupSetting
	for _, one := range settings {
		all = append(all, view.GroupSetting{Name: one.name, Value: fmt.Sprint(one.in(&now)), Default: fmt.Sprint(one.in(&usual)), Set: !one.in(&own).IsZero(), Doc: one.doc})
	}
	return writeJSON(w, all)
}

// GroupConfig returns the settings of a group.
func (c *Client) GroupConfig(ctx context.Context, name string) ([]view.GroupSetting, error) {
	return fetch[[]view.GroupSetting](ctx, c, request{route: routeConfig, thing: name})
}
