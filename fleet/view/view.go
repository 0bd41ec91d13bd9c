// Package view has the types of what a node reports about its fleet. They are the results of the methods of package fleet, and
// also the JSON of the admin API and of `fleetctl -o json`. The JSON names are stable: fields may be added, but never renamed.
//
// A node is identified by its name. If two nodes of the fleet have the same name, both are identified by their ids. Calls accept
// both.
//
// # Types by task
//
//   - Check the fleet's health: [Status], [Problem], [ZoneLink], [Event], [Top].
//   - Look at nodes: [Node], [NodeDetail], [NodeCheck], [DrainProgress].
//   - Look at groups: [Group], [GroupStatus], [GroupState], [GroupRows].
//   - Follow rebalancing: [Balance], [Move], [Skew], [Explanation], [WhatIf].
//   - Manage background work: [Timers], [Effects], [Messages].
//   - Back up and restore: [BackupOptions], [Backup], [RestoreOptions], [Restored], [BackupStore].
package view

import (
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Status is the state of the whole fleet, as one node sees it.
type Status struct {
	FleetID             ident.FleetID `json:"fleet_id"`
	FleetName           string        `json:"fleet_name,omitempty"` // empty if the fleet has no name
	Node                string        `json:"node"`                 // the node that answers
	Nodes               []Node        `json:"nodes"`
	Groups              int           `json:"groups"`
	GroupsUnused        int           `json:"groups_unused"`    // those of them that nobody has used yet, so they have no members
	GroupsLingering     int           `json:"groups_lingering"` // not among them: they have ended, and their members keep keys, messages or decisions
	GroupsWithoutLeader int           `json:"groups_without_leader"`
	Members             int           `json:"members"`
	MovesInFlight       int           `json:"moves_in_flight"`
	Catalog             Catalog       `json:"catalog"`
	Problems            []Problem     `json:"problems"`
	// GroupsAtRisk counts the groups that are one failure away from losing their majority, because replicas are down, have
	// failed or are missing. It leaves out groups that have no majority, and those that ask for fewer than three replicas.
	GroupsAtRisk int `json:"groups_at_risk"`
	// ClusterVersion numbers the formats and rules that the fleet uses. It rises once all nodes run a release that knows newer ones, and
	// from then on no node can go back to an older release. It is 0 if the node that answers does not know it.
	ClusterVersion int `json:"cluster_version"`
	// Links has the state of the network for each pair of zones, ordered by their names.
	Links []ZoneLink `json:"links,omitempty" msgpack:",omitempty"`
	// Background has the nodes that are doing background work, by name.
	Background []Background `json:"background,omitempty" msgpack:",omitempty"`
	// NewConsumers has the progress of the consumers that may not have reached all objects yet.
	NewConsumers []NewConsumer `json:"new_consumers,omitempty" msgpack:",omitempty"`
	// ContinuousBackup is nil if the fleet has none.
	ContinuousBackup *ContinuousBackup `json:"continuous_backup,omitempty" msgpack:",omitempty"`
	// IncompleteRestores are the restores whose groups do not serve yet.
	IncompleteRestores []IncompleteRestore `json:"incomplete_restores,omitempty" msgpack:",omitempty"`
	// Joining is set if the node has not joined a fleet yet. All other fields except Node, FleetID and Problems are empty then.
	Joining *Joining `json:"joining,omitempty"`
}

// The values of Joining.State.
const (
	JoiningNotActivated = "not activated" // Activate was not called
	JoiningSearches     = "joining"       // it looks for a fleet, or for other nodes to create one
	JoiningEnters       = "entering"      // it belongs to a fleet, but has no copy of the catalog yet
)

// Joining is the progress of a node that joins a fleet.
type Joining struct {
	State        string      `json:"state"` // not activated, joining, entering
	Zone         string      `json:"zone,omitempty"`
	Join         []string    `json:"join"`          // the configured addresses
	ListedSeen   int         `json:"listed_seen"`   // listed nodes that are alive and new, with itself
	ListedWanted int         `json:"listed_wanted"` // how many are needed to create a fleet; 0 if it is not listed
	Errors       []JoinError `json:"errors"`        // addresses that could not be joined

}

// JoinError is the last error of a join address.
type JoinError struct {
	Addr   string    `json:"addr"`
	Time   time.Time `json:"time"`
	Reason string    `json:"reason"`
}

// Catalog says which nodes host the catalog.
type Catalog struct {
	Leader string   `json:"leader"` // empty while there is none
	Term   uint64   `json:"term"`
	Voters []string `json:"voters"` // a change shows once it is complete
}

// The values of Node.State.
const (
	StateJoining  = "joining"  // registered, but not active yet
	StateActive   = "active"   // it can have members
	StateSuspect  = "suspect"  // gossip does not hear it: it keeps its members and gets no new ones
	StateDraining = "draining" // its members leave
	StateInactive = "inactive" // hosts nothing
	StateDead     = "dead"     // its members are being replaced
)

// Node is one node of the fleet.
type Node struct {
	ID ident.NodeID `json:"id"`
	// Name is fleet.Config.Name. If several nodes have the same, @ and the first digits of ID follow, such as host@7be4.
	Name    string    `json:"name"`
	Zone    string    `json:"zone"`
	State   string    `json:"state"` // joining, active, suspect, draining, inactive, dead
	Alive   bool      `json:"alive"` // gossip hears it
	Members int       `json:"members"`
	Leaders int       `json:"leaders"`
	Weight  int       `json:"weight"`
	Since   time.Time `json:"since"`            // when it entered State
	Reason  string    `json:"reason,omitempty"` // why it is in State, if known
	Addr    string    `json:"addr"`             // where other nodes reach it
	Admin   string    `json:"admin,omitempty"`  // its admin API
	// Drained says that an operator has drained the node, which holds through restarts until it is undrained.
	Drained bool `json:"drained,omitempty"`
	// Labels are those of fleet.Config.Labels.
	Labels map[string]string `json:"labels,omitempty"`
	// Build identifies the program that the node has published last. It is empty until then, and until an upgrade from release 2 is complete.
	Build string `json:"build,omitempty"`
}

// NodeType is a type that the program of a node has.
type NodeType struct {
	Name     string `json:"name"`
	Behavior int    `json:"behavior,omitempty"` // the newest version of its behavior, see group.Definition.Behavior
	// Commands and Queries are sorted. A type with a group.Machine of its own has none.
	Commands []string `json:"commands,omitempty"`
	Queries  []string `json:"queries,omitempty"`
}

// NodeDetail is a node with its problems, and with those of its members that are not ready.
type NodeDetail struct {
	Node
	WithoutLeader int    `json:"without_leader"` // its groups that have no leader, and do not elect one when they are called
	Late          int    `json:"late"`           // its members that wait to be rebuilt, or lack so many entries that their groups cannot rely on them yet
	MaxLag        uint64 `json:"max_lag"`        // the most entries that one of them lacks, as far as it is known
	// NotReady has the first hundred of these groups, by name.
	NotReady []NotReady `json:"not_ready"`
	Problems []Problem  `json:"problems"`
	// Types are those of Build, by name.
	Types []NodeType `json:"types,omitempty"`
}

// NotReady is a group whose member on a node is not ready.
type NotReady struct {
	Group  string `json:"group"`
	Reason string `json:"reason"`
}

// NodeCheck says what would happen to groups if a node stopped now.
type NodeCheck struct {
	Node          string        `json:"node"`
	Critical      bool          `json:"critical"`       // at least one group would lose its quorum, or the last member whose build can serve it; or there are Problems
	AtRisk        int           `json:"at_risk"`        // how many would
	Groups        []GroupAtRisk `json:"groups"`         // the first hundred of them, by name
	WithoutQuorum int           `json:"without_quorum"` // its groups that have no quorum already
	Leaders       int           `json:"leaders"`        // how many groups would have to elect another leader
	// Unchecked counts objects that may have a state which only this node's build can serve, and that were not read to find out.
	Unchecked int `json:"unchecked,omitempty"`
	// Problems says why the node could not connect to some others after a restart: they do not trust its certificate, or it does not trust theirs.
	// It also has a problem of the kind [ProblemIsolated] for each node that reaches the others only through this one, and
	// last one of the kind [ProblemIndexInterrupted] for each global index that the running deploy interrupts.
	Problems []Problem `json:"problems,omitempty" msgpack:",omitempty"`
}

// GroupAtRisk is a group that would lose its quorum, or the last member whose build can serve it.
type GroupAtRisk struct {
	Group  string `json:"group"`
	Reason string `json:"reason"`
}

// GossipMember is a node, as the gossip of the answering node knows it.
type GossipMember struct {
	ID          ident.NodeID  `json:"id"`
	Name        string        `json:"name"`
	Zone        string        `json:"zone"`
	FleetID     ident.FleetID `json:"fleet_id"` // zero if it is in none
	Health      string        `json:"health"`   // alive, suspect, dead, or left if it was stopped cleanly
	Says        string        `json:"says"`     // the state that it reports: inactive, active, draining, leaving
	Since       time.Time     `json:"since"`    // since when it has been alive or dead, by the clock of the answering node
	Gossip      string        `json:"gossip"`   // address of its gossip
	Addr        string        `json:"addr"`     // where other nodes reach it
	Admin       string        `json:"admin,omitempty"`
	ProtocolMin uint16        `json:"protocol_min"` // the versions of the protocol between nodes that it supports
	ProtocolMax uint16        `json:"protocol_max"`
}

// Group is one line of the list of groups.
type Group struct {
	Name             string        `json:"name"`
	GroupID          ident.GroupID `json:"group_id"`
	Type             string        `json:"type"`
	Replicas         int           `json:"replicas"`
	Leader           string        `json:"leader"`                       // empty if none is known
	ElectsWhenCalled bool          `json:"elects_when_called,omitempty"` // the group sleeps without a leader, and elects one when it is called
	Members          []string      `json:"members"`
	Target           []string      `json:"target"`
	Unused           bool          `json:"unused,omitempty"` // nobody has used the group yet, so it has no ID and no members
	// Require are the labels that nodes need to get a member. PreferLeader are those that the leader's node should have.
	Require      map[string]string `json:"require,omitempty"`
	PreferLeader map[string]string `json:"prefer_leader,omitempty"`
	// AtRisk is like [GroupStatus.AtRisk], but does not consider replicas that have failed on a running node.
	AtRisk bool `json:"at_risk,omitempty" msgpack:",omitempty"`
	// Retired says that the group was replaced or removed, and is listed only because the catalog was recovered from an
	// older copy. It takes no calls.
	Retired bool `json:"retired,omitempty" msgpack:",omitempty"`
	// Load is set only if the request has asked for it, and the group's leader has answered.
	Load *Load `json:"load,omitempty" msgpack:",omitempty"`
}

// GroupStatus is the state of a group, as its leader sees it. Without a leader, it has what the answering node knows.
type GroupStatus struct {
	Name             string        `json:"name"`
	GroupID          ident.GroupID `json:"group_id"`
	Type             string        `json:"type"`
	Replicas         int           `json:"replicas"`
	Leader           string        `json:"leader"`
	Term             uint64        `json:"term"`
	Commit           uint64        `json:"commit"`
	LogBytes         uint64        `json:"log_bytes"`
	SnapshotSize     int64         `json:"snapshot_size"`
	Asleep           bool          `json:"asleep"`
	Unloaded         bool          `json:"unloaded,omitempty"`           // it has slept so long that its leader keeps it on disk only
	ElectsWhenCalled bool          `json:"elects_when_called,omitempty"` // it sleeps without a leader, and elects one when it is called
	Unused           bool          `json:"unused,omitempty"`             // nobody has used the group yet, so it has no ID and no members
	Members          []Member      `json:"members"`
	Target           []string      `json:"target"`
	Preferred        string        `json:"preferred"`           // the preferred leader
	Recovered        string        `json:"recovered,omitempty"` // when and how the group was recovered, if it was
	Pending          *Pending      `json:"pending,omitempty"`   // missing if the leader does not answer
	Load             Load          `json:"load"`
	Problems         []Problem     `json:"problems"`
	// Require are the labels that nodes need to get a member. PreferLeader are those that the leader's node should have.
	Require      map[string]string `json:"require,omitempty"`
	PreferLeader map[string]string `json:"prefer_leader,omitempty"`
	// AtRisk says that the group is one failure away from losing its majority. See [Status.GroupsAtRisk].
	AtRisk bool `json:"at_risk,omitempty" msgpack:",omitempty"`
}

// Load is how much work a group has, and how large it is.
type Load struct {
	Commands float64 `json:"commands_per_second"` // over the last 10 s
	Queries  float64 `json:"queries_per_second"`  // the linearizable ones, likewise
	Bytes    int64   `json:"bytes"`               // the last snapshot, the rows on disk, and the log since that snapshot
	Timers   int64   `json:"timers"`
}

// Top has the groups with the most load.
type Top struct {
	Total  Load        `json:"total"`  // of all groups that have a leader
	Groups []BusyGroup `json:"groups"` // the busiest first
	// Refused has the calls that nodes have refused for lack of room in the last 30 to 60 seconds, the most frequent first. If there are
	// more than the limit, all tokens get an equal share of the list.
	Refused []Refused `json:"refused,omitempty"`
	// Slow has the operations that had slow calls in the last one to two minutes, the slowest first.
	Slow []SlowOperation `json:"slow,omitempty" msgpack:",omitempty"`
	// Conflicts has the objects that made functions of group.Atomically run again in the last 30 to 60 seconds, the most frequent first.
	Conflicts []Conflicts `json:"conflicts,omitempty" msgpack:",omitempty"`
}

// Conflicts says how often an object has made transaction functions run again.
type Conflicts struct {
	Group   string `json:"group,omitempty"` // empty for all further objects if very many have conflicts
	Retries int64  `json:"retries"`         // an estimate if a node sees more than 1,000 conflicts a second
}

// Refused says whose calls a node has refused.
type Refused struct {
	Group string `json:"group,omitempty"` // empty if the request names none, or for all further groups if very many are refused
	Token string `json:"token,omitempty"` // its name; empty without a token, and for the only one unless it has used up its rate
	Node  string `json:"node"`
	// Reason is what had no room: "requests" under way, "memory", "watches", the "rate" of the token, or "overload" if the fleet answers too slowly.
	Reason string `json:"reason"`
	Calls  int64  `json:"calls"`
}

// BusyGroup is a group with its load.
type BusyGroup struct {
	Group  string `json:"group"`
	Type   string `json:"type"`
	Leader string `json:"leader"`
	Load
}

// Pending is what a group still has to do.
type Pending struct {
	Timers        int      `json:"timers"`         // how many there are
	FirstTimers   []Timer  `json:"first_timers"`   // the first 10 to fire
	Effects       int      `json:"effects"`        // how many there are
	OldestEffects []Effect `json:"oldest_effects"` // the oldest 10
	// FailedTimers counts the timers that have used up their retries. They are not among Timers.
	FailedTimers int     `json:"failed_timers,omitempty"`
	FirstFailed  []Timer `json:"first_failed,omitempty"` // the first 10 that have failed
	// Ledger is missing while the group is on disk only, or its leader runs an older release.
	Ledger *Ledger `json:"ledger,omitempty"`
	// Tables are the tables and streams that it has written. They are missing like Ledger.
	Tables []Table `json:"tables,omitempty"`
}

// Timer is a command that a group will apply. See group.Operation.Schedule.
type Timer struct {
	At        time.Time `json:"at"`
	Operation string    `json:"operation"`
	Key       string    `json:"key"`
	Waits     bool      `json:"waits,omitempty"` // it does not fire until a build can run it
	Every     string    `json:"every,omitempty"` // the period of a recurring timer, such as "1m30s"
	// Failure is nil unless the last run of an object's timer has returned an error.
	Failure *TimerFailure `json:"failure,omitempty"`
}

// TimerFilter selects timers to cancel.
type TimerFilter struct {
	Group     string `json:"group"`
	Operation string `json:"operation"`
	Key       string `json:"key,omitempty"`
	Waiting   bool   `json:"waiting,omitempty"` // all that wait for a build, and not the one with Key
}

// Effect is something that the leader's node does until it succeeds. See group.Action.Do.
type Effect struct {
	Action   string `json:"action"`
	Key      string `json:"key"`
	ID       string `json:"id"`
	Failures int    `json:"failures"`        // failed tries on this leader
	Error    string `json:"error,omitempty"` // of the last one
}

// Member is one replica of a group.
type Member struct {
	Node         string         `json:"node"`
	Zone         string         `json:"zone"`
	MemberID     ident.MemberID `json:"member_id"`
	Role         string         `json:"role"` // leader, voter, learner, outgoing
	Applied      uint64         `json:"applied"`
	Lag          uint64         `json:"lag"` // entries behind the leader's last
	Unresponsive bool           `json:"unresponsive"`
	Receiving    bool           `json:"receiving,omitempty" msgpack:",omitempty"` // it gets the group's state, or waits for its turn. A new member is Unresponsive until then
	Copy         *Copy          `json:"copy,omitempty" msgpack:",omitempty"`      // the progress of receiving a large state
	Failed       string         `json:"failed,omitempty"`                         // why the member was stopped, if it was
	// LagUnknown says that the group does not know how far the replica got, for example because it fell asleep while the
	// replica was down. Applied and Lag then assume the worst: that it has no entries.
	LagUnknown bool `json:"lag_unknown,omitempty" msgpack:",omitempty"`
}

// ProblemStarting is the Kind of the problem that a node has just started and does not know the others yet. It ends within
// seconds.
const ProblemStarting = "starting"

// ProblemIsolated is the Kind of the problem that the answering node reaches no majority, and may be cut off. It comes first. The other problems
// may then be true only for that node.
const ProblemIsolated = "node_isolated"

// Problem is something that an operator should know, with a remedy.
type Problem struct {
	// Kind is one of these:
	// address_shared, address_unresolved, archive_at_risk, backup_damaged, backup_failed, backup_incomplete,
	// backup_not_removed, backup_orphaned, backup_stale, call_stuck, calls_failing, catalog_no_leader,
	// catalog_recovered_twice, catalog_replaced, certificate, clock_differs, consumer_behind, consumer_incomplete,
	// consumer_removed, consumer_unknown, data_removed, disk_full, disk_low, disk_slow, effect_failing,
	// effect_stuck, effects_paused, fields_dropped, fields_unknown, fleet_name_differs, global_index_differs,
	// global_index_duplicates, global_index_interrupted, global_index_lag, global_index_stuck, global_index_unknown,
	// gossip_blocked, groups_limit, groups_unknown, history_short, identity, index_duplicates, index_unknown,
	// infeasible, join_list_outdated, key_changed, limits, lingering_limit, link_broken, link_lossy, member_failed,
	// members_differ, members_late, members_unresponsive, memory_short, message_waiting, moves_paused, no_leader,
	// no_quorum, node_dead, node_isolated, node_joining, node_overloaded, node_slow, node_unreachable, not_an_object,
	// not_joined, other_fleet, process_killed, releases_differ, reload_refused, removal_pending, repair_held,
	// restore_incomplete, rewind_waits, setting_ignored, starting, state_mismatch, state_not_saved, table_failing,
	// table_limit, table_unknown, tables_full, timer_failed, timer_failing, timers_late, timers_wait, tokens_differ,
	// too_few_members, transaction_waiting, udp_blocked.
	Kind   string `json:"kind"`
	Thing  string `json:"thing"` // the group or node concerned
	Reason string `json:"reason"`
	Remedy string `json:"remedy,omitempty"`
	// Command is the command in Remedy, if it has one. It can be copied into a shell.
	Command string    `json:"command,omitempty"`
	Since   time.Time `json:"since,omitzero"`
	// Stack is the stack trace, up to 4 KiB, of the program's code that is stuck, has panicked or has killed the process.
	Stack string `json:"stack,omitempty"`
}

// EventOperator is the beginning of the Kind of what somebody did through the admin API, as in operator_drain. Detail says who.
const EventOperator = "operator_"

// EventBackupUnconfirmed is the Kind of an event that names a backup, and one reason of its [Backup.Unconfirmed].
const EventBackupUnconfirmed = "backup_unconfirmed"

// Event is something that happened, as the answering node saw it.
type Event struct {
	Seq    uint64    `json:"seq"` // ascending on each node; use it to read on
	Time   time.Time `json:"time"`
	Kind   string    `json:"kind"` // node_joined, node_left, node_suspect, node_dead, group_added, group_removed, leader_elected, operator_drain, move_started, move_step, move_done, move_failed, member_failed, problem, ...
	Node   string    `json:"node,omitempty"`
	Group  string    `json:"group,omitempty"`
	Detail string    `json:"detail"`
}

// Archive is a removed group whose members keep its state. A new group of the same name can begin with it.
type Archive struct {
	Name    string        `json:"name"`
	Type    string        `json:"type"`
	GroupID ident.GroupID `json:"group_id"`
	Removed time.Time     `json:"removed"`
}

// DrainProgress is the progress of a drain.
type DrainProgress struct {
	Members int      `json:"members"`           // that still have to leave
	Leaders int      `json:"leaders"`           // that still have to leave
	Stuck   int      `json:"stuck"`             // how many of Members cannot leave
	Later   []string `json:"later,omitempty"`   // groups that leave later, with the reason
	Blocked []string `json:"blocked,omitempty"` // why members cannot leave, with some of their groups
	Votes   bool     `json:"votes,omitempty"`   // the catalog still needs the node's vote, also when all members have left
	Done    bool     `json:"done"`

	// Canceled: the node is not draining. Somebody made it active again, or it was started again. A node that has just
	// been asked to drain may also report this for a moment.
	Canceled bool `json:"canceled,omitempty"`
}
