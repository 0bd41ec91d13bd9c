package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
)

// An operator pauses and resumes moves, changes limits, and asks about balance.
// fleet_limits.go checks that the catalog's decisions respect this.

// rule is a limit of balancing, with valid and invalid values.
type rule struct {
	name        string
	least, most int64 // the values that operators set here; for a duration in milliseconds
	time        bool
	wrong       []string
	// stays: the fleet recovers even if nobody resets the limit.
	stays bool
}

var rules = []rule{
	{name: "moves", most: 3, wrong: []string{"-1", "10001", "two"}, stays: true},
	{name: "transfers", least: 1, most: 4, wrong: []string{"0", "1001"}, stays: true},
	{name: "snapshots_in", least: 1, most: 2, wrong: []string{"0", "1001"}, stays: true},
	{name: "snapshots_out", least: 1, most: 2, wrong: []string{"0", "1e9"}, stays: true},
	{name: "stabilization_window", most: 3000, time: true, wrong: []string{"-1s", "25h", "3"}},
	{name: "stabilization_max", most: 10_000, time: true, wrong: []string{"-1ns", "24h1ns"}},
	{name: "purge_after", least: 2000, most: 40_000, time: true, wrong: []string{"999ms", "8761h"}},
	{name: "forget_after", least: 2000, most: 40_000, time: true, wrong: []string{"999ms", "8761h"}},
	{name: "observers", most: 3, wrong: []string{"-1", "101"}},
	{name: "trust_after", most: 5000, time: true, wrong: []string{"-5s", "48h"}},
	{name: "safety_hold_percent", most: 100, wrong: []string{"-1", "101", "20%"}},
	{name: "cooldown", most: 30_000, time: true, wrong: []string{"-1s", "24h1s"}},
	{name: "stuck_after", least: 1000, most: 60_000, time: true, wrong: []string{"0s", "forever"}},
	{name: "tolerance_percent", least: 1, most: 100, wrong: []string{"0", "101"}},
	{name: "max_per_zone", most: 31, wrong: []string{"-1", "32"}},
	{name: "large_kib", least: 1, most: 4, wrong: []string{"0", "1MiB"}},
	{name: "hot_calls", least: 1, most: 4, wrong: []string{"0", "0.5"}},
	{name: "partners", most: 3, wrong: []string{"-1", "1001"}, stays: true},
}

// anyRule draws a limit. The last one has an effect only in large fleets, which get it half of the time.
func (f *fleetRun) anyRule() *rule {
	last := len(rules) - 1
	if f.plan.Size.Nodes > 9 && f.chance(50) {
		return &rules[last]
	}
	return &rules[f.random.IntN(last)]
}

// wish is a setting that an operator has asked for.
type wish struct {
	key, by string // the key of the setting, and who asked for a pause
	value   string // empty: the default, or no pause
}

// balancing records what operators asked for.
type balancing struct {
	asked  []wish
	groups []groupSetting // asked for
	count  int
}

// unique returns a valid value of a limit, if possible one that was not used before.
func (f *fleetRun) unique(r *rule) string {
	f.balancing.count++
	v := r.least + f.random.Int64N(r.most-r.least+1)
	if r.time {
		return (time.Duration(v)*time.Millisecond + time.Duration(f.balancing.count)).String()
	}
	return fmt.Sprint(v)
}

// wishes records what operators ask for. A wish for the current value may come true without
// a change.
func (f *fleetRun) wishes(wished ...wish) {
	f.balancing.asked = append(f.balancing.asked, wished...)
	h := &f.catalog.held
	for _, w := range wished {
		if w.by == "" && h.settings[w.key] == w.value {
			h.decided = append(h.decided, w)
		}
	}
}

func (f *fleetRun) balance() {
	m := f.anyServing()
	if m == nil {
		return
	}
	switch f.random.IntN(12) {
	case 0, 1:
		f.pauseMoves(m)
	case 2:
		f.resumeMoves(m)
	case 3, 4:
		f.setLimits(m)
	case 5:
		f.setWrongLimits(m)
	default:
		f.askAbout(m)
	}
}

// pauseMoves pauses all moves, and mostly resumes them later.
func (f *fleetRun) pauseMoves(m *machine) {
	f.balancing.count++
	by := fmt.Sprintf("operator %d", f.balancing.count)
	if f.chance(10) {
		by = strings.Repeat("x", 501)
		f.act(m, func(ctx context.Context, api *fleet.Node) {
			f.mustRefuse("a pause by a name of 501 bytes", api.Pause(ctx, by, ""))
		}, func() {})
		return
	}
	f.wishes(wish{key: pauseKey, by: by, value: "pause"})
	f.act(m, func(ctx context.Context, api *fleet.Node) {
		err := api.Pause(ctx, by, "to look at it")
		f.logf("pause moves through node %d as %s: %v", m.node.id, by, err)
		if err == nil {
			f.result.Counts["pauses"]++
			f.mustHaveDecided(wish{key: pauseKey, by: by, value: "pause"})
		}
	}, func() {})
	if f.chance(70) {
		f.after(time.Duration(f.about(15*time.Second)), func() {
			if m := f.anyServing(); m != nil && !f.healing {
				f.resumeMoves(m)
			}
		})
	}
}

