// Package group defines what the groups of a fleet replicate, and calls them.
//
// A group replicates a state. [DefineObject] names the type of the state, and [Command] and [Query] add operations; [Command0] and
// [Query0] add operations without an argument. They belong in package variables, the same on every node:
//
//	type Counter struct{ Value int64 }
//
//	var Counters = group.DefineObject("counter", func() *Counter { return new(Counter) })
//
//	var Add = group.Command(Counters, "add", func(c *Counter, n int64) (int64, error) {
//		c.Value += n
//		return c.Value, nil
//	})
//
//	var Get = group.Query0(Counters, "get", func(c *Counter) (int64, error) {
//		return c.Value, nil
//	})
//
// Any node can call a group:
//
//	total, err := Add.Call(ctx, node, "orders", 1)
//	total, err = Get.Call(ctx, node, "orders")
//
// # Objects and state machines
//
// Only the leader of an object runs a command, and the log holds what it did. So a command that fails leaves nothing behind, and no deploy
// changes what was acknowledged. The price is that the state is encoded after each command.
//
// [Define] and [Machine] make state machines, for large states and the highest rates. Every replica runs each command, and runs it again after
// a crash. So a command must be deterministic: its effect and its result depend only on the state, its argument and its [Meta]. It must not use
// the clock, random numbers or the iteration order of a map.
//
// # Tables and streams
//
// An object keeps what is too large for its state in a [Table], and finds rows by an [Index]. Callers follow a [Stream] or the [Changes] of a
// table, and [Consume] passes them to other systems.
//
// # Timers, effects and watchers
//
// A command can run another one later with [Operation.Schedule], start an action outside of the state with [Action.Do], and end its
// group with [End]. [Operation.Watch] yields the result of a query whenever it changes. With [Definition.OnDemand], the first
// command on a name creates its group.
//
// # Repeated commands
//
// A command is applied at most once, although a call sends it again when an answer is lost or the leader changes. Each command
// has a [CommandID], and the group keeps the result until the caller has it. [Config.SessionTTL] limits for how long.
package group
