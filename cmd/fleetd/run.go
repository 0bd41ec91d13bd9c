package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
)

func newRunCommand() *cobra.Command {
	given := defaultSettings()
	var file string
	cmd := &cobra.Command{
		Use:   "run --data DIR",
		Short: "Run a node until it is stopped by a signal",
		Long: "run starts a node. Give every node the same --join list, with the gossip addresses of three or five\n" +
			"nodes. The listed nodes create the fleet as soon as more than half of them are running. A node that\n" +
			"has neither a join list nor data creates a fleet of its own.\n\n" +
			"Every flag can also be set as an environment variable (--purge-after is FLEET_PURGE_AFTER), or as a\n" +
			"key in the TOML file given by --config (purge-after = \"10m\"). A flag overrides a variable, and a\n" +
			"variable overrides the file.\n\n" +
			"SIGTERM or SIGINT stops the node. It first moves its replicas (called members) to other nodes, and\n" +
			"waits at most --drain-timeout for that. A second signal stops the wait, and the process exits within\n" +
			"5 s. The data directory is kept, so the node can be started again. With --leave-on-shutdown, the node\n" +
			"leaves the fleet for good instead, and exits with 1 if the fleet still needs its data directory.\n\n" +
			"SIGHUP reloads the settings. Changes to the admin tokens, gossip keys, log level and drain timeout\n" +
			"apply immediately, and the node logs which other changes need a restart. Renewed certificates are\n" +
			"picked up without a signal.",
		Example: `  fleetd run --data /var/lib/fleetd --name a --zone rack1 \
    --gossip 10.0.0.1:7946 --listen 10.0.0.1:7947 \
    --join 10.0.0.1:7946,10.0.0.2:7946,10.0.0.3:7946 \
    --tls-cert node.pem --tls-key node.key --tls-ca ca.pem --gossip-keys-file gossip.keys`,
		Args: noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			hangups := make(chan os.Signal, 1)
			signal.Notify(hangups, syscall.SIGHUP) // first, since by default SIGHUP kills the process
			defer signal.Stop(hangups)
			signal.Ignore(syscall.SIGPIPE) // the log's reader, such as journald, may be restarted
			load := func() (settings, error) { return loadSettings(cmd.Flags(), os.LookupEnv, file) }
			s, err := load()
			if err != nil {
				return err
			}
			signals := make(chan os.Signal, 4)
			signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
			defer signal.Stop(signals)
			return run(s, newLogger(cmd.ErrOrStderr(), s.LogLevel, s.LogFormat), signals, reloads{hangups, load})
		},
	}
	given.bind(cmd.Flags())
	cmd.Flags().StringVar(&file, "config", "", "TOML file with settings")
	cmd.Flags().SortFlags = false
	return cmd
}

// reportInterval is how often the log says why a node is not active yet.
const reportInterval = 15 * time.Second

// statusTimeout limits the search for the reason. The node may ask other nodes for several seconds.
const statusTimeout = 10 * time.Second

// whyNotActive returns why the node is not active yet.
func whyNotActive(ctx context.Context, node *fleet.Node) string {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	s, _ := node.Status(ctx)
	return joinProblem(s.Node, s.Problems)
}

func joinProblem(name string, problems []view.Problem) string {
	for _, p := range problems {
		if p.Kind == "not_joined" || p.Kind == "catalog_no_leader" {
			return p.Reason + ": " + p.Remedy
		}
	}
	for _, p := range problems {
		if p.Kind == "node_joining" && p.Thing == name {
			return p.Reason + ": " + p.Remedy
		}
	}
	return "it waits for an answer of the fleet"
}

// openStopTimeout is how long a node that is still opening may take to stop.
const openStopTimeout = 5 * time.Second

