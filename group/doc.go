// Package group defines the state that a fleet replicates, and the operations on it.
//
// Each group has a name and a type. [DefineObject] declares a type, [Command] adds an operation that changes the state, and
// [Query] adds one that reads it. Declare them as package variables:
//
//	type Counter struct{ Value int64 }
//
//	var counters = group.DefineObject("counter", func() *Counter { return new(Counter) }).OnDemand(group.OnDemand{})
//
//	var add = group.Command(counters, "add", func(c *Counter, n int64) (int64, error) {
//		c.Value += n
//		return c.Value, nil
//	})
//
// Then call an operation through any [Caller], such as a node, a client or a test group:
//
//	total, err := add.Call(ctx, node, "orders", 1)
//
// The sections below list the API by task.
//
// # Define a type
//
//   - [DefineObject] is the right choice for most state. Only the leader runs a command, and the log stores the result.
//     A command that fails leaves no changes behind, and a deploy cannot change committed state. The cost is that the
//     state is encoded after every command, so keep large data in tables.
//   - [Define] declares a state machine, which has the highest throughput. Every replica runs each command, and runs it
//     again after a crash. Its commands must therefore be deterministic: they must not depend on the clock, on random
//     numbers or on the iteration order of a map.
//   - [RawType] declares a state machine that implements [Machine] and does its own encoding.
//
// [Definition.OnDemand] makes the first command to a name create the group, and [End] ends the group from inside a command.
// [Definition.Errors] lists the errors that callers can test for with errors.Is.
//
// # Add operations
//
// There are eight constructors, and they differ only in the signature of your function. Names with a 0 take no argument.
// Names that end in WithMeta also receive a [Meta], which you need for tables, streams, timers, effects, messages and [End].
//
//	your function                    changes the state   only reads it
//	func(*S, A) (R, error)           Command             Query
//	func(*S) (R, error)              Command0            Query0
//	func(Meta, *S, A) (R, error)     CommandWithMeta     QueryWithMeta
//	func(Meta, *S) (R, error)        Command0WithMeta    Query0WithMeta
//
// If in doubt, use [CommandWithMeta] and [QueryWithMeta]. Use [None] as the result of a command that returns nothing.
//
// # Call operations
//
//   - [Operation.Call] makes one call. A command is applied at most once, even if the call is retried after a lost reply or
//     a change of leader.
//   - [WithKey] gives a command an idempotency key, which makes it safe for your own code to retry it too. After an error,
//     [OutcomeOf] tells you whether the command may have been applied.
//   - Queries are linearizable. [Stale] and [Local] trade freshness for speed.
//   - [Operation.CallAll] sends many commands to one group, and [Operation.Each] runs one query on many groups.
//   - [CallJSON], [WatchJSON], [FollowJSON] and [StepJSON] call operations by name, for gateways. [Operations] lists them.
//
// # Store rows
//
//   - [Table] adds a table to an object. [TableOf.In] returns its [Rows] inside a command or query.
//   - [Index] finds rows by other fields, and [IndexOf.Unique] rejects duplicates. [MultiIndex] gives a row several keys, such as its tags.
//   - [Range] selects rows by key, and [Range.Page] returns them a page at a time.
//   - [GlobalIndex] finds rows in all objects of a type, and [GlobalIndexOf.Unique] rejects duplicates among them. [GlobalStateIndex] does so for states.
//
// # Observe changes
//
//   - [Operation.Watch] yields the latest result of a query, and may skip intermediate results.
//   - [Stream] adds an append-only log to an object, and [Changes] adds a stream of all changes to a table.
//     [StreamOf.Follow] yields every item, in order, for as long as your loop runs.
//   - [Consume] delivers a stream to another system. The fleet remembers the position and retries after failures.
//   - [Hooks] run on the nodes that host a group, for example to do work while the node is the leader.
//
// # Do work later, or outside the fleet
//
//   - [Operation.Schedule] and [Operation.ScheduleEvery] set timers that run a command later, or repeatedly.
//   - [Effect] declares an action with side effects, such as sending an email. [Action.Do] starts it from a command, and it
//     runs at least once after the command has committed.
//
// # Work with several groups
//
//   - [Operation.Send] sends a command to another group, which applies it later, exactly once. [Ask] also returns a reply.
//   - [Atomically] runs a function whose calls to several objects are one transaction, and [AtomicallyWithKey] makes that safe to repeat.
//   - [Transact] and [TransactWithKey] are faster if all steps are known in advance. [Operation.On] makes the steps.
//
// # Read the past
//
//   - [Definition.KeepHistory] keeps what commands overwrite or delete, so that operators can list the changes and rewind an object.
//     That includes the state and tables of an object after [End].
//   - [AsOf] runs a query on an object as it was at an earlier time. [Definition.RefuseAsOf] forbids that.
//
// # Change a type in a later deploy
//
// Adding a field needs no declaration. For other changes, use these:
//
//   - [Definition.Renamed], [Definition.Dropped] and [Migrate] for the state.
//   - [TableOf.Renamed], [TableOf.Dropped], [MigrateRows], [MigrateItems] and [IndexOf.Version] for tables and streams.
//   - [Definition.Behavior] for a change to the commands of a state machine.
//
// Package [github.com/raftfleet/raftfleet/group/grouptest] tests a type, and changes to it, without a fleet.
package group
