package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/cluster/backup/series"
)

// A window sums up one series.
type window struct {
	Series string `json:"series"`
	// Points has those whose files all exist, the oldest first. Broken counts the others.
	Points []view.BackupPoint `json:"points"`
	Broken int                `json:"broken"`
	// LongestGap is the longest time from the start of a point to the end of the next one.
	LongestGap time.Duration `json:"longest_gap_ns"`
	Bases      int           `json:"bases"`
	Files      int           `json:"files"`
	Bytes      int64         `json:"bytes"`
}

func windowOf(l *series.Listing) window {
	w := window{Series: l.Series, Points: []view.BackupPoint{}, Files: len(l.Files), Bytes: series.SizeOf(l.Files)}
	for _, f := range l.Files {
		switch {
		case f.Kind == series.Base:
			w.Bases++
		case !f.IsPoint():
		case !l.Whole(f):
			w.Broken++
		default:
			if len(w.Points) > 0 {
				w.LongestGap = max(w.LongestGap, f.End.Sub(w.Points[len(w.Points)-1].Start))
			}
			w.Points = append(w.Points, f.View())
		}
	}
	return w
}

func newBackupList(a *app) *cobra.Command {
	var points bool
	cmd := &cobra.Command{
		Use:   "ls DIR|s3://BUCKET/PREFIX",
		Short: "Show the times to which a continuous backup can restore the fleet",
		Long: "ls shows the window of each continuous backup in a directory or an S3 prefix. It needs no running\n" +
			"node and no key. It only lists the files, so use verify to check their content.\n\n" +
			"Each fleet writes a series of its own, and so does a fleet that was restored from another. FROM and\n" +
			"TO are the ends of the oldest and the newest point, which you can pass to restore --at. AGE counts\n" +
			"from the start of the newest point. LONGEST GAP is the most that a restore to a time between FROM\n" +
			"and TO can lack. BROKEN counts the points that cannot be restored because a file is missing.",
		Example: "  fleetctl backup ls s3://backups/shop\n  fleetctl backup ls /var/lib/fleetd-backups --points",
		Args:    arguments("DIR"),
		RunE: func(cmd *cobra.Command, args []string) error {
			in, err := a.storage(cmd.Context()).placeAt(args[0])
			if err != nil {
				return err
			}
			if in == nil || len(in.series) == 0 {
				return failure("there is no continuous backup in "+args[0],
					"give the --backup-dir of a node with --backup-continuous", httpapi.KindNotFound)
			}
			var all []window
			for _, l := range in.series {
				all = append(all, windowOf(l))
			}
			switch {
			case a.json():
				return a.printJSON(all)
			case points:
				return a.printPoints(all)
			}
			return a.printWindows(all)
		},
	}
	cmd.Flags().BoolVar(&points, "points", false, "list every point that can be restored")
	return cmd
}

func (a *app) printWindows(all []window) error {
	g := &grid{header: []string{"SERIES", "FROM", "TO", "AGE", "POINTS",
		"LONGEST GAP", "BASES", "SIZE", "BROKEN"}, spare: true}
	for _, w := range all {
		var from, to, age string
		if len(w.Points) > 0 {
			newest := w.Points[len(w.Points)-1]
			from, to, age = exactTime(w.Points[0].End), exactTime(newest.End), roughly(time.Since(newest.Start))
		}
		g.add(w.Series, from, to, age, len(w.Points), roughly(w.LongestGap), w.Bases,
			byteSize(w.Bytes), textIf(w.Broken > 0, fmt.Sprint(w.Broken)))
	}
	return a.printGrid(g)
}

func (a *app) printPoints(all []window) error {
	g := &grid{header: []string{"SERIES", "POINT", "START", "END"}}
	for _, w := range all {
		for _, p := range w.Points {
			g.add(p.Series, p.ID, exactTime(p.Start), exactTime(p.End))
		}
	}
	return a.printGrid(g)
}

// roughly rounds up to whole seconds, so that no loss looks smaller than it is.
func roughly(d time.Duration) string { return (d + time.Second - 1).Truncate(time.Second).String() }

// describeNewestPoint is for status and doctor.
func describeNewestPoint(b *view.ContinuousBackup) string {
	if b.Newest == nil {
		return "no backup point yet"
	}
	return "the newest backup point at most " + roughly(b.Age) + " old"
}