// open opens a node, which takes a while if the log is large. After a signal it returns nil and no error. The data is
// then in the same state as after a kill, so nothing is lost.
func open(start func(context.Context) (*fleet.Node, error), signals <-chan os.Signal, log *slog.Logger) (*fleet.Node, error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	type result struct {
		node *fleet.Node
		err  error
	}
	opened := make(chan result, 1)
	go func() {
		node, err := start(ctx)
		opened <- result{node, err}
	}()
	select {
	case r := <-opened:
		return r.node, r.err
	case got := <-signals:
		notify("STOPPING=1")
		log.Info("stopping before the node is open", "signal", got.String())
		cancel()
	}
	select {
	case r := <-opened:
		if r.node != nil {
			return nil, r.node.Close()
		}
	case <-time.After(openStopTimeout):
	case <-signals:
	}
	return nil, nil
}

// run opens and activates a node, and returns when the node has stopped: nil after a signal. On SIGHUP it reads the
// settings again.
func run(s settings, log *slog.Logger, signals <-chan os.Signal, again reloads) error {
	warnings := checkVariables(os.Environ())
	for _, warning := range warnings { // first, since they may explain why the settings are incomplete
		log.Warn(warning)
	}
	config, err := s.config(log)
	if err != nil {
		return err
	}
	config.SettingWarnings = warnings
	start := func(ctx context.Context) (*fleet.Node, error) { return fleet.Open(ctx, config) }
	var node *fleet.Node
	var signaled time.Time
	if s.LeaveOnShutdown {
		node, signaled, err = s.openToLeave(start, signals)
	} else {
		node, err = open(start, signals, log)
	}
	if err != nil {
		if errors.Is(err, httpapi.ErrExposed) {
			return usageError{fmt.Errorf("--admin %s can be reached from other machines: give --admin-token-file, or listen on 127.0.0.1", s.Admin)}
		}
		return err
	}
	if node == nil {
		return nil
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	log.Info("node started", "node", node.Name(), "id", node.ID(), "zone", s.Zone, "gossip", node.GossipAddr(), "listen", node.ListenAddr(), "admin", node.AdminAddr())
	stop := func(drain time.Duration) error {
		return stopWithin(s.stopLimit(), signals, log, func(ctx context.Context) error { return shutDown(ctx, node, drain, log) })
	}
	activated := make(chan error, 1)
	go func() { activated <- node.Activate(ctx, s.Zone) }()
	if !signaled.IsZero() {
		awaitActivation(activated)
		cancel()
		return s.leave(node, signaled, signals, log)
	}
	ticker := time.NewTicker(reportInterval)
	defer ticker.Stop()
	looked := make(chan string, 1)
	for active := false; ; {
		select {
		case err := <-activated:
			if err != nil {
				return errors.Join(err, stop(0))
			}
			active = true
			ticker.Stop()
			if node.Drained() {
				log.Info("node has joined, and stays drained until fleetctl node undrain", "zone", s.Zone)
				notify("READY=1\nSTATUS=started drained in zone " + s.Zone)
				break
			}
			log.Info("node is active", "zone", s.Zone)
			notify("READY=1\nSTATUS=active in zone " + s.Zone)
		case <-ticker.C:
			go func() { looked <- whyNotActive(ctx, node) }() // in the background, to handle signals meanwhile
		case why := <-looked:
			if !active {
				log.Warn("node is not active yet: "+why, "zone", s.Zone)
				notify("STATUS=not active yet: " + why)
			}
		case <-node.Done():
			return errors.Join(node.Err(), stop(0))
		case <-again.when:
			if err := s.reload(again.settings, node, log); err != nil {
				log.Error("the settings could not all be read again", "error", oneLine(err))
			} else {
				log.Info("the settings were read again")
			}
		case got := <-signals:
			notify("STOPPING=1")
			log.Info("stopping", "signal", got.String())
			signaled = time.Now()
			if s.LeaveOnShutdown && !active {
				awaitActivation(activated)
			}
			cancel() // ends an activation that still waits
			switch {
			case s.LeaveOnShutdown:
				err = s.leave(node, signaled, signals, log)
			case active:
				err = stop(time.Duration(s.DrainTimeout))
			default:
				err = stop(0)
			}
			if err != nil {
				return fmt.Errorf("stop: %w", err)
			}
			log.Info("stopped")
			return nil
		}
	}
}
