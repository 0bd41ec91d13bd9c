package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/internal/daemon/localfleet"
)

// demoOptions are the flags of the demo.
type demoOptions struct {
	nodes, zones, groups int
	data                 string
	length               time.Duration
}

func newDemoCommand() *cobra.Command {
	var o demoOptions
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Run a fleet on this machine, kill a node, and check that nothing is lost",
		Long: "demo starts a fleet of real processes on this machine, with clients that increment counters through\n" +
			"all nodes. Halfway through, it kills one node and restarts it. At the end it reads every counter,\n" +
			"and exits with code 0 only if each acknowledged increment was applied exactly once.\n\n" +
			"demo removes its files afterwards unless you pass --data. Interrupt it once to check the counters\n" +
			"early, or twice to stop immediately.",
		Args: noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := o.validate(); err != nil {
				return usageError{err}
			}
			return demo(o, cmd.OutOrStdout())
		},
	}
	cmd.Flags().IntVar(&o.nodes, "nodes", 6, "number of nodes, 1 to 32")
	cmd.Flags().IntVar(&o.zones, "zones", 3, "number of zones")
	cmd.Flags().IntVar(&o.groups, "groups", 60, "number of groups; each has three members if there are enough nodes")
	cmd.Flags().StringVar(&o.data, "data", "", "new directory in which to keep the data and logs (default: a temporary directory)")
	cmd.Flags().DurationVar(&o.length, "for", 20*time.Second, "how long the clients run")
	return cmd
}

func (o demoOptions) validate() error {
	switch {
	case o.nodes < 1 || o.nodes > 32:
		return fmt.Errorf("--nodes is %d: give 1 to 32, since they all run on this machine", o.nodes)
	case o.zones < 1 || o.zones > o.nodes:
		return fmt.Errorf("--zones is %d: give 1 to %d, since there are %d nodes", o.zones, o.nodes, o.nodes)
	case o.groups < 1 || o.groups > 10_000:
		return fmt.Errorf("--groups is %d: give 1 to 10000", o.groups)
	case o.length < 2*time.Second:
		return fmt.Errorf("--for is %s: give 2s or more", o.length)
	}
	if o.data == "" {
		return nil
	}
	matters := func(e os.DirEntry) bool { return e.Name() != ".DS_Store" && e.Name() != "lost+found" }
	if entries, err := os.ReadDir(o.data); err == nil && slices.ContainsFunc(entries, matters) {
		return fmt.Errorf("--data %s is not empty: give a new folder, since all counters must start at 0", o.data)
	} else if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("--data: %w", err)
	}
	return nil
}

const (
	demoStart = 60 * time.Second // limit for starting the fleet and adding its groups
	demoCheck = 60 * time.Second // limit for reading the counters
	demoGone  = 3 * time.Second  // time between the kill and the restart
)

// demo runs the demo.
func demo(o demoOptions, out io.Writer) (err error) {
	ctx, atOnce, release := interrupts()
	defer release()
	binary, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the program of the nodes: %w", err)
	}
	dir := o.data
	if dir == "" {
		if dir, err = os.MkdirTemp("", "raftfleet-demo-"); err != nil {
			return fmt.Errorf("folder for the nodes: %w", err)
		}
	}
	d := &demonstration{options: o, screen: screen{out: out}, atOnce: atOnce}
	defer func() { err = d.leave(dir, err) }()
	d.say("starting %s in %s, each in a process of its own", count(o.nodes, "node"), count(o.zones, "zone"))
	start, cancel := context.WithTimeout(ctx, demoStart)
	defer cancel()
	d.fleet, err = localfleet.Start(start, localfleet.Config{
		Binary: binary, Dir: dir, Nodes: o.nodes, Zones: o.zones, Flags: []string{"--log-level", "info", "--log-format", "json"},
	})
	if err != nil {
		return endedEarly(ctx, err)
	}
	d.introduce()
	began := time.Now()
	if err := d.fleet.AddGroups(start, "demo", o.groups, min(3, o.nodes)); err != nil {
		return endedEarly(ctx, err)
	}
	d.say("added %s of %s in %.1f s", count(o.groups, "group"), count(min(3, o.nodes), "member"), time.Since(began).Seconds())
	return d.run(ctx)
}

// interrupts returns a context that ends with the first signal, and one that ends with the second. A third signal ends the
// process. Closing the terminal ends both contexts, because nobody is left to read the result.
func interrupts() (first, second context.Context, release func()) {
	first, interrupt := context.WithCancel(context.Background())
	second, atOnce := context.WithCancel(context.Background())
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	// A reader of the output, such as tee, ends with the terminal. The next line of output must not kill the process.
	signal.Ignore(syscall.SIGPIPE)
	hangups := make(chan os.Signal, 1)
	if !signal.Ignored(syscall.SIGHUP) { // the demo goes on under nohup
		signal.Notify(hangups, syscall.SIGHUP) // never stopped: both the shell and the kernel send one
	}
	released := make(chan struct{})
	go func() {
		for _, end := range []func(){interrupt, atOnce} {
			select {
			case <-signals:
				end()
			case <-hangups:
				interrupt()
				atOnce()
			case <-released:
				return
			}
		}
		signal.Stop(signals)
	}()
	return first, second, func() {
		signal.Stop(signals)
		close(released)
		interrupt()
		atOnce()
	}
}

// leave stops the nodes and removes the temporary folder. It keeps the folder if the demo failed, because the logs may
// be needed.
func (d *demonstration) leave(dir string, err error) error {
	if d.fleet != nil {
		d.fleet.Close() // does not remove the folder
	}
	switch {
	case d.options.data != "":
		return err
	case err != nil && !errors.Is(err, errEarly) && !errors.Is(err, errAtOnce):
		return fmt.Errorf("%w; data and logs are kept in %s", err, dir)
	}
	if e := os.RemoveAll(dir); e != nil {
		return errors.Join(err, fmt.Errorf("remove the data: %w", e))
	}
	return err
}

var (
	errEarly  = errors.New("interrupted before the load started")
	errAtOnce = errors.New("interrupted twice, or the terminal was closed: the counters were not checked")
)

// endedEarly replaces the error of an interrupted call by errEarly.
func endedEarly(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return errEarly
	}
	return err
}
