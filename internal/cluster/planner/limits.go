package planner

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// ErrInvalid is returned for a limit that does not exist or a value that it cannot have.
var ErrInvalid = errors.New("planner: invalid limit")

// Limits bound what the planner does. The table limits below says what each one means. The
// catalog's settings override the configuration of the node that leads the catalog.
type Limits struct {
	PurgeAfter          time.Duration
	ForgetAfter         time.Duration
	Observers           int // all other nodes if there are fewer
	TrustAfter          time.Duration
	StabilizationWindow time.Duration
	StabilizationMax    time.Duration
	SafetyHoldPercent   int
	Moves               int // 0: see MovesFor
	Cooldown            time.Duration
	StuckAfter          time.Duration
	Transfers           int
	SnapshotsIn         int
	SnapshotsOut        int
	TolerancePercent    int
	MaxPerZone          int // 0: see placement.Policy
	Partners            int // 0: any nodes may share groups
	LargeKiB            int
	HotCalls            int

	// These say that an operator has set the limit of that name. Otherwise small groups may exceed it.
	FixedTransfers, FixedSnapshotsIn, FixedSnapshotsOut bool
}

// Defaults returns the limits that apply if nobody sets any.
func Defaults() Limits {
	return Limits{
		PurgeAfter: 10 * time.Minute, ForgetAfter: 24 * time.Hour, Observers: 2, TrustAfter: 30 * time.Second,
		StabilizationWindow: 30 * time.Second, StabilizationMax: 5 * time.Minute, SafetyHoldPercent: 20,
		Cooldown: 10 * time.Minute, StuckAfter: 10 * time.Minute, Transfers: 4,
		SnapshotsIn: 2, SnapshotsOut: 2, TolerancePercent: 5, LargeKiB: 64 << 10, HotCalls: 50,
	}
}

// MovesFor returns how many groups of any size may move at a time in a fleet of so many nodes. See pace.go for small ones.
func (l *Limits) MovesFor(nodes int) int {
	if l.Moves > 0 {
		return l.Moves
	}
	return max(4, nodes/2)
}

// TransfersFor returns how many nodes may transfer leaderships at a time, if so many have some to transfer.
func (l *Limits) TransfersFor(nodes int) int {
	if l.FixedTransfers {
		return l.Transfers
	}
	return max(l.Transfers, nodes/4)
}

// Policy returns the placement policy that results from the given limits and the catalog's settings.
func Policy(c *catalog.Machine, given Limits) placement.Policy {
	limits, _ := FromSettings(c.Settings(), given)
	return limits.policy(c.Usage())
}

func (l *Limits) policy(u *catalog.Usage) placement.Policy {
	return placement.Policy{
		TolerancePercent: l.TolerancePercent, MaxPerZone: l.MaxPerZone, Partners: l.Partners, Typical: u.Typical,
	}
}

// Sharing returns which nodes share groups, or nil if the policy does not need to know.
func Sharing(c *catalog.Machine, policy placement.Policy) *placement.Sharing {
	if policy.Partners == 0 {
		return nil
	}
	return c.Sharing()
}

// limit describes one field of Limits, so that operators can read and set it.
type limit struct {
	name, doc string
	duration  func(*Limits) *time.Duration
	number    func(*Limits) *int
	fixed     func(*Limits) *bool // set together with the limit; may be nil
	min       int64
	max       int64  // in ns if it is a duration
	zero      string // what the value 0 means
}

const day = int64(24 * time.Hour)

var limits = []limit{
	{name: "moves", doc: "groups that may move at a time", number: func(l *Limits) *int { return &l.Moves }, max: 10_000, zero: "by size and by latency"},
	{name: "transfers", doc: "leadership transfers to preferred leaders at a time; unless set, more while calls stay fast", number: func(l *Limits) *int { return &l.Transfers }, fixed: func(l *Limits) *bool { return &l.FixedTransfers }, min: 1, max: 1000},
	{name: "snapshots_in", doc: "snapshots that a node receives at a time; unless set, only large ones count", number: func(l *Limits) *int { return &l.SnapshotsIn }, fixed: func(l *Limits) *bool { return &l.FixedSnapshotsIn }, min: 1, max: 1000},
	{name: "snapshots_out", doc: "snapshots that a node sends at a time; unless set, only large ones count", number: func(l *Limits) *int { return &l.SnapshotsOut }, fixed: func(l *Limits) *bool { return &l.FixedSnapshotsOut }, min: 1, max: 1000},
	{name: "stabilization_window", doc: "how long no node must come or go before members are balanced", duration: func(l *Limits) *time.Duration { return &l.StabilizationWindow }, max: day},
	{name: "stabilization_max", doc: "balance after this time even if nodes still come and go", duration: func(l *Limits) *time.Duration { return &l.StabilizationMax }, max: day},
	{name: "purge_after", doc: "how long a node must be gone before its members are replaced", duration: func(l *Limits) *time.Duration { return &l.PurgeAfter }, min: int64(time.Second), max: 365 * day},
	{name: "forget_after", doc: "how long a node without members must be gone before it leaves the list; if it keeps nothing on disk: purge_after", duration: func(l *Limits) *time.Duration { return &l.ForgetAfter }, min: int64(time.Second), max: 365 * day},
	{name: "observers", doc: "how many other nodes must miss it too", number: func(l *Limits) *int { return &l.Observers }, max: 100},
	{name: "trust_after", doc: "how long a node that was gone must be back before it gets members", duration: func(l *Limits) *time.Duration { return &l.TrustAfter }, max: day},
	{name: "safety_hold_percent", doc: "if a larger part of the nodes is gone at once, only operators can start moves", number: func(l *Limits) *int { return &l.SafetyHoldPercent }, max: 100},
	{name: "cooldown", doc: "how long a group stays where it is after a move for balance", duration: func(l *Limits) *time.Duration { return &l.Cooldown }, max: day},
	{name: "stuck_after", doc: "how long a move may make no progress before it is taken back", duration: func(l *Limits) *time.Duration { return &l.StuckAfter }, min: int64(time.Second), max: day},
	{name: "tolerance_percent", doc: "how far a node may be from its quota of members or leaders", number: func(l *Limits) *int { return &l.TolerancePercent }, min: 1, max: 100},
	{name: "max_per_zone", doc: "members of one group in one zone", number: func(l *Limits) *int { return &l.MaxPerZone }, max: 31, zero: "as even as the zones allow"},
	{
		name: "partners", doc: "nodes with which each node shares groups, in a fleet of more than nine",
		number: func(l *Limits) *int { return &l.Partners }, max: 1000, zero: "any",
	},
	{name: "large_kib", doc: "from this size a group may be placed by its bytes", number: func(l *Limits) *int { return &l.LargeKiB }, min: 1, max: 1 << 30},
	{name: "hot_calls", doc: "from so many calls a second a group's leader may be placed by its load", number: func(l *Limits) *int { return &l.HotCalls }, min: 1, max: 1 << 30},
}

