package sim

import (
	"fmt"
	"runtime/debug"
)

// Invariant names something that must hold after every step.
type Invariant string

// The invariants, in the words that reports use.
const (
	OneLeader    Invariant = "one leader a term"
	OneVote      Invariant = "one vote a term"
	Elected      Invariant = "a leader has the votes of a quorum"
	Leased       Invariant = "a lease keeps others from leading"
	Matching     Invariant = "logs match"
	Completeness Invariant = "a new leader has all that was committed"
	Durable      Invariant = "what is committed is on the disks of a quorum"
	Promised     Invariant = "what was answered is on the disk"
	Covered      Invariant = "a log is given up only behind a durable snapshot"
	Forward      Invariant = "terms and commits only grow"
	Overlap      Invariant = "configurations change one at a time and overlap"
	Agreement    Invariant = "members apply the same"
	Once         Invariant = "a command is applied once"
	Kept         Invariant = "an acknowledged command stays"
	Refused      Invariant = "a refused command is not applied"
	Timely       Invariant = "one wrong clock moves no group's time"
	Alike        Invariant = "snapshots are the state at their index"
	Fresh        Invariant = "a read sees what was acknowledged before"
	Apart        Invariant = "groups and incarnations stay apart"
	Within       Invariant = "a member's own state is sound"
	Bounded      Invariant = "queues stay within their bounds"
	Recovers     Invariant = "a disk gives back what was durable"
	Starts       Invariant = "a node starts on a sound disk"
	Punctual     Invariant = "timers fire once, in order and on time"
	Acted        Invariant = "an effect runs for what is committed, until it succeeds"
	Ended        Invariant = "a group that has ended applies nothing more"
	Heals        Invariant = "everything heals"
	Watched      Invariant = "a watcher sees no older state after a newer one, and gets the last"
	OneFleet     Invariant = "there is one fleet"
	Limited      Invariant = "moves keep to what operators asked for"
	OneCatalog   Invariant = "there is one catalog"
	Whole        Invariant = "a backup has what was acknowledged before it"
	Restored     Invariant = "a restore brings back all groups, and none acts before"
	Undone       Invariant = "a command that fails or is not committed leaves nothing"
	Carried      Invariant = "a build keeps the fields that it does not know"
	Serial       Invariant = "transactions are strictly serializable, and messages arrive once"
	StepsBack    Invariant = "only a node that is slower than its peers leads nothing, until it is well"
	Operated     Invariant = "what an operator has done holds"
	Erased       Invariant = "a complete erase leaves nothing old on any disk"
	Replaced     Invariant = "machines come and go without an operator"
	Drains       Invariant = "a node that stops hands over its replicas if it has time and room"
	Released     Invariant = "a node that has left is neither listed nor needed"
	Serves       Invariant = "only a fault fails a call through a ready node"
	Retired      Invariant = "a group that was replaced stays replaced"
	Newest       Invariant = "a name belongs to its newest life"
	Listed       Invariant = "a listing is complete or fails"
	Unique       Invariant = "a unique key is given once, or the duplicate is reported"
	Reported     Invariant = "the status reports a record without replicas"
	Versioned    Invariant = "the cluster version never falls"
	Replays      Invariant = "a plan gives one run"
)

// Violation describes what did not hold, and when.
type Violation struct {
	Invariant Invariant
	Detail    string
	Step      int64
	At        int64 // simulated nanoseconds
}

func (v *Violation) Error() string {
	return fmt.Sprintf("%s: %s (step %d, %.3f s)", v.Invariant, v.Detail, v.Step, float64(v.At)/1e9)
}

// violate records the first violation. The run ends after the current step.
func (w *world) violate(i Invariant, format string, args ...any) {
	if w.failure == nil {
		if w.plan.Log != nil {
			w.logf("%s: "+format+"\n%s", append(append([]any{i}, args...), debug.Stack())...)
		}
		w.failure = &Violation{i, fmt.Sprintf(format, args...), w.result.Steps, w.now}
	}
}
