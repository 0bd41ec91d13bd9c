// Package fleet runs a node of a fleet. A fleet is a set of processes that host many Raft groups, decide which nodes hold
// the replicas of each group, and route every call to the group's leader. The API calls a replica a member.
//
// A program defines its types with package [group], starts a node, and calls groups by name:
//
//	node, err := fleet.Activate(ctx, "zone-1", fleet.Config{DataDir: "data", Types: []group.Type{counters}})
//	if err != nil {
//		return err
//	}
//	defer node.Close()
//	total, err := add.Call(ctx, node, "orders", 1)
//
// Most programs need little more than this. The sections below list the rest of the API by task. All methods of [Node] are
// safe for concurrent use.
//
// # Start a node
//
//   - [Activate] starts a node that hosts groups, and joins or creates a fleet. This is the usual way. See [Config].
//   - [Open] followed by [Node.Activate] does the same in two steps. A node that is never activated hosts no groups, but
//     can call them. For a process that only calls, package [github.com/raftfleet/raftfleet/fleet/client] is lighter.
//   - [Node.Reload] and [Node.ReloadFrom] replace tokens, gossip keys and certificates while the node runs.
//   - [Node.Ready], [Node.CaughtUp], [Node.Live] and [Node.Opening] answer health checks. [Node.Done] and [Node.Err]
//     report that the node has stopped.
//   - [Node.Name], [Node.ID], [Node.GossipAddr], [Node.ListenAddr] and [Node.AdminAddr] identify the node.
//
// # Stop a node
//
//   - [Node.Close] is right for a restart or a deploy. The node's replicas stay in its data directory.
//   - [Node.Shutdown] is right for a node that will not come back. It moves as many replicas as it can to other nodes,
//     and then closes the node.
//   - [Node.Deactivate] moves all replicas away and waits until none is left, but keeps the node running.
//   - [Node.Drain] is the operator's version of Deactivate. It works on any node of the fleet, and lasts through restarts
//     until [Node.Undrain]. [Node.DrainProgress] reports how far it is.
//
// [Node.Check] tells you beforehand whether stopping a node would leave a group without a quorum.
//
// # Create and remove groups
//
//   - With [group.Definition.OnDemand], the first command to a name creates the group. Use this for one object per user,
//     room or order. It needs no call in this package.
//   - [Node.EnsureConsensusGroup] creates a group unless it exists. Use it at startup for groups with fixed names.
//   - [Node.AddConsensusGroup] fails with [ErrGroupExists] if the name is taken. Use it when a duplicate is a mistake, or
//     to give the group an initial state with a [GroupOption].
//   - [Node.AddConsensusGroups] creates thousands of groups at once, for example during an import.
//   - [Node.RemoveConsensusGroup] removes a group. With [Keep], the state stays as an archive: see [Node.Archives],
//     [Restore], [AllowDuplicates] and [Node.DropArchive].
//
// # Call groups
//
// Pass the node to [group.Operation.Call], [group.Operation.Watch] or [group.Transact]. These use [Node.Command],
// [Node.Commands], [Node.Query] and [Node.Watch], which take encoded bytes; you rarely need to call those yourself.
//
// A call ends with its context or, if the context has no deadline, after [Config.CallTimeout]. When a command fails,
// [OutcomeOf] tells you whether it may have been applied.
//
// # Observe changes
//
//   - [group.Operation.Watch] yields the latest result of a query, and may skip intermediate results. Use it to keep a
//     screen or a cache current.
//   - [group.StreamOf.Follow] yields every item of a stream, in order. Use it when you must not miss a change.
//   - [group.Hooks] run on the nodes that host a group, for example to do work while the node is the leader.
//   - [Node.Events] reports what happens to the fleet itself, such as nodes joining and replicas moving.
//
// # List and inspect groups
//
//   - [Node.Groups] iterates over groups, and [Node.ListGroups] returns one page. [Node.GroupNames] returns only names, and
//     is sure to include every group that was created before the call.
//   - [Node.GroupStatus] and [Node.Leader] describe a group's replicas and its leader.
//   - [Node.GroupState] and [Node.GroupRows] return its data as JSON.
//
// # Change a group
//
//   - [Node.SetReplicas] changes the number of replicas, [Node.SetPlacement] their nodes, and [Node.TransferLeader] the leader.
//   - [Node.GroupConfig] returns the group's settings. [Node.ChangeGroupConfig] changes some of them, and
//     [Node.UpdateGroup] replaces all.
//
// # Manage background work
//
//   - Timers: [Node.Timers], [Node.CancelTimers], [Node.FailingTimers], [Node.RetryTimers].
//   - Effects and stream consumers: [Node.Effects], [Node.RetryEffects], [Node.CancelEffects], [Node.SkipItem].
//   - Messages between groups: [Node.Messages], [Node.CancelMessages].
//
// # Monitor and balance the fleet
//
//   - [Node.Status] summarizes the fleet, with its problems and their remedies.
//   - [Node.Nodes], [Node.NodeDetail], [Node.Labels], [Node.Drained] and [Node.GossipMembers] describe nodes.
//   - [Node.Balance], [Node.Moves], [Node.Plan] and [Node.Skew] show how rebalancing is going. [Node.Explain] says why a
//     group is where it is, and [Node.WhatIf] predicts the effect of adding or losing nodes.
//   - [Node.Pause], [Node.Resume], [Node.Limits] and [Node.SetLimits] control rebalancing.
//   - [Node.SetFollowRule] and [Node.FollowRules] say which groups are led near their callers.
//
// # Undo mistakes
//
// An object whose type has [group.Definition.KeepHistory] keeps what its commands overwrite, even after it has ended. Programs read
// its past with [group.AsOf]. Operators list its changes and rewind it with fleetctl history and fleetctl rewind.
//
// # Back up, verify and erase data
//
//   - [Config.Backups] schedules backups, also continuous ones, and [Node.Backup] makes one now.
//   - [Node.Restore] restores a backup. [Node.AcceptRestore] accepts an incomplete restore, and [Node.ResumeEffects] starts
//     the effects that a restore has paused.
//   - [Node.Scrub] and [Node.ScrubProgress] check a node's files for damage.
//   - [Node.Erase] and [Node.EraseProgress] remove the last traces of deleted data from the files of all nodes.
//
// # Recover from failures
//
//   - [Node.Forget] declares that a node will never return, so that its replicas are replaced now.
//   - [Node.ReleaseGroup] restarts a group that was quarantined because its code crashed the process.
//   - [Node.Recover] and [Node.RecoverCatalog] rebuild a group or the catalog that has lost its quorum for good, and
//     [Node.SkipCommands] skips a command that stops a state machine. These three can lose acknowledged work.
//     [Node.CatalogRecovery] previews a recovery of the catalog.
package fleet
