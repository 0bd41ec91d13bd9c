package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/placement"
)

// exposureResult is what exposure prints.
type exposureResult struct {
	Name     string        `json:"name"`
	Seed     uint64        `json:"seed"`
	Nodes    int           `json:"nodes"`
	Zones    int           `json:"zones"`
	Groups   int           `json:"groups"`
	Partners int           `json:"partners"`
	Changes  int           `json:"changes"`
	Rows     []exposureRow `json:"rows"`
	JSON     bool          `json:"-"`
}

// exposureRow describes the fleet at one moment.
type exposureRow struct {
	When           string  `json:"when"`
	PairsPercent   float64 `json:"pairs_percent"`   // of nodes, whose loss costs a group its majority
	TriplesPercent float64 `json:"triples_percent"` // of nodes, that hold all replicas of a group
	MeanGroups     float64 `json:"mean_groups"`     // that lose their majority with such a pair
	MeanPartners   float64 `json:"mean_partners"`
	// MovedOverLeast compares the replicas that moved with those of the nodes that joined or left. The first row has
	// one join and one departure from the new fleet, and the second has all changes.
	MovedOverLeast float64 `json:"moved_over_least"`
}

func newExposureCommand() *cobra.Command {
	r := exposureResult{Name: "raftfleet"}
	c := &cobra.Command{
		Use: "exposure", Short: "Measure how many failures of two or three nodes hurt a group", Args: cobra.NoArgs,
		Long: "Places groups of three replicas, and then lets random nodes join and leave, one after another.\n" +
			"It uses the planner's code and starts no processes.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if r.Zones < 1 || r.Nodes < 4 || r.Groups < 1 || r.Partners < 0 || r.Changes < 0 {
				return errors.New("give at least 4 nodes, 1 zone and 1 group, and no negative numbers")
			}
			err := r.measure(cmd.Context())
			if err != nil {
				return err
			}
			return r.print(cmd.OutOrStdout())
		},
	}
	f := c.Flags()
	f.BoolVar(&r.JSON, "json", false, "print one JSON object")
	f.Uint64Var(&r.Seed, "seed", 1, "decides the identifiers of nodes, and which nodes join and leave")
	f.IntVar(&r.Nodes, "nodes", 100, "nodes at the start")
	f.IntVar(&r.Zones, "zones", 3, "zones")
	f.IntVar(&r.Groups, "groups", 100_000, "groups")
	f.IntVar(&r.Partners, "partners", 6, "the limit partners (0 = no copysets)")
	f.IntVar(&r.Changes, "changes", 200, "joins and departures")
	return c
}

// plannedFleet is a fleet in which every plan is carried out at once.
type plannedFleet struct {
	placement.Input
	random       *rand.Rand
	zones        int
	moved, least int
}

func (r *exposureResult) measure(ctx context.Context) error {
	f := plannedFleet{random: rand.New(rand.NewPCG(r.Seed, 0)), zones: r.Zones}
	f.Policy.Partners = r.Partners
	for i := range r.Nodes {
		f.addNode(i % r.Zones)
	}
	for i := range r.Groups {
		f.Groups = append(f.Groups, placement.Group{ID: ident.GroupID(i), Name: fmt.Sprintf("g%09d", i), Replicas: 3})
	}
	f.carryOut(f.Plan().Targets)
	f.moved = 0
	first := f.describe("at the start")

	trial := f
	trial.Nodes, trial.Groups = slices.Clone(f.Nodes), slices.Clone(f.Groups)
	err := errors.Join(trial.change(ctx, true), trial.change(ctx, false))
	first.MovedOverLeast = trial.describe("").MovedOverLeast

	joins := false
	for i := 0; i < r.Changes && err == nil; i++ {
		joins = i%2 == 0 && f.random.IntN(2) == 0 || i%2 == 1 && !joins // so that the fleet keeps its size
		err = f.change(ctx, joins)
	}
	r.Rows = []exposureRow{first, f.describe(fmt.Sprintf("after %d changes", r.Changes))}
	return err
}

func (f *plannedFleet) addNode(zone int) ident.NodeID {
	id := ident.NodeID(f.random.Uint64() | 1)
	f.Nodes = append(f.Nodes, placement.Node{ID: id, Zone: fmt.Sprint("z", zone), State: placement.Active})
	return id
}

// change adds a node to a random zone, or drains and removes a random node.
func (f *plannedFleet) change(ctx context.Context, joins bool) error {
	if joins {
		id := f.addNode(f.random.IntN(f.zones))
		err := f.settle(ctx)
		f.least += f.replicasOn(id)
		return err
	}
	at := f.random.IntN(len(f.Nodes))
	f.Nodes[at].State = placement.Draining
	f.least += f.replicasOn(f.Nodes[at].ID)
	err := f.settle(ctx)
	f.Nodes = slices.Delete(f.Nodes, at, at+1)
	return err
}

// settle plans with the planner's memory limit until nothing changes.
func (f *plannedFleet) settle(ctx context.Context) error {
	const groupsInMemory = 1 << 15
	never := func(ident.GroupID, placement.Kind) bool { return false }
	for ctx.Err() == nil {
		plan := placement.PlanPart(f.Nodes, slices.Values(f.Groups), f.Policy, groupsInMemory, never)
		if len(plan.Targets) == 0 {
			break
		}
		f.carryOut(plan.Targets)
	}
	return ctx.Err()
}

func (f *plannedFleet) carryOut(targets []placement.Target) {
	for _, t := range targets {
		g := &f.Groups[t.Group]
		for _, id := range t.Members {
			if !slices.Contains(g.Members, id) {
				f.moved++
			}
		}
		g.Members, g.Leader = t.Members, t.Leader
	}
}

func (f *plannedFleet) replicasOn(id ident.NodeID) (replicas int) {
	for i := range f.Groups {
		if slices.Contains(f.Groups[i].Members, id) {
			replicas++
		}
	}
	return replicas
}

func (f *plannedFleet) describe(when string) exposureRow {
	triples := make(map[[3]ident.NodeID]bool)
	for i := range f.Groups {
		triples[[3]ident.NodeID(f.Groups[i].Members)] = true
	}
	e, n := f.Skew().Exposure, float64(len(f.Nodes))
	return exposureRow{
		When: when, MeanGroups: e.MeanGroups, MeanPartners: e.MeanPartners,
		PairsPercent:   100 * float64(e.FatalPairs) / float64(e.Pairs),
		TriplesPercent: 100 * float64(len(triples)) / (n * (n - 1) * (n - 2) / 6),
		MovedOverLeast: float64(f.moved) / float64(max(f.least, 1)),
	}
}

func (r *exposureResult) print(w io.Writer) error {
	if r.JSON {
		return printResult(w, true, r, "", nil)
	}
	fmt.Fprintf(w, "exposure, seed %d: %d groups on %d nodes in %d zones, partners=%d\n\n",
		r.Seed, r.Groups, r.Nodes, r.Zones, r.Partners)
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "\tpairs that cost a majority\tof groups\ttriples with all replicas\tpartners\tmoved over least")
	for _, row := range r.Rows {
		fmt.Fprintf(t, "%s\t%.1f%%\t%.0f\t%.2f%%\t%.1f\t%.2f\n",
			row.When, row.PairsPercent, row.MeanGroups, row.TriplesPercent, row.MeanPartners, row.MovedOverLeast)
	}
	return t.Flush()
}
