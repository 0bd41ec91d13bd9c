package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// options are the flags that most measurements share.
type options struct {
	Processes  int           `json:"processes"`
	Groups     int           `json:"groups"`
	Used       int           `json:"used"` // of the groups; the others are only added
	RTT        time.Duration `json:"rtt_ns,omitempty"`
	Lease      bool          `json:"lease,omitempty"`
	Dir        string        `json:"-"`
	Deadline   time.Duration `json:"-"`
	JSON       bool          `json:"-"`
	Profiles   Profiles      `json:"-"`
	memory     Memory
	admin      bool          // the nodes serve the admin API
	keep       time.Duration // the window of the banks' history
	shopBuild  *ShopBuild
	background BackgroundBuild
	zones      int // 0 gives each process its own zone
}

func (o *options) flags(c *cobra.Command, groups int) {
	o.fleetFlags(c)
	c.Flags().IntVar(&o.Groups, "groups", groups, "groups of three members, or of one a process where there are fewer")
	o.Used = -1
}

func (o *options) fleetFlags(c *cobra.Command) {
	c.Flags().IntVar(&o.Processes, "processes", cmp.Or(o.Processes, 3), "processes, each in a zone of its own")
	c.Flags().DurationVar(&o.RTT, "rtt", 0, "add at least this round-trip time between the nodes; gossip, fleet/client and HTTP are not delayed")
	o.runFlags(c)
}

func (o *options) runFlags(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&o.Dir, "dir", "", "where the processes' data folders are made (default: the system's place for temporary files)")
	f.DurationVar(&o.Deadline, "deadline", 0, "give up after this time (default: two minutes more than the work should take)")
	f.BoolVar(&o.JSON, "json", false, "print one JSON object")
}

// leaseFlag is for measurements of queries.
func (o *options) leaseFlag(c *cobra.Command) {
	c.Flags().BoolVar(&o.Lease, "lease", false, "give the groups leader leases, so that queries ask no followers")
}

// usedFlag is for measurements of groups that nobody calls.
func (o *options) usedFlag(c *cobra.Command) {
	c.Flags().IntVar(&o.Used, "used", -1, "how many of the groups are used once; the others are only added (default: all)")
}

func (o *options) validate(minProcesses int) error {
	switch {
	case o.Processes < minProcesses || o.Processes > 128:
		return fmt.Errorf("--processes %d: give %d to 128", o.Processes, minProcesses)
	case o.Groups < 1 || o.Groups > catalog.MaxGroups:
		return fmt.Errorf("--groups %d: give 1 to %d", o.Groups, catalog.MaxGroups)
	case o.Used < -1 || o.Used > o.Groups:
		return fmt.Errorf("--used %d: give 0 to the number of groups", o.Used)
	case o.RTT < 0 || o.RTT > 200*time.Millisecond:
		return fmt.Errorf("--rtt %s: give 0 to 200ms", o.RTT)
	case o.Deadline < 0:
		return fmt.Errorf("--deadline %s: give a positive duration, or 0 for the default", o.Deadline)
	}
	if o.Used < 0 {
		o.Used = o.Groups
	}
	return nil
}

// bounded returns a context that ends at the deadline. work is how long the measurement should take, without the time
// for adding groups.
func (o *options) bounded(ctx context.Context, work time.Duration) (context.Context, context.CancelFunc) {
	limit := o.Deadline
	if limit == 0 {
		limit = work + 2*time.Minute + time.Duration(o.Used)*10*time.Millisecond + time.Duration(o.Groups)*100*time.Microsecond
	}
	return context.WithTimeoutCause(ctx, limit, fmt.Errorf("not done within %s, see --deadline", limit))
}

// row is a line of a result's table.
type row struct {
	name  string
	value string
}

func printResult(w io.Writer, asJSON bool, result any, title string, rows []row) error {
	if asJSON {
		return json.NewEncoder(w).Encode(result)
	}
	if _, err := fmt.Fprintf(w, "%s\n\n", title); err != nil {
		return err
	}
	for _, r := range rows {
		if _, err := fmt.Fprintf(w, "  %-34s %s\n", r.name, r.value); err != nil {
			return err
		}
	}
	return nil
}

// sleep waits unless the context ends first.
func sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
