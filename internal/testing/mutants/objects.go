package mutants

// Only one entry of an object is under way, and members ignore a result that does not follow the entry that it was computed from. So a leader that
// evaluates too early does no harm by itself: such a bug also needs anyBase.
var anyBase = &Patch{"internal/state/rsm/apply.go", Change{"void := r.Evaluated && r.Base != s.Index", "void := r.Evaluated && r.Base > s.Index"}}

// keepsResult lets an object keep the state that its last evaluation led to, which may never be committed, until the next entry is applied.
var keepsResult = Change{"\tdone := e.Evaluation\n", "if s.Object != nil {\ns.Object.Forget()\n*s.view() = *s.Object.Decode(s.Type, e.Data())\n}\ndone := e.Evaluation\n"}

const (
	objectsHold = "./internal/testing/sim -run ^TestHazard160_"
	awaitsLog   = "max(m.handedOver, m.appliedAt) < m.core.LastIndex()"
)

// objectMutants are bugs of groups whose log holds results.
var objectMutants = []Mutant{
	{
		Name: "object-evaluated-before-the-log-is-applied", Hazard: 160, File: "internal/replica/engine/evaluate.go", With: anyBase,
		Old: awaitsLog, New: awaitsLog + " && m.inflight.Len() > 0", CaughtBy: objectsHold,
	},
	{
		Name: "object-result-counts-on-another-base", Hazard: 161, File: "internal/replica/engine/evaluate.go", With: anyBase,
		Old: awaitsLog, New: "max(m.handedOver, m.appliedAt)+1 < m.core.LastIndex()", CaughtBy: objectsHold,
	},
	{
		// There is no pipeline. The nearest bug: the next evaluation continues from one whose entry was refused or lost.
		Name: "object-continues-from-a-refused-result", Hazard: 162, File: "internal/state/rsm/evaluate.go",
		Old: "\te.open(data)\n", New: "if s.Object != nil && len(data) > 0 {\ndata, _ = s.view().Typed.AppendObject(nil)\n}\ne.open(data)\n",
		Also: []Change{keepsResult}, CaughtBy: "./internal/state/rsm -run ^TestHazard161_163_",
	},
	{
		// A retry waits until the entry under way is applied. The nearest bug: it shares an entry with the first attempt.
		Name: "object-runs-a-retry-beside-the-first-run", Hazard: 163, File: "internal/state/rsm/session/claims.go",
		Old: "slot == c.first || c.others[slot] || ", New: "", CaughtBy: "./internal/state/rsm -run ^TestHazard161_163_",
	},
	{
		Name: "object-answers-an-error-before-its-commit", Hazard: 164, File: "internal/replica/engine/evaluate.go",
		Old: "\tn := done.Items\n",
		New: `	n := done.Items
	for i := range q.Waiting()[:n] {
		if run := done.Runs[done.Timers+i]; run.Err != nil {
			q.Waiting()[i].Done(protocol.EncodeResult(nil, nil, run.Err), nil)
			q.Waiting()[i].Done = func([]byte, error) {}
		}
	}
`,
		CaughtBy: objectsHold,
	},
	{
		Name: "object-snapshot-has-an-uncommitted-state", Hazard: 165, File: "internal/state/rsm/evaluate.go",
		Old: keepsResult.Old, New: keepsResult.New,
		With:     &Patch{"internal/state/rsm/snapshot.go", Change{"if data := s.Object.Data(); len(data) > 0 {", "if data := s.Object.Data(); len(data) > 0 {\ndata, _ = s.view().Typed.AppendObject(nil)"}},
		CaughtBy: "./internal/state/rsm -run ^TestHazard161_163_165_",
	},
	{
		Name: "object-query-reads-an-uncommitted-state", Hazard: 166, File: "internal/state/rsm/evaluate.go",
		Old: keepsResult.Old, New: keepsResult.New, CaughtBy: objectsHold,
	},
	{
		// The leader forgets the timer, and the entry does not say so.
		Name: "object-timer-fires-on-two-leaders", Hazard: 167, File: "internal/state/rsm/schedule/stage.go",
		Old: "\t\tnext := Advance(", New: "\t\td.State.Timers.Cancel(t.Operation, t.Key)\n\t\tnext := Advance(",
		CaughtBy: objectsHold,
	},
	{
		Name: "object-keeps-the-change-of-a-failed-command", Hazard: 168, File: "internal/state/rsm/trial/run.go",
		Old: "\t\treturn nil, t.failure(err)", New: "t.data, _ = work.Typed.AppendObject(nil)\nreturn nil, t.failure(err)", CaughtBy: objectsHold,
	},
	{
		Name: "object-keeps-the-requests-of-a-failed-command", Hazard: 168, File: "internal/state/rsm/trial/run.go",
		Old: "run.Result = nil\n\t\tt.RollBack(before)\n", New: "run.Result = nil\n", CaughtBy: "./internal/state/rsm -run ^TestHazard168_",
	},
	{
		Name: "object-is-asked-for-the-checksum-of-its-machine", Hazard: 57, File: "internal/replica/engine/applier/checksum.go", Level: ByTest,
		Old: "if a.state.IsObject() {\n\t\treturn // since", New: "if a.state.IsObject() && index == 0 {\n\t\treturn // since",
		Why: "few seeds ask for a checksum in the entry that makes a group an object", CaughtBy: "./internal/replica/engine -run ^TestTheEntryThatMakesAnObject",
	},
	{
		Name: "object-loses-the-field-of-another-build", Hazard: 169, File: "group/object.go",
		Old: "\tm.drift = found\n", New: "", CaughtBy: "./internal/testing/sim -run ^TestHazard169_FieldsOf",
	},
}
