package releases

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleetage"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// meterAnswers are the part of answers that only the fleet of meters has.
type meterAnswers struct {
	Alone   []step          `json:",omitempty"` // each of the first three nodes can answer these from its own directory
	Bell    []step          `json:",omitempty"` // what the bell has heard two hours later, if nobody calls a meter
	Failed  []failedTimer   `json:",omitempty"` // by group
	Retired []fleet.GroupID `json:",omitempty"` // lostNode still has replicas of them
	Points  []savedPoint    `json:",omitempty"`
}

type failedTimer struct {
	Group string
	Timer view.Timer
}

// A savedPoint is a point of a continuous backup, with what a fleet must answer after restoring it.
type savedPoint struct {
	Dir    string // plainSeries or encryptedSeries
	Point  view.BackupPoint
	Groups []listed
	Reads  []step
	Failed []failedTimer `json:",omitempty"`
}

const (
	// lostNode was stopped for good before its groups were recovered or removed.
	lostNode = "n4"

	// These are the directories of the two continuous backups.
	plainSeries     = "plain"
	encryptedSeries = "encrypted"
)

// meterFleet has the label "site" on the first three nodes, and the label "pair" on n3 and lostNode.
func meterFleet(t *testing.T, dir string) *testFleet {
	return &testFleet{t: t, dir: dir, types: []group.Type{meters}, configure: func(c *fleet.Config) {
		if c.Name != lostNode {
			c.Labels["site"] = "main"
		}
		if c.Name == "n3" || c.Name == lostNode {
			c.Labels["pair"] = "yes"
		}
	}}
}

// Replicas that a release had unloaded open whole, in whichever form it had left them. Healthy replicas would hide the
// loss of an entry in one directory, so the nodes also start alone and in pairs.
func TestDataOfMeters(t *testing.T) {
	t.Parallel()
	for _, r := range From(t, 8) {
		dir := filepath.Join(r.Dir, "meters")
		text, err := os.ReadFile(filepath.Join(dir, "answers.json"))
		must(t, err)
		var a answers
		must(t, json.Unmarshal(text, &a))
		soon := a.Killed.Add(time.Minute)
		run := func(name string, check func(t *testing.T, f *testFleet)) {
			t.Run(r.Name+"/"+name, func(t *testing.T) {
				slowUnlessNewest(t, r)
				t.Parallel()
				check(t, meterFleet(t, Unpack(t, filepath.Join(dir, "folders.tar.gz"))))
			})
		}

		run("folders", func(t *testing.T, f *testFleet) {
			f.start(soon)
			f.checkFailedTimers(a.Failed)
			f.checkRetired(a.Retired, soon)
			f.check(a)
			f.retryFailedTimers(a.Failed)
		})
		run("alone", func(t *testing.T, f *testFleet) {
			for _, name := range nodeNames {
				f.open(name, ClockAt(soon))
				f.run(a.Alone)
				f.stop()
			}
		})
		for _, missing := range nodeNames[:2] { // n3 has the only replicas of some groups
			run("without "+missing, func(t *testing.T, f *testFleet) {
				for _, name := range nodeNames {
					if name != missing {
						f.open(name, ClockAt(soon))
					}
				}
				f.activate()
				f.run(slices.Concat(a.Reads, a.Retries, a.Writes))
			})
		}
		run("timers fire without a call", func(t *testing.T, f *testFleet) {
			f.start(a.Killed.Add(2 * time.Hour))
			f.run(a.Bell)
		})
		t.Run(r.Name+"/points", func(t *testing.T) {
			integration.Only(t)
			t.Parallel()
			backups := Unpack(t, filepath.Join(dir, "backups.tar.gz"))
			for _, p := range a.Points {
				f := meterFleet(t, t.TempDir())
				f.start(soon)
				f.restorePoint(backups, p, view.Selection{})
				await(t, func() error {
					have, err := list(t.Context(), f.nodes[0])
					return errors.Join(err, contains(encode(have.Groups), encode(p.Groups)))
				})
				f.run(p.Reads)
				f.checkFailedTimers(p.Failed)
				f.stop()
			}
		})
	}
}

// restorePoint restores a point of one of the continuous backups below dir.
func (f *testFleet) restorePoint(dir string, p savedPoint, selected view.Selection) {
	t, options := f.t, view.PointOptions{At: p.Point.End}
	if p.Dir == encryptedSeries {
		text, err := os.ReadFile(filepath.Join(dir, backupKeyFile))
		must(t, err)
		key, err := fleetage.ParseIdentities(text)
		must(t, err)
		options.Decrypt = key.Decrypt
	}
	files, found, err := fleet.Backups{Dir: filepath.Join(dir, p.Dir)}.OpenPoint(t.Context(), options)
	must(t, err)
	defer files.Close()
	must(t, expect(found.ID == p.Point.ID, "found the point %+v, want %+v", found, p.Point))
	_, err = f.nodes[0].Restore(t.Context(), files, view.RestoreOptions{Selection: selected})
	must(t, err)
}

// checkFailedTimers checks that the fleet reports these timers before anybody has called their objects, and that the
// objects still have them.
func (f *testFleet) checkFailedTimers(want []failedTimer) {
	t, node := f.t, f.nodes[0]
	await(t, func() error {
		all, err := node.FailingTimers(t.Context(), "", "", 0)
		have := slices.DeleteFunc(all.Objects, func(o view.FailingObject) bool { return o.Failed == 0 })
		same := slices.EqualFunc(have, want, func(o view.FailingObject, w failedTimer) bool {
			return o.Group == w.Group && o.Key == w.Timer.Key && contains(encode(o.Failure), encode(w.Timer.Failure)) == nil
		})
		return errors.Join(err, expect(same, "the failed timers are %s, want %s", encode(have), encode(want)))
	})
	for _, w := range want {
		have, err := node.Timers(t.Context(), view.TimerQuery{Group: w.Group, Failed: true})
		must(t, errors.Join(err, contains(encode(have.Timers), encode([]view.Timer{w.Timer}))))
	}
}

// retryFailedTimers checks that the failed timers still have their arguments.
func (f *testFleet) retryFailedTimers(failed []failedTimer) {
	for _, w := range failed {
		retried, err := f.nodes[0].RetryTimers(f.t.Context(), view.FailingTimerFilter{Group: w.Group})
		must(f.t, errors.Join(err, expect(retried == 1, "%d timers of %s were retried", retried, w.Group)))
		rung := encode(map[string][]string{"Rung": {w.Timer.Key}})
		f.run([]step{{Group: w.Group, Type: meters.TypeName(), Op: "read", Want: rung, Await: true}})
	}
}

// checkRetired checks that the running nodes remember the retired groups. It then brings back the lost node, which must
// delete its replicas of them.
func (f *testFleet) checkRetired(groups []fleet.GroupID, now time.Time) {
	t := f.t
	for i, list := range f.retired {
		have := list.Groups()
		must(t, expect(slices.Equal(have, groups), "%s has retired %v, want %v", nodeNames[i], have, groups))
	}
	must(t, f.open(lostNode, ClockAt(now)).Activate(t.Context(), lostNode))
	f.subscribers = []string{lostNode} // it gets a replica of the recovered group, so a restart must include it
	for _, g := range groups {
		await(t, func() error {
			_, hosted := f.hosts[len(nodeNames)].Directory.Info(g)
			return expect(!hosted, "%s still has a replica of the retired group %s", lostNode, g)
		})
	}
}
