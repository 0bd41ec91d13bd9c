package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
)

// reportEvery is the time between two lines of progress that do not go to a terminal.
const reportEvery = 10 * time.Second

// reporting is like showing, but also writes lines into a pipe or a log.
func (a *app) reporting(line func() string, do func() error) error {
	if a.errTerminal {
		return a.showing(line, do)
	}
	stop, stopped := make(chan struct{}), make(chan struct{})
	defer func() { close(stop); <-stopped }()
	go func() {
		defer close(stopped)
		for {
			select {
			case <-time.After(reportEvery):
				fmt.Fprintln(a.errs, line())
			case <-stop:
				return
			}
		}
	}()
	return do()
}

// A byteCount counts what is written to it.
type byteCount struct{ atomic.Int64 }

func (c *byteCount) Write(b []byte) (int, error) {
	c.Add(int64(len(b)))
	return len(b), nil
}

// verifyForRestore is verify with a line of progress. It also returns the names that refuseTakenNames needs, which are
// none for a whole fleet.
func (a *app) verifyForRestore(
	in *storage, given []string, selected view.Selection,
) (files []string, found verified, names map[string]bool, err error) {
	if files, err = in.files(given); err != nil {
		return nil, found, nil, err
	}
	head, err := backup.ReadHead(in, files[0])
	isWhole := err == nil && selected.All() && head.Selected == nil // verify reports the error
	names = make(map[string]bool)
	var count atomic.Int64
	line := func() string { return "verifying the backup: " + plural(int(count.Load()), "group") + " so far" }
	err = a.reporting(line, func() (err error) {
		files, found, err = verify(in, files, selected, func(name string) {
			if name != "" {
				count.Add(1)
			}
			if !isWhole {
				names[name] = true
			}
		})
		return err
	})
	return files, found, names, err
}

// unusedPerUsed is about how many unused groups are restored in the time of a small used one.
const unusedPerUsed = 50

// A restoreProgress tells how far a restore is.
type restoreProgress struct {
	options view.RestoreOptions
	backup  verified
	began   time.Time
	sent    byteCount
}

// ask returns the line for this moment.
func (p *restoreProgress) ask(ctx context.Context, a *app) string {
	if !p.options.All() || p.options.DryRun {
		return p.line(nil, time.Since(p.began))
	}
	s, err := ask(ctx, a, api.Status, api.About{})
	if err != nil {
		return p.line(nil, time.Since(p.began))
	}
	return p.line(&s, time.Since(p.began))
}

// line counts the groups of the fleet, if its status is known and it has no others. Otherwise it goes by the upload,
// which the node reads no faster than it adds groups.
func (p *restoreProgress) line(fleet *view.Status, elapsed time.Duration) string {
	total := &p.backup
	share := min(1, float64(p.sent.Load())/float64(max(total.bytes, 1)))
	text := fmt.Sprintf("restoring: %d%% of the backup is read", int(100*share))
	if p.options.DryRun {
		text = fmt.Sprintf("checking: %d%% of the backup is read", int(100*share))
	}
	if fleet != nil && fleet.Groups <= total.Groups {
		text = fmt.Sprintf("%d of %d groups are restored", fleet.Groups, total.Groups)
		used, usedNow := float64(total.Groups-total.unused), float64(fleet.Groups-fleet.GroupsUnused)
		// A few large states can take most of the time, and the upload is ahead by what the network buffers.
		usedNow = min(usedNow, share*used)
		share = (usedNow + float64(fleet.GroupsUnused)/unusedPerUsed) / (used + float64(total.unused)/unusedPerUsed)
	}
	switch {
	case share >= 1:
		return text + ", finishing"
	case share > 0:
		return text + ", about " + span(max(1, elapsed.Seconds()*(1-share)/share)) + " left"
	}
	return text
}
