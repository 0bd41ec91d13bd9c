//go:build unix

package releases

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleetage"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

// TestRecordMeters writes the directory meters of a release, see testdata/add-release.
func TestRecordMeters(t *testing.T) { recordInOneProcess(t, "meters", recordMeters, checkMeterStorage) }

// A meterScript fills meters. It computes their states itself, so the answers do not depend on the release.
type meterScript struct {
	*recorder
	fleet   *testFleet
	backups fleet.Backups // of the next start
	faults  faults
	models  map[string]*meterModel
}

// A meterModel is what a meter must contain.
type meterModel struct {
	meter
	samples []meterSample
	alarms  []string // they fire within two hours after the recording
	unsure  *step    // a command that the meter may have applied
}

// meterMemory is less than the ballast needs, so every other replica is unloaded as soon as it is idle.
const meterMemory = 256 << 10

// failingMeter has a timer that may fire at any moment in a later release.
const failingMeter = "timers/failing"

var onMainSite = fleet.WithPlacement(group.Placement{
	Require: map[string]string{"site": "main"}, PreferLeader: on("n1"),
})

func newMeterScript(t *testing.T, work, dir string) *meterScript {
	s := &meterScript{
		recorder: &recorder{
			t: t, work: work, types: map[string]string{}, called: map[string]bool{}, stored: map[string]view.GroupStatus{},
		},
		fleet: meterFleet(t, dir), models: map[string]*meterModel{},
	}
	label := s.fleet.configure
	s.fleet.configure = func(c *fleet.Config) {
		label(c)
		c.MemberMemory, c.Backups = meterMemory, s.backups
	}
	s.faults.install(s.fleet)
	return s
}

func recordMeters(t *testing.T, work string) *recorder {
	s := newMeterScript(t, work, filepath.Join(work, "folders"))
	donor := recordDonor(t, work)

	now := time.Now().Add(-3 * time.Hour)
	s.restart(now)
	s.create("ballast", fleet.WithConfig(group.Config{UnloadAfter: -1}))
	s.pad("ballast", 2*meterMemory)
	s.create(bell)
	s.leaveFailedTimers(now)
	s.leavePoints()

	s.restart(time.Now())
	s.leaveRejection()
	s.leaveRetired()
	s.leavePlanted(donor)
	s.leaveUnloaded()
	s.noteAnswers()
	return s.recorder
}

func (s *meterScript) restart(now time.Time) {
	s.fleet.stop()
	s.faults.disks = nil
	s.fleet.start(now)
	s.node = s.fleet.nodes[0]
	await(s.t, func() error {
		status, err := s.node.Status(s.t.Context())
		return errors.Join(err, expect(len(status.Catalog.Voters) == 3, "the catalog is %+v", status.Catalog))
	})
}

// create adds a meter on the first three nodes, and gives it a value.
func (s *meterScript) create(name string, options ...fleet.GroupOption) {
	s.createWith(name, 3, append(options, onMainSite)...)
}

func (s *meterScript) createWith(name string, replicas int, options ...fleet.GroupOption) {
	s.add(name, meters.TypeName(), replicas, options...)
	s.models[name] = new(meterModel)
	s.record(name)
}

// nextValue adds a value to the model, and returns the command that records it, with its answer.
func (s *meterScript) nextValue(name, op string) step {
	m := s.models[name]
	value := 1000*len(s.models) + len(m.Values)
	m.Values = append(m.Values, value)
	return s.step(name, op, fmt.Sprint(value), fmt.Sprint(len(m.Values)))
}

func (s *meterScript) record(name string) {
	must(s.t, s.nextValue(name, "record").check(s.t.Context(), s.node))
}

// recordWithKey records a value with an idempotency key, which later releases must still know.
func (s *meterScript) recordWithKey(name, op string) {
	command := s.nextValue(name, op)
	command.Key = "key " + string(command.Arg)
	must(s.t, command.check(s.t.Context(), s.node))
	s.Retries = append(s.Retries, command)
}

func (s *meterScript) pad(name string, size int) {
	s.call(name, "pad", fmt.Sprint(size))
	s.models[name].Padding = paddingOf(size)
}

func (s *meterScript) arm(name string, after time.Duration) {
	a := alarm{Text: fmt.Sprint(name, " after ", after), After: after}
	s.call(name, "arm", string(encode(a)))
	s.models[name].alarms = append(s.models[name].alarms, a.Text)
}

// reading returns the query that a meter must answer as its model does.
func (s *meterScript) reading(name string) step {
	m := s.models[name]
	return s.step(name, "read", ``, string(encode(m.display(m.samples))))
}

func (s *meterScript) names() []string { return slices.Sorted(maps.Keys(s.models)) }

