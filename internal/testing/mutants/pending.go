package mutants

// pendingMutants are bugs of what commands ask their group for: timers, effects, and its end.
var pendingMutants = []Mutant{
	{
		Name: "timer-fires-early", Hazard: 58, File: "internal/state/timers/timers.go",
		Old: "if next.At > now ||", New: "if next.At > now+1e8 ||",
		CaughtBy: simulated,
	},
	{
		Name: "timer-fires-again", Hazard: 58, File: "internal/state/rsm/apply.go",
		Old: "schedule.Advance(c, t, s.Time)", New: "if next := t.Following(s.Time); next != nil {\n_ = c.SetTimer(next)\n}",
		CaughtBy: simulated,
	},
	{
		Name: "replaced-timer-fires", Hazard: 58, File: "internal/state/timers/timers.go",
		Old: "if t.Get(next.Operation, next.Key) == next &&", New: "if t.Get(next.Operation, next.Key) != nil &&",
		CaughtBy: simulated,
	},
	{
		Name: "timers-by-the-clock-of-each-member", Hazard: 58, File: "internal/replica/engine/applier/entry.go",
		Old: "wasObject, cut :=",
		New: "if a.state.Timers.Len() > 0 {\n\t\ta.state.Time = max(a.state.Time, a.node.Exec.Now().UnixNano())\n\t}\n" +
			"\twasObject, cut :=",
		CaughtBy: simulated,
	},
	{
		Name: "snapshot-without-timers", Hazard: 58, File: "internal/state/rsm/schedule/section.go",
		Old: "return set, effects, nil", New: "return timers.Timers{}, effects, nil",
		CaughtBy: simulated,
	},
	{
		Name: "sleeping-group-forgets-its-timers", Hazard: 58, File: "internal/replica/engine/pace.go",
		Old: "return min(m.stay.unloadAt, m.loop.now()+m.nap())", New: "",
		CaughtBy: simulated,
	},
	{
		Name: "effects-of-uncommitted-entries", Hazard: 59, File: "consensus/output.go",
		Old: "lo, hi := c.handed+1, c.state.Commit+1", New: "lo, hi := c.handed+1, c.log.last+1",
		CaughtBy: simulated,
	},
	{
		Name: "effect-lost-with-its-leader", Hazard: 59, File: "internal/replica/effects/table.go",
		Old: "\tfor _, e := range t.pending.Ordered() {\n\t\tt.start(g, e, former)\n\t}\n", New: "",
		CaughtBy: simulated,
	},
	{
		Name: "effect-tried-once", Hazard: 59, File: "internal/replica/effects/table.go",
		Old: "callUnloaded(action)\n\t\tif err == nil {", New: "callUnloaded(action)\n\t\tif true {",
		CaughtBy: simulated,
	},
	{
		Name: "effects-before-the-state-is-complete", Hazard: 59, File: "internal/replica/engine/apply.go",
		Old: "ok && applied == m.core.Term() {\n\t\t\tterm = applied", New: "ok && applied > 0 {\n\t\t\tterm = m.core.Term()",
		CaughtBy: simulated,
	},
	{
		Name: "effect-id-used-again", Hazard: 59, File: "internal/state/rsm/outbox.go",
		Old: "= added.Number, c.index, c.effectNumber(action, key)", New: "= added.Number, 1, uint64(s.Effects.Len())+1",
		CaughtBy: simulated,
	},
	{
		Name: "canceled-effect-goes-on", Hazard: 59, File: "internal/replica/effects/table.go",
		Old: "r := t.runs[e.Number]; r != nil {", New: "r := t.runs[e.Number]; false {",
		CaughtBy: simulated,
	},
	{
		Name: "ended-group-fires-timers", Hazard: 60, File: "internal/state/rsm/outbox.go",
		Old: "\tc.state.Timers = timers.Timers{} // they do not fire any more\n", New: "",
		CaughtBy: simulated,
	},
}
