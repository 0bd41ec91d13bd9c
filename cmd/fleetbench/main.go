// Command fleetbench measures a real fleet. It starts processes on loopback, gives them work, and prints one result.
// Each process is a node, usually in its own zone, with its own data folder, and does every sync.
//
//	fleetbench write      commands a second, latency, CPU and memory
//	fleetbench read       the same of linearizable queries
//	fleetbench scale      both against the number of groups, with a plot
//	fleetbench nodes      CPU time of a call against the number of nodes, with a plot
//	fleetbench zones      a large fleet in three zones: packets at rest, and the loss of a node or a zone
//	fleetbench idle       what groups cost that have nothing to do
//	fleetbench wake       what groups cost that are on disk only, and how long a call of one takes
//	fleetbench users      one small object for each user: ten loads, memory and a killed node, beside PostgreSQL
//	fleetbench start      how fast groups are added, and how soon a restarted node serves
//	fleetbench create     groups created a second by their first command, and how long that command takes
//	fleetbench timers     timers that fire a second, and how late
//	fleetbench effects    effects that run a second, or items that a consumer gets, and how late
//	fleetbench backfill   how fast a new consumer reaches unloaded objects, and what calls notice of that
//	fleetbench watch      changes that reach watchers a second, and how late
//	fleetbench failover   how long groups do not answer when a process is killed
//	fleetbench restarts   the longest call through other nodes during planned restarts
//	fleetbench neighbors  what quiet groups notice of one that is hot, slow, large or without a leader
//	fleetbench placement  how evenly groups are placed and how much moves, without processes
//	fleetbench exposure   how many failures of two or three nodes hurt a group, without processes
//	fleetbench churn      what clients notice while nodes join, drain, die and return, and how soon the fleet is balanced
//	fleetbench rows       updates, reads and inserts of rows in tables, through package client
//	fleetbench sql        fleetctl import and fleetctl sql, beside PostgreSQL
//	fleetbench indexes    writes, lookups, pages and lag with global indexes, and how fast they are built
//	fleetbench catalog    a fleet with millions of groups: memory, status, restart, repair, backup and restore
//	fleetbench continuous the age and size of continuous backups, and what calls notice of them
//	fleetbench postgres   the rates of three PostgreSQL processes on the same machine
//	fleetbench compare    two commits on a short set of loads
//	fleetbench report     runs the commands of docs/reference/performance.md, and writes their figures into it
//
// It measures what users get: commands go through sessions, so that each is applied
// exactly once, reads are linearizable, and settings are the defaults.
//
// The result goes to standard output: a table, or with --json one object whose names are stable. The progress goes to
// standard error. --deadline limits a measurement. However the run ends, its processes end and their folders are
// removed.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	if len(os.Args) > 1 && os.Args[1] == childCommand {
		if err := runChild(ctx, os.Stdin, os.Stdout); err != nil {
			fmt.Fprintln(os.Stderr, "fleetbench: child:", err)
			os.Exit(1)
		}
		return
	}
	if err := newRoot().ExecuteContext(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "fleetbench:", err)
		os.Exit(1)
	}
}

func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use: "fleetbench", Short: "Measure a fleet of real processes on this machine",
		SilenceUsage: true, SilenceErrors: true,
	}
	root.AddCommand(
		newLoadCommand("write", "Measure commands"),
		newLoadCommand("read", "Measure linearizable queries"),
		newNodesCommand(), newZonesCommand(),
		newScaleCommand(), newIdleCommand(), newWakeCommand(),
		newUsersCommand(), newStartCommand(), newCreateCommand(), newTimersCommand(), newWatchCommand(),
		newFailoverCommand(), newPlacementCommand(), newChurnCommand(), newNeighborsCommand(), newRowsCommand(), newLargeCommand(), newPostgresCommand(), newReportCommand(),
		newCompareCommand(), newSQLCommand(), newIndexesCommand(), newRestartsCommand(), newCatalogCommand(),
		newExposureCommand(), newEffectsCommand(), newBackfillCommand(), newContinuousCommand(),
	)
	return root
}
