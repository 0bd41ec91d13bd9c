package model

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/testing/model/rig"
)

// Simulated returns the target that runs cases on the fleets that all models share.
func Simulated(fleets rig.Target) Target {
	start := func(app *App, seed uint64, use func(System)) error {
		s := &simulated{app: app, upgraded: Nodes}
		c := rig.Config{
			Zones: Nodes, Names: Names(), FillsDisks: app.FillsDisks,
			Types:      func(zone int) []group.Type { return app.Types(zone < s.upgraded) },
			OneBuild:   func() bool { return s.upgraded == Nodes },
			Traffic:    rig.Traffic{Bursts: app.Bursts, Release5: app.Release5},
			RowsOnDisk: app.RowsOnDisk,
		}
		return fleets(seed, c, func(f rig.Fleet) {
			s.Fleet = f
			use(s)
		})
	}
	const features = All | Bursts | Upgrades | Functions | Creation | Finishes
	return Target{Name: "sim", Features: features, Slack: 2 * time.Second, Start: start}
}

// simulated is the only System that has deploys and restores.
type simulated struct {
	rig.Fleet
	app      *App
	upgraded int // zones with the new build
}

func (s *simulated) throughPorts(jobs []Job) (all []rig.Job) {
	for _, job := range jobs {
		all = append(all, func(ctx context.Context, n rig.Node) {
			port := NodePort(n.Node)
			port.Scan = n.Scanner.Scan
			port.Sleep = func(ctx context.Context, d time.Duration) {
				_ = scheduler.Sleep(ctx, n.Exec, d) // if ctx ends, the next call says so
			}
			if s.app.Slots {
				port.Caller = n.Slots
			}
			job(ctx, port)
		})
	}
	return all
}

func (s *simulated) Do(jobs ...Job) { s.Start(s.throughPorts(jobs)...)() }

func (s *simulated) Go(job func(context.Context, Port) bool) {
	s.Background(func(ctx context.Context, n rig.Node) bool { return job(ctx, NodePort(n.Node)) })
}

func (s *simulated) Disturb(what Deed, name string, seed uint64) {
	switch what {
	case Upgrade:
		s.UpgradeRelease()
	case Fault:
		s.Fleet.Disturb(seed)
	case FillDisks:
		s.FillDisks(0)
	case Unload:
		s.Wait(5 * time.Second)
	case Transfer:
		s.Lead(name, rand.New(rand.NewPCG(seed, 0)).IntN(Nodes))
	case Move:
		_, release := s.Confine(name)
		release()
	}
}

// deploy restarts one zone after another, until a number of them run the new build.
func (s *simulated) deploy(upgraded int) {
	s.Restart() // waits until all nodes serve
	for s.upgraded < upgraded {
		s.upgraded++
		s.Restart(s.upgraded - 1)
	}
	for s.upgraded > upgraded {
		s.upgraded--
		s.Restart(s.upgraded)
	}
}
