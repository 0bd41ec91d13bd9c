package main

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"
)

// load is what the clients of one measurement do.
type load struct {
	Kind    string `json:"kind"` // write or read
	Clients int    `json:"clients_per_process"`
	Payload int    `json:"payload"`
	Target  string `json:"target"` // local, any or random
}

// loadResult is what write and read print.
type loadResult struct {
	Name string `json:"name"`
	options
	load
	totals
}

func newLoadCommand(kind, short string) *cobra.Command {
	var o options
	l := load{Kind: kind}
	var m Measured
	c := &cobra.Command{
		Use: kind, Short: short, Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := o.validate(1); err != nil {
				return err
			}
			if err := cmp.Or(l.validate(), m.validate()); err != nil {
				return err
			}
			ctx, cancel := o.bounded(cmd.Context(), m.Warmup+m.Duration)
			defer cancel()
			r, err := measureLoad(ctx, &o, l, m, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			return r.print(cmd.OutOrStdout())
		},
	}
	o.flags(c, 48)
	f := c.Flags()
	f.IntVar(&l.Clients, "clients", 256, "closed-loop clients in each process")
	f.IntVar(&l.Payload, "payload", 16, "bytes of a command or query")
	f.StringVar(&l.Target, "target", "local", "local: a client calls a group that its own process leads; any: groups in turn, routed; random: each call goes to a random group")
	m.flags(f)
	return c
}

func (l load) validate() error {
	switch {
	case l.Clients < 1 || l.Clients > 100_000:
		return fmt.Errorf("--clients %d: give 1 to 100000", l.Clients)
	case l.Payload < 0 || l.Payload > 1<<20:
		return fmt.Errorf("--payload %d: give 0 to 1048576", l.Payload)
	case l.Target != "local" && l.Target != "any" && l.Target != "random":
		return fmt.Errorf("--target %q: give local, any or random", l.Target)
	}
	return nil
}

func measureLoad(ctx context.Context, o *options, l load, m Measured, progress io.Writer) (loadResult, error) {
	r := loadResult{Name: "raftfleet", options: *o, load: l}
	c, err := startChildren(ctx, o, progress)
	if err != nil {
		return r, err
	}
	defer c.stop()
	if err := c.addSpread(ctx, o, tallyType); err != nil {
		return r, err
	}
	c.say("%d clients in each process, for %s and then %s measured", l.Clients, m.Warmup, m.Duration)
	r.totals, err = c.measure(ctx, "Drive", m.Duration, func(i int) any { return DriveArgs{Load: l, Measured: m.in(i)} })
	return r, err
}

func (r loadResult) print(w io.Writer) error {
	title := fmt.Sprintf("%s: %d groups, %d processes × %d clients, %d bytes, target %s, %.4gs", r.Kind, r.Groups, r.Processes, r.Clients, r.Payload, r.Target, r.DurationS)
	return printResult(w, r.JSON, r, title, r.rows("operations", "latency"))
}
