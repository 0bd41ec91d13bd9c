package storage_test

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

func TestHazard346_LessHistoryNeedsAllBuilds(t *testing.T) {
	integration.Only(t)
	for name, less := range map[string]func(*group.Definition[diary]){
		"a shorter window": func(d *group.Definition[diary]) { d.KeepHistory(time.Second) },
		"no window":        func(d *group.Definition[diary]) { d.KeepHistory(0) },
		"a lower limit":    func(d *group.Definition[diary]) { d.MaxHistoryBytes(1) },
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				d, next := newDiaries(group.OnDemand{}, false), newDiaries(group.OnDemand{}, false, less)
				f := fleettest.Start(t, 3, d)
				first := d.must(t, f.Node(0), "d", titles("a"))
				for node := range 3 {
					d.must(t, f.Node(node), "d", titles("b"))
					d.expect(t, f.Node(node), "d", firstDraft, group.AsOf(first))
					f.Deploy(node, next)
					time.Sleep(5 * time.Second)
				}
				d.must(t, f.Node(0), "d", titles("c"))
				d.expectUnknown(t, f.Node(0), "d", first, "")
			})
		})
	}
}

func TestAnIdleObjectWithRemoveAfterIsTrimmedOnTime(t *testing.T) {
	integration.Only(t)
	inVirtualTime(t, func(t *testing.T) {
		const window, removeAfter = 10 * time.Minute, 30 * time.Minute
		d := newDiaries(group.OnDemand{RemoveAfter: removeAfter}, false, func(d *group.Definition[diary]) { d.KeepHistory(window) })
		f := fleettest.StartWith(t, fleet.Config{Types: []group.Type{d}, Defaults: group.Config{UnloadAfter: time.Minute}})
		used := d.must(t, f.Node(0), "d", diaryEdit{Titles: []string{"a"}, Pad: 10_000}, titles(""))
		time.Sleep(5 * time.Minute)
		f.Stop(0) // a start must know when the trimming is due, without loading the object
		f.Start(0)

		time.Sleep(time.Until(used.Add(window + time.Minute)))
		if h, err := historyOf(t, f.Node(0), "d"); err != nil || h.Bytes > 1000 {
			t.Errorf("after its window, the history has %d bytes, %v", h.Bytes, err)
		}
		time.Sleep(time.Until(used.Add(removeAfter*5/4 + time.Minute))) // the trimming was no use of the object
		d.expect(t, f.Node(0), "d", noDiary)
	})
}

func TestADrainedNodeHasNoSayInTheWindow(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		d := newDiaries(group.OnDemand{}, false)
		brief := newDiaries(group.OnDemand{}, false, func(d *group.Definition[diary]) { d.KeepHistory(time.Second) })
		f := fleettest.Start(t, 4, d)
		noErrors(t, f.Node(3).Deactivate(t.Context(), nil))
		for node := range 3 {
			f.Deploy(node, brief)
		}
		time.Sleep(5 * time.Second)
		for range 20 {
			if all, err := testbed.Undoer(f.Node(0)).Policies(t.Context()); err != nil || all[0].Keep != 1 {
				t.Fatalf("the policies are %+v, %v", all, err)
			}
			time.Sleep(130 * time.Millisecond)
		}
	})
}