// withFleetDefaults returns the given limits with the defaults that the fleet got when it was created.
func withFleetDefaults(settings map[string]string, given Limits) Limits {
	partners, err := strconv.Atoi(settings[catalog.DefaultPartnersKey])
	if err == nil {
		given.Partners = partners
	}
	return given
}

// limitPrefix begins the keys of limits among the catalog's settings.
const limitPrefix = "limit."

// FromSettings returns the given limits, changed by the settings. A value that this program cannot
// read is skipped and returned as an error: a newer program may have set it.
func FromSettings(settings map[string]string, given Limits) (Limits, error) {
	given = withFleetDefaults(settings, given)
	var errs []error
	for i := range limits {
		text, set := settings[limitPrefix+limits[i].name]
		if !set {
			continue
		}
		if err := limits[i].set(&given, text); err != nil {
			errs = append(errs, err)
		}
	}
	return given, errors.Join(errs...)
}

// Changed returns the limits that the settings change, by name. Setting accepts them.
func Changed(settings map[string]string) map[string]string {
	changed := make(map[string]string)
	for _, l := range limits {
		if text, set := settings[limitPrefix+l.name]; set {
			changed[l.name] = text
		}
	}
	return changed
}

// Setting checks one limit and returns it as a setting of the catalog. An empty value restores the
// default. The error is ErrInvalid and says which values are valid.
func Setting(name, value string) (key, text string, err error) {
	for i := range limits {
		l := &limits[i]
		if l.name != name {
			continue
		}
		if value == "" {
			return limitPrefix + name, "", nil
		}
		var scratch Limits
		if err := l.set(&scratch, value); err != nil {
			return "", "", err
		}
		return limitPrefix + name, l.text(&scratch), nil
	}
	names := make([]string, len(limits))
	for i := range limits {
		names[i] = limits[i].name
	}
	return "", "", fmt.Errorf("%w: no limit is named %q: use one of %s", ErrInvalid, name, strings.Join(names, ", "))
}

// LimitInfo is one limit with its value and default.
type LimitInfo struct {
	Name, Doc string
	Value     string // in the form that Setting accepts
	Default   string // the value without a setting
	Set       bool   // whether the value comes from a setting
}

// List returns all limits in the order in which to show them.
func List(settings map[string]string, given Limits) []LimitInfo {
	given = withFleetDefaults(settings, given)
	now, _ := FromSettings(settings, given)
	out := make([]LimitInfo, len(limits))
	for i := range limits {
		l := &limits[i]
		_, set := settings[limitPrefix+l.name]
		out[i] = LimitInfo{Name: l.name, Doc: l.doc, Value: l.shown(&now), Default: l.shown(&given), Set: set}
	}
	return out
}

func (l *limit) set(to *Limits, text string) error {
	if l.duration != nil {
		d, err := time.ParseDuration(text)
		if err != nil || int64(d) < l.min || int64(d) > l.max {
			return fmt.Errorf("%w: %s is %q: give a duration from %s to %s, such as 90s", ErrInvalid, l.name, text, time.Duration(l.min), time.Duration(l.max))
		}
		*l.duration(to) = d
		return nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < l.min || n > l.max {
		return fmt.Errorf("%w: %s is %q: give a number from %d to %d", ErrInvalid, l.name, text, l.min, l.max)
	}
	*l.number(to) = int(n)
	if l.fixed != nil {
		*l.fixed(to) = true
	}
	return nil
}

func (l *limit) text(of *Limits) string {
	if l.duration != nil {
		return l.duration(of).String()
	}
	return strconv.Itoa(*l.number(of))
}

func (l *limit) shown(of *Limits) string {
	if l.zero != "" && *l.number(of) == 0 {
		return "0 (" + l.zero + ")"
	}
	return l.text(of)
}
