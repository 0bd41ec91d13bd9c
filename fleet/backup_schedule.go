package fleet

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/backup"
	"github.com/raftfleet/raftfleet/internal/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// openBackups prepares the regular backups, if they are configured.
func (n *Node) openBackups() {
	b := n.cfg.Backups
	if b.Dir == "" && b.Store == nil {
		return
	}
	n.backups = &backup.Schedule{
		Dir: b.Dir, Store: b.Store, Encrypter: b.Encrypter, Every: b.Every, Keep: b.Keep, Node: n.cfg.Name, Exec: n.exec, Log: n.log, Turn: n.backupTurn,
		Create: func(ctx context.Context, w io.Writer) (view.Backup, error) {
			return n.Backup(ctx, w, view.BackupOptions{})
		},
	}
	n.exec.Background(func(ctx context.Context) {
		for n.catalog.Load() == nil { // the node is in no fleet yet
			changed := n.catalog.Changed()
			if n.catalog.Load() == nil && n.exec.Await(ctx, 0, changed) != nil {
				return
			}
		}
		n.backups.Run(ctx)
	})
}

// backupTurn returns the place of this node among the active ones, and how many there are.
func (n *Node) backupTurn() (number, of int) {
	c := n.catalog.Load()
	if c == nil {
		return 0, 1
	}
	active := slices.DeleteFunc(c.Nodes(), func(node catalog.Node) bool { return node.State != placement.Active })
	number = slices.IndexFunc(active, func(node catalog.Node) bool { return node.ID == n.id })
	return max(number, 0), max(len(active), 1)
}

func (n *Node) backupProblems() []view.Problem {
	return append(n.scheduleProblems(), n.restoreProblems()...)
}

// scheduleProblems says if there is no recent backup, or if it lacks groups.
func (n *Node) scheduleProblems() []view.Problem {
	if n.backups == nil {
		return nil
	}
	s, b := n.backups.Status(), n.cfg.Backups
	last := "there is no backup"
	if !s.Last.IsZero() {
		last = "the last backup is of " + s.Last.UTC().Format(time.RFC3339)
	}
	p := view.Problem{Kind: "backup_failed", Thing: n.cfg.Name, Remedy: "make sure that node " + n.cfg.Name + " can write to " + n.backups.Location() + "; it tries again by itself"}
	switch late := n.exec.Now().Sub(s.Last) > 2*b.Every+s.Took && n.exec.Now().Sub(s.Began) > 2*b.Every; {
	case s.Failed != nil && s.Last.IsZero():
		p.Reason = fmt.Sprintf("there is no backup: %v", s.Failed)
	case s.Failed != nil:
		p.Reason = fmt.Sprintf("%s, and the next one failed: %v", last, s.Failed)
	case late && !s.Began.IsZero():
		p.Reason = fmt.Sprintf("%s, although node %s makes one every %s", last, n.cfg.Name, b.Every)
	case len(s.Missing) > 0:
		p.Kind = "backup_incomplete"
		p.Reason = fmt.Sprintf("the last backup lacks %d groups, such as %s: %s", len(s.Missing), s.Missing[0].Group, s.Missing[0].Error)
		p.Remedy = "help these groups, which other problems name; the newest backup that has all groups is kept"
	default:
		return nil
	}
	return []view.Problem{p}
}

// backupMetrics shows the age of the newest backup.
type backupMetrics struct{ last, duration, size *prometheus.Desc }

func newBackupMetrics() backupMetrics {
	return backupMetrics{
		last:     prometheus.NewDesc("raftfleet_backup_last_timestamp_seconds", "When the newest regular backup of this node began, 0 if there is none.", nil, nil),
		duration: prometheus.NewDesc("raftfleet_backup_duration_seconds", "How long that backup took.", nil, nil),
		size:     prometheus.NewDesc("raftfleet_backup_size_bytes", "Size of that backup.", nil, nil),
	}
}

func (m *backupMetrics) collect(s *backup.Schedule, to chan<- prometheus.Metric) {
	if s == nil {
		return
	}
	status, last := s.Status(), 0.0
	if !status.Last.IsZero() {
		last = float64(status.Last.UnixNano()) / 1e9
	}
	to <- prometheus.MustNewConstMetric(m.last, prometheus.GaugeValue, last)
	to <- prometheus.MustNewConstMetric(m.duration, prometheus.GaugeValue, status.Took.Seconds())
	to <- prometheus.MustNewConstMetric(m.size, prometheus.GaugeValue, float64(status.Bytes))
}
