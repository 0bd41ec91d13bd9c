package series

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
)

const (
	// slowIncrement begins the obstacle of an increment that has not failed, and so is not in the log.
	slowIncrement = "an increment has been running for"
	// slowRemedy is followed by the writer's name.
	slowRemedy = "check the storage, the network and --backup-rate of node "
)

// lossShown is how long lost files are a problem. The writer starts a new base at once, but cannot remove the cause.
const lossShown = time.Hour

// lateAfter returns the age from which the newest point is a problem. It allows for a change of the writer.
func lateAfter(interval time.Duration) time.Duration { return time.Minute + 3*interval }

// describe fills in what the plan knows. unfit is Fleet.Unfit.
func (p *plan) describe(now moment, r record, unfit string) record {
	if p.listed { // until then, the previous writer's point is the best that is known
		r.Point = ""
		if p.newest.ID != "" {
			r.Point = p.newest.Name()
		}
	}
	if r.Empty = p.empty && unfit == ""; r.Empty {
		r.Since = now.wall
	}
	r.Obstacle, r.Blocked = cmp.Or(unfit, p.flaw), false
	if j := p.failure(); j != nil && unfit == "" {
		r.Obstacle, r.Blocked = j.err.Error(), isStorage(j.err) && j.failingFor(now) >= blockedAfter
	} else if r.Obstacle == "" && p.chain == nil && p.base.running && !p.empty {
		r.Obstacle = "a base is being written"
	} else if took := now.mono - p.began; unfit == "" && p.chain != nil && p.increment.running && took > time.Minute {
		r.Obstacle = fmt.Sprintf("%s %s, so the store or the fleet is slow", slowIncrement, took.Round(time.Second))
		if p.flaw != "" {
			r.Obstacle += " (before that, " + p.flaw + ")"
		}
	}
	return r
}

// switchedOff reports whether a node without the setting should ignore the record. A writer that runs and does not
// renew its record was restarted without the setting.
func (r record) switchedOff(now time.Time, gone bool) bool {
	silence := now.Sub(r.Renewed)
	return r.Node == 0 || silence > r.Window+grace || (!gone && silence > 2*time.Minute)
}

func (r record) view(now time.Time) *view.ContinuousBackup {
	v := &view.ContinuousBackup{Writer: r.Name, Interval: r.Interval, Window: r.Window, Obstacle: r.Obstacle}
	if f, ok := Parse(r.Point); ok {
		v.Newest, v.Age = new(f.View()), max(now.Sub(f.Start), 0)
	}
	return v
}

// problems says if the newest point is too old.
func (r record) problems(now time.Time, gone bool) []view.Problem {
	newest, hasPoint := Parse(r.Point)
	age := now.Sub(newest.Start)
	reason := fmt.Sprintf("the newest point of the continuous backup is %s old", age.Round(time.Second))
	switch limit := lateAfter(r.Interval); {
	case r.Empty && !gone, hasPoint && age.Abs() <= limit, !hasPoint && now.Sub(r.Since).Abs() <= limit:
		return nil
	case !hasPoint:
		reason = "the continuous backup has no point that can be restored"
	case age < 0:
		reason = "the age of the newest point of the continuous backup is unknown, because the clock has gone back"
	}
	remedy := "fix that cause, and node " + r.Name + " continues by itself; its log has the details"
	switch {
	case r.Node == 0:
		reason += ": " + cmp.Or(r.Obstacle, "no node has become its writer")
		remedy = "finish any upgrade, and check that the catalog has a leader"
	case gone:
		reason += ": node " + r.Name + " wrote it and is gone"
		remedy = "start that node, or give --backup-continuous and --backup-dir to another one"
	case now.Sub(r.Renewed) > silentAfter:
		reason += ": node " + r.Name + " no longer reports on it"
		remedy = "check that node " + r.Name + " still has --backup-continuous, and reaches the catalog's leader"
	case r.Obstacle == "":
		remedy = "an increment is taking long: " + slowRemedy + r.Name
	case strings.HasPrefix(r.Obstacle, slowIncrement):
		reason, remedy = reason+": "+r.Obstacle, slowRemedy+r.Name
	default:
		reason += ": " + r.Obstacle
	}
	return []view.Problem{{Kind: "backup_stale", Thing: "fleet", Reason: reason, Remedy: remedy}}
}

// problems returns what does not stop the points, so that only the writer knows of it.
func (p *plan) problems(now moment, node, location string) (all []view.Problem) {
	add := func(kind, reason, remedy string) {
		all = append(all, view.Problem{Kind: kind, Thing: node, Reason: reason, Remedy: remedy})
	}
	if p.chain != nil && p.base.failingFor(now) > time.Minute {
		add("backup_failed",
			fmt.Sprintf("the continuous backup gets no new base, so a restore reads more and more: %v", p.base.err),
			"make sure that node "+node+" can write large files to "+location+"; it retries automatically")
	}
	if p.loss.noticed != (moment{}) && now.mono-p.loss.noticed.mono < lossShown {
		add("backup_damaged", "files of the continuous backup have disappeared, so some of its points cannot be restored",
			"find out what deletes files in "+location+", such as a rule of the bucket; fleetctl backup ls shows what is left")
	}
	if p.rivaled {
		add("backup_damaged", "another process writes the same series to "+location+", so a point may have its data instead",
			"stop any fleet that runs on copies of the data directories, or give it another --backup-dir")
	}
	if err := cmp.Or(p.unremoved, p.survey.err); err != nil && p.listed {
		add("backup_not_removed", fmt.Sprintf("old files of the continuous backup cannot be removed: %v", err),
			"let node "+node+" list and delete in "+location+"; if the storage locks files, raise --backup-window")
	}
	// Until the fleet has a point of its own, the others may be all that is left of it.
	if len(p.strays) > 0 && p.newest.ID != "" {
		add("backup_orphaned", fmt.Sprintf("%s has continuous backups of a former fleet that no node will remove: series %s",
			location, strings.Join(p.strays, ", ")),
			"delete the files whose names begin with that series and a hyphen when you no longer need them")
	}
	return all
}
