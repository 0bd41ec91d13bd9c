package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
)

// zonesRun has the flags of zones and its results. It is what zones prints.
type zonesRun struct {
	Name string `json:"name"`
	options
	Lose        string       `json:"lose"`
	Through     int          `json:"through"`
	Rate        float64      `json:"offered_per_s"`
	CreatedPerS float64      `json:"created_per_s"`
	Idle        idleCost     `json:"idle"`
	Killed      int          `json:"killed"` // processes
	Before      *served      `json:"before,omitempty"`
	After       *served      `json:"after,omitempty"`
	Repair      *repairState `json:"repair,omitempty"`
	Verified    int          `json:"verified"` // acknowledged commands

	length, rest, settle time.Duration
}

// zonesLimit is how long a repair may take, and also the allowance for starting a large fleet on a small machine.
const zonesLimit = 5 * time.Minute

func newZonesCommand() *cobra.Command {
	z := zonesRun{Name: "raftfleet", options: options{Processes: 12, zones: 3}}
	c := &cobra.Command{
		Use: "zones", Short: "Measure a fleet in three zones at rest, and through the loss of a node or a zone",
		Long: "Creates objects on demand, waits until the fleet is at rest, and counts the TCP packets with data\n" +
			"that each node sends. It needs Linux.\n\n" +
			"With --lose, it then sends commands to random objects, before and after it kills the last node or\n" +
			"the zone of the first node. A single node is then forgotten, and its repair is timed without a load.\n" +
			"At the end, it reads every object, and fails if an acknowledged command was lost or repeated.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			err := cmp.Or(z.validate(3), z.validateLoss())
			if err != nil {
				return err
			}
			ctx, cancel := z.bounded(cmd.Context(), 3*z.length+z.rest+z.settle+2*zonesLimit)
			defer cancel()
			err = z.measure(ctx, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			return z.print(cmd.OutOrStdout())
		},
	}
	z.flags(c, 3000)
	f := c.Flags()
	f.Lookup("processes").Usage = "processes, spread over three zones"
	f.StringVar(&z.Lose, "lose", "nothing", "what is killed: nothing, node or zone")
	f.IntVar(&z.Through, "through", 3, "calls go through at most so many of the nodes that stay")
	f.Float64Var(&z.Rate, "rate", 50, "commands a second before and after the loss")
	f.DurationVar(&z.length, "for", 10*time.Second, "length of each measurement: at rest, before and after the loss")
	f.DurationVar(&z.rest, "rest", 10*time.Second, "time between the last new object and the first count of packets")
	f.DurationVar(&z.settle, "settle", 2*time.Minute, "then wait at most so long for moves to end and packets to settle")
	return c
}

func (z *zonesRun) validateLoss() error {
	switch {
	case z.Lose != "nothing" && z.Lose != "node" && z.Lose != "zone":
		return fmt.Errorf("--lose %q: give nothing, node or zone", z.Lose)
	case z.Lose == "node" && z.Processes < 6:
		return errors.New("--lose node needs --processes 6 or more, so that the zone has another node")
	case z.Through < 1:
		return fmt.Errorf("--through %d: give 1 or more", z.Through)
	case !(z.Rate >= 1 && z.Rate <= 1000):
		return fmt.Errorf("--rate %g: give 1 to 1000", z.Rate)
	case z.length < 100*time.Millisecond || min(z.rest, z.settle) < 0 || max(z.length, z.rest, z.settle) > time.Hour:
		return errors.New("--for, --rest and --settle: give at most 1h each, and at least 100ms for --for")
	}
	return nil
}

func (z *zonesRun) measure(ctx context.Context, progress io.Writer) error {
	c, err := startChildren(ctx, &z.options, progress)
	if err != nil {
		return err
	}
	defer c.stop()
	var victims, others []*process
	for i, p := range c.all {
		if z.Lose == "zone" && p.zone == c.first().zone || z.Lose == "node" && i == len(c.all)-1 {
			victims = append(victims, p)
		} else {
			others = append(others, p)
		}
	}
	objects := &counters{through: others[:min(z.Through, len(others))], records: make([]counterRecord, z.Groups)}
	began := time.Now()
	err = objects.untilDone(ctx, func(i int) error { return objects.raise(ctx, i) })
	if err != nil {
		return err
	}
	z.CreatedPerS = float64(z.Groups) / time.Since(began).Seconds()
	c.say("%d objects, created in %s", z.Groups, time.Since(began).Round(time.Millisecond))
	err = sleep(ctx, z.rest)
	if err == nil {
		z.Idle, err = c.awaitRest(ctx, z.length, z.settle)
	}
	if err != nil || len(victims) == 0 {
		return err
	}
	return z.lose(ctx, c, objects, victims)
}

// lose kills processes between two phases of load, and verifies the objects while those processes are still down.
func (z *zonesRun) lose(ctx context.Context, c *children, objects *counters, victims []*process) (err error) {
	z.Before = objects.serve(ctx, z.Rate, z.length)
	c.say("before the loss: %s", z.Before)
	for _, p := range victims {
		p.cmd.Process.Kill() // all at once, since kill waits for each
	}
	for _, p := range victims {
		c.kill(p)
	}
	z.Killed, z.After = len(victims), objects.serve(ctx, z.Rate, z.length)
	c.say("after the loss: %s", z.After)
	if z.After.Acknowledged == 0 {
		return fmt.Errorf("no command was acknowledged after the loss: %s", z.After.FirstError)
	}
	if z.Lose == "node" {
		z.Repair, err = c.repair(ctx, "Forget", victims[0].name, z.length, zonesLimit, Profiles{})
		if err != nil {
			return err
		}
	}
	z.Verified, err = objects.verify(ctx)
	return err
}

func (s *served) String() string {
	return fmt.Sprintf("%12d, p50 %.1f ms, p99 %.0f ms, longest %.0f ms, %d failed %s",
		s.Acknowledged, s.P50, s.P99, s.Longest, s.Errors, s.FirstError)
}

func (z *zonesRun) print(w io.Writer) error {
	rows := []row{
		{"objects created a second", fmt.Sprintf("%12.0f", z.CreatedPerS)},
		{"came to rest", fmt.Sprintf("%12t", z.Idle.AtRest)},
		{"packets a second of an idle node", fmt.Sprintf("%12.1f, at most %.1f", z.Idle.Packets, z.Idle.MostPackets)},
		{"cores used by an idle node", fmt.Sprintf("%12.3f", z.Idle.Cores)},
	}
	if z.Killed > 0 {
		rows = append(rows,
			row{"processes killed", fmt.Sprintf("%12d", z.Killed)},
			row{"commands before", z.Before.String()},
			row{"commands after", z.After.String()},
			row{"acknowledged commands verified", fmt.Sprintf("%12d", z.Verified)})
	}
	if p := z.Repair; p != nil {
		rows = append(rows, row{"groups repaired", fmt.Sprintf("%12d of %d in %.1f s", p.Done, p.Groups, p.TookS)})
	}
	title := fmt.Sprintf("zones: %d objects, %d processes in three zones", z.Groups, z.Processes)
	return printResult(w, z.JSON, z, title, rows)
}