// leaveFailedTimers restarts the fleet with later and later clocks, until one timer has used up its retries. Another
// timer begins later, and is still failing at the end.
func (s *meterScript) leaveFailedTimers(now time.Time) {
	const failed, failing = "timers/failed", failingMeter
	jam := func(name string) {
		s.create(name)
		s.call(name, "arm", string(encode(alarm{Text: name, Jams: true})))
	}
	// awaitFailure returns the timer once it has failed more often than before.
	awaitFailure := func(name string, before int) (timer view.Timer) {
		await(s.t, func() error {
			for _, final := range []bool{false, true} {
				page, err := s.node.Timers(s.t.Context(), view.TimerQuery{Group: name, Failed: final})
				if err == nil && len(page.Timers) == 1 && page.Timers[0].Failure != nil {
					timer = page.Timers[0]
					return expect(timer.Failure.Count > before, "the timer of %s is %+v", name, timer.Failure)
				}
			}
			return fmt.Errorf("no timer of %s has failed", name)
		})
		return timer
	}
	jam(failed)
	timer := awaitFailure(failed, 0)
	for !timer.Failure.Final {
		if timer.Failure.Count >= 6 && s.models[failing] == nil {
			jam(failing)
			awaitFailure(failing, 2)
		}
		now = now.Add(10 * time.Minute)
		s.restart(now)
		timer = awaitFailure(failed, timer.Failure.Count)
	}
	must(s.t, expect(strings.Contains(timer.Failure.Error, jammedText), "the timer has failed with %+v", timer.Failure))
	last := awaitFailure(failing, 5).Failure
	must(s.t, expect(last.Count < 10, "the timer of %s is about to fail for good: %+v", failing, last))
	s.Failed = []failedTimer{{failed, timer}}
	s.models[failing].alarms = []string{failing}
}

// leavePoints makes a continuous backup, and changes the fleet between its points.
func (s *meterScript) leavePoints() {
	const changed, ended, removed, large = "points/changed", "points/ended", "points/removed", "points/large"
	for _, name := range []string{changed, ended, removed, large, "points/unchanged"} {
		s.create(name)
	}
	sample := func(first, count int, text string) {
		m, rows := s.models[large], []meterSample(nil)
		for id := first; id < first+count; id++ {
			rows = append(rows, meterSample{id, strings.Repeat(fmt.Sprint(text, id), 500)})
		}
		s.call(large, "sample", string(encode(rows)))
		m.samples = slices.Replace(m.samples, first, min(first+count, len(m.samples)), rows...)
	}
	for first := 0; first < 400; first += 50 {
		sample(first, 50, "first ")
	}

	s.backups = fleet.Backups{Dir: filepath.Join(s.work, "backups", plainSeries), Continuous: time.Second}
	s.restart(time.Now())
	s.notePoint(plainSeries)

	s.record(changed)
	s.create("points/created")
	sample(7, 1, "second ")
	s.notePoint(plainSeries)

	s.record(changed)
	sample(399, 2, "third ")
	s.call(ended, "close", ``)
	must(s.t, s.node.RemoveConsensusGroup(s.t.Context(), removed))
	delete(s.models, ended)
	delete(s.models, removed)
	s.notePoint(plainSeries)
	s.backups = fleet.Backups{}
}

// notePoint waits for a point that has everything up to now.
func (s *meterScript) notePoint(series string) savedPoint {
	t, p := s.t, savedPoint{Dir: series, Failed: s.Failed}
	await(t, func() error {
		listing, err := list(t.Context(), s.node)
		p.Groups = listing.Groups
		return errors.Join(err, expect(len(p.Groups) == len(s.models), "the groups are %+v", p.Groups))
	})
	since := time.Now()
	await(t, func() error {
		all, err := s.backups.Points(t.Context())
		i := slices.IndexFunc(all, func(p view.BackupPoint) bool { return p.Start.After(since) })
		if i < 0 {
			return errors.Join(err, errors.New("there is no new point"))
		}
		p.Point = all[i]
		return nil
	})
	for _, name := range s.names() {
		if name != failingMeter && name != bell {
			p.Reads = append(p.Reads, s.reading(name))
		}
	}
	s.Points = append(s.Points, p)
	return p
}

// recordDonor fills another fleet, which leaves only an encrypted continuous backup.
func recordDonor(t *testing.T, work string) *meterScript {
	key, err := age.GenerateHybridIdentity()
	must(t, err)
	must(t, os.WriteFile(filepath.Join(work, "backups", backupKeyFile), []byte(key.String()+"\n"), 0o600))
	recipients, err := fleetage.ParseRecipients([]byte(key.Recipient().String()))
	must(t, err)

	s := newMeterScript(t, work, filepath.Join(work, "donor"))
	s.backups = fleet.Backups{
		Dir: filepath.Join(work, "backups", encryptedSeries), Continuous: time.Second, Encrypter: recipients,
	}
	s.restart(time.Now())
	defer s.fleet.stop()
	for _, name := range []string{"planted/plain", "planted/with a timer", "planted/with a key", "planted/called"} {
		s.create(name)
	}
	s.notePoint(encryptedSeries)
	s.record("planted/plain")
	s.arm("planted/with a timer", time.Hour)
	s.recordWithKey("planted/with a key", "audit")
	s.Points = []savedPoint{s.notePoint(encryptedSeries)}
	return s
}

