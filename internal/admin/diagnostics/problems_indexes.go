package diagnostics

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/cluster/indexes"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/replica/effects"
)

// Everybody who may see the fleet sees these problems, so they name no key.

const (
	// indexPatience is how long a change may wait for its index, and how long the work on an index may fail, before that is reported.
	indexPatience = 30 * time.Second
	// deployTime is how long builds may differ about an index. A deploy that asks doctor before each node must get through.
	deployTime = 10 * time.Minute
)

// indexProblems are the same on all nodes, so only the catalog's leader reports them.
func (in *Inspector) indexProblems() (out []view.Problem) {
	all := in.Indexes.Describe()
	if info, _ := in.Directory.Info(in.Catalog.Group()); info.Leader == in.ID {
		for i := range all {
			out = append(out, in.problemsOfIndex(&all[i])...)
		}
	}
	return append(out, in.lagProblems(all)...)
}

func (in *Inspector) problemsOfIndex(x *view.GlobalIndex) (out []view.Problem) {
	which, now := quote.Shell(x.Type)+" "+quote.Shell(x.Name), in.Exec.Now()
	add := func(kind string, since time.Time, reason, remedy, command string) {
		out = append(out, view.Problem{Kind: kind, Thing: x.Type + "/" + x.Name, Since: since.UTC(), Reason: reason, Remedy: remedy + command, Command: command})
	}
	if x.Duplicates > 0 {
		add(view.ProblemIndexDuplicates, time.Time{}, fmt.Sprintf("the unique global index has %s in several rows, so lookups fail", count(x.Duplicates, "key")),
			"change or delete all but one row of each key; to list them with a token that may read states: ", "fleetctl index duplicates "+which)
	}
	trouble := in.Indexes.TroubleOf(x.Type, x.Name)
	if !trouble.Failing.IsZero() && now.Sub(trouble.Failing) > indexPatience {
		add("global_index_stuck", trouble.Failing, fmt.Sprintf("the global index is %s, and makes no progress: %s", x.State, quote.Shorten(firstLine(trouble.Failure.Error()), 500)),
			"fix the cause, and the work goes on by itself; to follow it: ", "fleetctl index ls")
	}
	switch {
	case x.Unique && x.State != view.IndexDropping && len(x.Declared)+len(x.Differing) == 0 && trouble.Abandoned:
		add("global_index_unknown", time.Time{}, "no node has the unique global index in its build, so the rows that it covers cannot be changed",
			"deploy a build that has the index, or give up its guarantee: ", "fleetctl index drop "+which)
	case x.State == view.IndexInterrupted:
		out = append(out, in.interruptions(func(i *indexes.Interruption) bool {
			return i.Type == x.Type && i.Index == x.Name
		})...)
	case !trouble.Split.IsZero() && now.Sub(trouble.Split) > deployTime:
		var parts []string
		for _, part := range []struct {
			what  string
			nodes []string
		}{{"declared on ", x.Declared}, {"different on ", x.Differing}, {"missing on ", x.Lacking}} {
			if len(part.nodes) > 0 {
				parts = append(parts, part.what+first(part.nodes, maxAlike))
			}
		}
		add("global_index_differs", trouble.Split, fmt.Sprintf("builds have differed about the global index for over %s: it is %s", span(deployTime), strings.Join(parts, "; ")),
			"finish the deploy or roll it back, since the fleet adds, changes or drops an index only when all nodes agree; see ", "fleetctl index ls")
	}
	return out
}

// interruptions returns a problem for each selected index that the builds keep from serving.
func (in *Inspector) interruptions(selects func(*indexes.Interruption) bool) (out []view.Problem) {
	for _, i := range in.Indexes.Interruptions() {
		if selects(&i) {
			out = append(out, view.Problem{
				Kind: view.ProblemIndexInterrupted, Thing: i.Type + "/" + i.Index, Remedy: i.Remedy,
				Reason: fmt.Sprintf("global index %q of type %q cannot serve all calls: %s", i.Index, i.Type, i.Reason),
			})
		}
	}
	return out
}

// lagProblems stand for the effects that send changes to the indexes. The rows of a large object may take long while an index is built.
func (in *Inspector) lagProblems(all []view.GlobalIndex) (out []view.Problem) {
	lags := in.Indexes.Lags()
	for _, typeName := range slices.Sorted(maps.Keys(lags)) {
		builds := slices.ContainsFunc(all, func(x view.GlobalIndex) bool {
			return x.Type == typeName && (x.State == view.IndexBuilding || x.State == view.IndexRebuilding)
		})
		failing := in.EffectRunner.FailingIn(effects.Filter{Type: typeName, Action: globalindex.Reserved})
		if lags[typeName] <= indexPatience || builds && len(failing) == 0 {
			continue
		}
		p := view.Problem{
			Kind: "global_index_lag", Thing: typeName, Since: in.ago(lags[typeName]), Command: "fleetctl index ls",
			Reason: fmt.Sprintf("a change of an object that node %s leads has waited %s for the type's global indexes", in.name(), span(lags[typeName].Round(time.Second))),
			Remedy: "nothing is lost, but pages miss the newest rows. Fix what fails, or give a busy index more shards with fleetctl index rebuild; to follow the lag: fleetctl index ls",
		}
		if len(failing) > 0 {
			p.Reason += fmt.Sprintf(": object %s: %s", failing[0].Example.Of.Group, firstLine(failing[0].Example.Error))
		}
		out = append(out, p)
	}
	return out
}
