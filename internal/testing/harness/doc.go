// Package harness runs the fleets of package localfleet in tests that kill, stop, pause and wipe nodes. It builds fleetd, and keeps the logs
// of a test that fails. Churn changes a fleet while clients write.
//
//	f := harness.New(t, localfleet.Config{Nodes: 3})
//	f.AddGroups(ctx, "counter", 10, 3)
//	load := f.StartLoad(localfleet.LoadConfig{Groups: f.Groups()})
//	f.Nodes()[0].Kill()
//	…
//	account, err := load.Finish(ctx)
package harness