// leavePlanted restores the groups of the donor, and moves a group while it is unloaded.
func (s *meterScript) leavePlanted(donor *meterScript) {
	t := s.t
	s.fleet.restorePoint(filepath.Join(s.work, "backups"), donor.Points[0], view.Selection{Prefix: "planted/"})
	maps.Copy(s.models, donor.models)
	maps.Copy(s.types, donor.types)
	s.Points, s.Retries = append(s.Points, donor.Points...), append(s.Retries, donor.Retries...)
	s.record("planted/called")

	const moved = "moved"
	s.createWith(moved, 1, fleet.WithPlacement(group.Placement{Require: on("n2")}))
	s.arm(moved, time.Hour)
	s.awaitUnloaded(moved)
	must(t, s.node.SetPlacement(t.Context(), moved, group.Placement{Require: on("n3")}))
	await(t, func() error {
		status, err := s.node.GroupStatus(t.Context(), moved)
		return errors.Join(err, expect(slices.Equal(nodesOf(status), []string{"n3"}), "%s is %+v", moved, status))
	})
}

// leaveRejection leaves a group that lingers only for a rejected command, in a snapshot of the catalog.
func (s *meterScript) leaveRejection() {
	const name = "rejected" + unlisted + "meter"
	s.types[name] = meters.TypeName()
	s.keyed(name, "record", `-1`, "first")
	reused := s.step(name, "record", `1`, ``)
	reused.Key, reused.Refused = "first", "key reused"
	s.always(reused)
	await(s.t, func() error {
		g, ok := s.fleet.undoers[0].Router.Catalog.Current().Group(name)
		return expect(ok && g.OnlyRejections, "the catalog has %+v", g)
	})
	must(s.t, s.node.Erase(s.t.Context())) // it takes a snapshot of the catalog
}

// leaveRetired loses a fourth node, and then recovers one of its groups and removes another.
func (s *meterScript) leaveRetired() {
	const recovered, removed = "retired/recovered", "retired/removed and reused"
	t, ctx, f := s.t, s.t.Context(), s.fleet
	lost := f.open(lostNode, scheduler.System)
	must(t, lost.Activate(ctx, lostNode))
	unloadsSoon := fleet.WithConfig(places["unloaded/"]) // the lost node has no ballast
	onPair := fleet.WithPlacement(group.Placement{Require: map[string]string{"pair": "yes"}})
	s.createWith(recovered, 2, unloadsSoon, onPair)
	s.createWith(removed, 1, unloadsSoon, fleet.WithPlacement(group.Placement{Require: on(lostNode)}))
	for _, name := range []string{recovered, removed} {
		s.Retired = append(s.Retired, s.idOf(name))
		s.awaitUnloaded(name)
	}
	slices.Sort(s.Retired)
	f.own.Delete(lost.ListenAddr())
	f.own.Delete(lost.GossipAddr())
	must(t, lost.Close())
	f.nodes, f.hosts = f.nodes[:len(nodeNames)], f.hosts[:len(nodeNames)]

	await(t, func() error { return s.node.Recover(ctx, recovered, recovered) })
	s.record(recovered)
	await(t, func() error { return s.node.RemoveConsensusGroup(ctx, removed, fleet.ForceRemoval()) })
	s.create(removed)
	s.record(removed)
}

// idOf returns the ID of a group without loading it, and notes it for checkMeterStorage.
func (s *meterScript) idOf(name string) (id fleet.GroupID) {
	await(s.t, func() error {
		g, ok := s.fleet.undoers[0].Router.Catalog.Current().Group(name)
		if ok {
			id = g.ID
		}
		return expect(id != 0, "the catalog lacks %s", name)
	})
	s.stored[name] = view.GroupStatus{GroupID: id}
	return id
}

// noteAnswers notes what each meter must answer now, after one more command, and when its timers have fired.
func (s *meterScript) noteAnswers() {
	listing, err := list(s.t.Context(), s.node)
	must(s.t, err)
	s.Groups, s.Limits = listing.Groups, listing.Limits
	must(s.t, os.WriteFile(filepath.Join(s.work, "retired.json"), encode(s.Retired), 0o600))

	var heard []string
	for _, name := range slices.DeleteFunc(s.names(), func(name string) bool { return name == bell }) {
		m := s.models[name]
		s.idOf(name)
		mayRing := name == failingMeter
		switch {
		case m.unsure != nil:
			s.Writes = append(s.Writes, *m.unsure)
		case !mayRing:
			s.Reads = append(s.Reads, s.reading(name))
		}
		if knowsItsCommit(name) && !mayRing {
			local := awaited(s.reading(name))
			local.Local = true
			s.Alone = append(s.Alone, local)
		}
		s.Writes = append(s.Writes, s.nextValue(name, "record"))
		if !mayRing {
			s.Writes = append(s.Writes, s.reading(name))
		}
		m.Rung, heard = slices.Sorted(slices.Values(m.alarms)), append(heard, m.alarms...)
		s.Later = append(s.Later, awaited(s.reading(name)))
	}
	s.models[bell].Rung = slices.Sorted(slices.Values(heard))
	s.Bell = []step{awaited(s.reading(bell))}
	s.Later = append(s.Later, s.Bell...)
}