func (f *fleetRun) resumeMoves(m *machine) {
	f.act(m, func(ctx context.Context, api *fleet.Node) {
		f.logf("resume moves through node %d: %v", m.node.id, api.Resume(ctx, "operator"))
	}, func() {})
}

// setLimits changes some limits, or resets them.
func (f *fleetRun) setLimits(m *machine) {
	values := make(map[string]string)
	var wished []wish
	for range 1 + f.random.IntN(3) {
		r := f.anyRule()
		if _, twice := values[r.name]; twice {
			continue
		}
		value := ""
		if f.chance(80) {
			value = f.unique(r)
		}
		values[r.name] = value
		wished = append(wished, wish{key: limitKey + r.name, value: value})
	}
	f.wishes(wished...)
	f.act(m, func(ctx context.Context, api *fleet.Node) {
		err := api.SetLimits(ctx, values)
		f.logf("set limits %v through node %d: %v", values, m.node.id, err)
		switch {
		case err == nil:
			f.result.Counts["limits set"]++
			f.mustHaveDecided(wished...)
		case errors.Is(err, group.ErrInvalidArgument):
			f.violate(Limited, "the limits %v are refused: %v", values, err)
		}
	}, func() {})
}

// allowOneMove sets the limit of moves to 1 as soon as that is possible.
func (f *fleetRun) allowOneMove() {
	if f.catalog.held.moves == 1 {
		return
	}
	f.wishes(wish{key: limitKey + "moves", value: "1"})
	f.actAnywhere(func(ctx context.Context, api *fleet.Node) {
		f.logf("allow one move: %v", api.SetLimits(ctx, map[string]string{"moves": "1"}))
	})
	f.after(time.Second, f.allowOneMove)
}

// setWrongLimits sets an invalid limit together with valid ones. All of them must be
// refused.
func (f *fleetRun) setWrongLimits(m *machine) {
	values := make(map[string]string)
	for range f.random.IntN(3) {
		r := f.anyRule()
		values[r.name] = f.unique(r)
	}
	wrong := f.anyRule()
	switch f.random.IntN(4) {
	case 0:
		values[pick(f.random, "nonsense", "", "pause", "Moves", "limit.moves")] = "1"
	default:
		values[wrong.name] = wrong.wrong[f.random.IntN(len(wrong.wrong))]
	}
	f.act(m, func(ctx context.Context, api *fleet.Node) {
		f.mustRefuse(fmt.Sprintf("the limits %v", values), api.SetLimits(ctx, values))
	}, func() {})
}

// mustRefuse checks that an invalid request was refused.
func (f *fleetRun) mustRefuse(what string, err error) {
	f.result.Checked++
	if err == nil {
		f.violate(Limited, "%s: nobody refuses that", what)
		return
	}
	if errors.Is(err, group.ErrInvalidArgument) {
		f.result.Counts["limits refused"]++
	}
}

// resumeBalance resumes moves and resets the limits that would keep the fleet from
// recovering, until it has worked.
func (f *fleetRun) resumeBalance() {
	settings := f.catalog.machine.Settings()
	values := make(map[string]string)
	for i := range rules {
		if _, set := settings[limitKey+rules[i].name]; set && !rules[i].stays {
			values[rules[i].name] = ""
			f.wishes(wish{key: limitKey + rules[i].name})
		}
	}
	m := f.anyServing()
	if _, paused := settings[pauseKey]; paused && m != nil {
		f.resumeMoves(m)
	}
	if len(values) > 0 && m != nil {
		f.act(m, func(ctx context.Context, api *fleet.Node) {
			f.logf("take back limits through node %d: %v", m.node.id, api.SetLimits(ctx, values))
		}, func() {})
	}
	if f.plan.Faults&Balance != 0 {
		f.after(5*time.Second, f.resumeBalance)
	}
}

// holdOf describes what operators have set that keeps the fleet from recovering.
func (f *fleetRun) holdOf() string {
	settings := f.catalog.machine.Settings()
	if _, paused := settings[pauseKey]; paused {
		return "moves are paused"
	}
	if i := slices.IndexFunc(rules, func(r rule) bool { return !r.stays && settings[limitKey+r.name] != "" }); i >= 0 {
		return fmt.Sprintf("the limit %s is %s", rules[i].name, settings[limitKey+rules[i].name])
	}
	return ""
}
