package errortable

import (
	"context"
	"errors"
	"fmt"
)

// Errors that leave the caller without a result.
var (
	ErrResultLost = add(Row{
		Err:     errors.New("the command was applied, but its result cannot be delivered: read the state"),
		Outcome: Unknown, Earlier: Open, Duration: ByOutcome, Retry: NoRetry, Key: Stored, Own: AsText,
		Origin: Fleet, Cause: Other, HTTP: internal.remedy("it was applied: do not send it again, and read the state"),
		Name: "group.ErrResultLost", Advice: "Only with its key",
		Meaning: "The command was applied, but its result cannot be delivered",
	})
	ErrSessionExpired = add(Row{
		Err: errors.New("the session of the command has expired: read the state to see whether it was applied, " +
			"then send it as a new command"),
		Outcome: Unknown, Earlier: Forgotten, Duration: ByOutcome, Retry: NoRetry, Key: Stored, Own: AsText,
		Origin: Fleet, Cause: Other, HTTP: unknownOutcome,
		Name: "group.ErrSessionExpired", Advice: "Read the state first",
		Meaning: "The group no longer knows whether it applied the command",
	})
)

// Errors of a call that is wrong.
var (
	// Clients of the header Idempotency-Key expect the status 422.
	ErrKeyReused = add(Row{
		Err:     errors.New("the key was used for another call: give each its own"),
		Outcome: Final, Earlier: NeverApplied, Duration: Lasting, Retry: NoRetry, Key: Stored, Own: AsText,
		Origin: Fleet, Cause: Mistake, HTTP: invalid.status(422),
		Name: "group.ErrKeyReused", Advice: "No", Meaning: "The idempotency key was used for a different call",
	})
	ErrNoGroup = add(Row{
		Err:     errors.New("no such group: check its name, or add it first"),
		Outcome: Final, Earlier: Open, Duration: Lasting, Retry: NoRetry, Key: Stored, Own: AsText,
		Origin: Fleet, Cause: Mistake, HTTP: notFound.remedy("see fleetctl group ls"),
		Name: "group.ErrNoGroup", Advice: "No", Meaning: "No group has this name",
	})
	ErrUnknownOperation = add(Row{
		Err:     errors.New("unknown operation: run the same version of the program on all nodes"),
		Outcome: Final, Earlier: Open, Duration: UntilDeploy, Retry: NoRetry, Key: Stored, Own: RejectsCall,
		Origin: Fleet, Cause: Mistake, HTTP: notFound,
		Name: "group.ErrUnknownOperation", Advice: "After a deploy", Meaning: "The type has no such command or query",
	})
	ErrUnknownType = add(Row{
		Err:     errors.New("unknown type: add it to Config.Types on all nodes"),
		Outcome: Final, Earlier: Open, Duration: UntilDeploy, Retry: NoRetry, Key: Stored, Own: AsText,
		Origin: Fleet, Cause: Other, HTTP: notFound,
		Name: "group.ErrUnknownType", Advice: "After a deploy", Meaning: "The type is missing from `Config.Types`",
	})
	ErrInvalidArgument = add(Row{
		Err:     errors.New("invalid argument"),
		Outcome: Final, Earlier: Open, Duration: Lasting, Retry: NoRetry, Key: Stored, Own: RejectsCall,
		Origin: Fleet, Cause: Mistake, HTTP: invalid,
		Name: "group.ErrInvalidArgument", Advice: "No", Meaning: "An argument is malformed",
	})
	ErrWrongType = add(Row{
		Err: errors.New("the operation belongs to another type: check the group's name, or call an operation of " +
			"the group's type"),
		Outcome: Final, Earlier: Open, Duration: Lasting, Retry: NoRetry, Key: Stored, Own: AsText,
		Origin: Fleet, Cause: Mistake, HTTP: invalid,
		Name: "group.ErrWrongType", Advice: "No", Meaning: "The operation belongs to a different type than the group",
	})
	ErrCommandTooLarge = add(Row{
		Err:     errors.New("the command is too large: split it, or raise the limit"),
		Outcome: Final, Earlier: Open, Duration: Lasting, Retry: NoRetry, Key: Stored, Own: AsText,
		Origin: Fleet, Cause: Mistake, HTTP: invalid,
		Name: "group.ErrCommandTooLarge", Advice: "No", Meaning: "The command exceeds `MaxCommandBytes`",
	})
	ErrNoJSON = add(Row{
		Err:     errors.New("the type has no JSON form: send bytes instead, or build the type with Define"),
		Outcome: Final, Earlier: Open, Duration: Lasting, Retry: NoRetry, Key: Stored, Own: AsText,
		Origin: Fleet, Cause: Mistake, HTTP: invalid,
		Name: "group.ErrNoJSON", Advice: "No", Meaning: "A type that takes raw bytes was called with JSON",
	})
	ErrNoHistory = add(Row{
		Err:     errors.New("no history for that time"),
		Outcome: Final, Earlier: Open, Duration: Lasting, Retry: NoRetry, Key: Stored, Own: AsAnswer,
		Origin: Fleet, Cause: Other, HTTP: refused.code("no_history"),
		Name: "group.ErrNoHistory", Advice: "No",
		Meaning: "The past is not known for that time; the code is `no_history`",
	})
)

// Errors of administrative requests.
var (
	ErrGroupExists = addAdministrative(Row{
		Err:    errors.New("a group of this name exists: remove it first, or use it"),
		Origin: Fleet, HTTP: exists,
		Name: "fleet.ErrGroupExists", Advice: "No", Meaning: "A group with this name already exists",
	})
	ErrNoArchive = addAdministrative(Row{
		Err: errors.New("there is no archive of this name: it was not removed with Keep, or the archive was " +
			"restored or dropped"),
		Origin: Fleet, HTTP: notFound.remedy("see fleetctl archive ls"),
		Name: "fleet.ErrNoArchive", Advice: "No", Meaning: "No archive has this name",
	})
	ErrNoNode = addAdministrative(Row{
		Err:    errors.New("no such node: see the list of nodes for names and ids"),
		Origin: Fleet, HTTP: notFound.remedy("see fleetctl node ls"),
		Name: "fleet.ErrNoNode", Advice: "No", Meaning: "No node has this name or ID",
	})
	ErrNoIndex = addInternal(Row{
		Err:     fmt.Errorf("%w: there is no such global index", ErrInvalidArgument),
		Outcome: Final, Earlier: Open, Duration: Lasting, Retry: NoRetry, Cause: Mistake,
		HTTP: notFound.remedy("see fleetctl index ls"),
	})
	ErrDamagedBackup = addAdministrative(Row{
		Err:    errors.New("the backup is damaged"),
		Origin: Fleet,
		HTTP:   invalid.remedy("use another backup, or restore what is intact: fleetctl backup restore --partial"),
	})
	ErrNotBackup = addAdministrative(Row{
		Err:    errors.New("this is not a backup that this program can read"),
		Origin: Fleet, HTTP: invalid.remedy("send a file that fleetctl backup create has written"),
	})
	ErrEncryptedBackup = addAdministrative(Row{
		Err:    errors.New("the backup is encrypted"),
		Origin: Fleet, HTTP: invalid.remedy("nodes have no private keys: use fleetctl backup restore --identity FILE"),
	})
	ErrNoBaseBackup = addAdministrative(Row{
		Err:    errors.New("the backup that it is based on is missing"),
		Origin: Fleet, HTTP: invalid.remedy("send the backup that it is based on after it"),
	})
	ErrNodeInUse = addAdministrative(Row{
		Err:    errors.New("the node is in use: drain it first, or force it when it will never return"),
		Origin: Fleet, HTTP: refused,
	})
	ErrRefused = addAdministrative(Row{
		Err:    errors.New("refused"),
		Origin: Fleet, HTTP: refused,
		Name: "fleet.ErrRefused", Advice: "After a fix", Meaning: "The request could lose data or availability",
	})
	ErrTransferAborted = addAdministrative(Row{
		Err:    errors.New("the leadership was not transferred: the new leader has not caught up or does not answer"),
		Origin: Fleet, Duration: Temporary,
		HTTP: unavailable.remedy("the member takes over once it has caught up: see fleetctl group show"),
	})
)

// Errors that say that there is no room now.
var (
	ErrTooManyPending = add(Row{
		Err:     errors.New("the group has too many pending timers or effects: use more groups, or fewer timers in each"),
		Outcome: Unknown, Earlier: Open, Duration: Temporary, Retry: NoRetry, Key: Refusal, Own: AsAnswer,
		Origin: Operation, Cause: "pending", HTTP: byOutcome,
		Name: "group.ErrTooManyPending", Advice: "Later", Meaning: "The group has too many pending timers or effects",
	})
	ErrTooManyMessages = add(Row{
		Err:     errors.New("too many messages are not delivered yet: send fewer, and see fleetctl doctor"),
		Outcome: Unknown, Earlier: Open, Duration: Temporary, Retry: NoRetry, Key: Refusal, Own: AsAnswer,
		Origin: Operation, Cause: "messages", HTTP: byOutcome,
		Name: "group.ErrTooManyMessages", Advice: "Later", Meaning: "The group has too many undelivered messages",
	})
	ErrTooManyKeys = add(Row{
		Err:     errors.New("the group has too many keys: wait until some expire, or raise the limit with KeepKeys"),
		Outcome: NotProposed, Earlier: Open, Duration: Temporary, Retry: NoRetry, Key: Refusal, Own: AsAnswer,
		Origin: Fleet, Cause: "keys", HTTP: overloaded.remedy("try again when older keys have expired"),
		Name: "group.ErrTooManyKeys", Advice: "Later", Meaning: "The group has reached its limit of idempotency keys",
	})
	ErrTooManyGroups = add(Row{
		Err:     errors.New("the fleet has too many groups of this type: remove some, or raise the type's limit"),
		Outcome: NotProposed, Earlier: Open, Duration: UntilRoom, Retry: NoRetry, Key: Refusal, Own: AsAnswer,
		Origin: Fleet, Cause: "groups", HTTP: refused,
		Name: "group.ErrTooManyGroups", Advice: "Later", Meaning: "The type has reached `MaxGroups` or `MaxLingering`",
	})
	ErrTooManySessions = add(Row{
		Err: errors.New("the group has too many sessions: call it from fewer nodes, or wait until idle sessions " +
			"expire"),
		Outcome: NotProposed, Earlier: Open, Duration: ByOutcome, Retry: NoRetry, Key: Stored, Own: AsText,
		Origin: Fleet, Cause: "sessions", HTTP: byOutcome,
		Name: "group.ErrTooManySessions", Advice: "Later",
		Meaning: "Too many processes are sending commands to the group",
	})
	ErrAborted = add(Row{
		Err:     errors.New("the transaction was aborted: try it again"),
		Outcome: NotProposed, Earlier: Open, Duration: ByOutcome, Retry: NoRetry, Key: Stored, Own: AsText,
		Origin: Fleet, Cause: "transaction", HTTP: byOutcome,
		Name: "group.ErrAborted", Advice: "Yes", Meaning: "An object in the transaction did not answer in time",
	})
	ErrOverloaded = add(Row{
		Err:     errors.New("too many calls are waiting: try again later, with fewer calls at once"),
		Outcome: NotProposed, Earlier: Open, Duration: Temporary, Retry: OnlyByNode, Key: Refusal, Own: RejectsCommand,
		Origin: Fleet, Cause: "overload", HTTP: overloaded,
		Name: "group.ErrOverloaded", Advice: "With backoff",
		Meaning: "A queue is full, or a node is short of memory or disk space",
	})
	// ErrLocked, ErrDiskFull and ErrMemoryShort are the kinds of overload that fewer calls do not cure.
	ErrLocked = addInternal(Row{
		Err:     fmt.Errorf("a transaction holds the object: %w", ErrOverloaded),
		Outcome: NotProposed, Earlier: Open, Duration: Temporary, Retry: OnlyByNode, Cause: "transaction",
		HTTP: overloaded,
	})
	ErrDiskFull = addInternal(Row{
		Err:     fmt.Errorf("a disk is full: %w", ErrOverloaded),
		Outcome: NotProposed, Earlier: Open, Duration: Temporary, Retry: OnlyByNode, Cause: "disk", HTTP: overloaded,
	})
	ErrMemoryShort = addInternal(Row{
		Err:     fmt.Errorf("a node is short of memory: %w", ErrOverloaded),
		Outcome: NotProposed, Earlier: Open, Duration: Temporary, Retry: OnlyByNode, Cause: "memory", HTTP: overloaded,
	})
	// ErrYielded ends a stalled call at a crowded node. It then waits in the client, where it takes no room.
	ErrYielded = addInternal(Row{
		Err:     fmt.Errorf("it has no leader that answers, and too many calls wait at this node: %w", ErrOverloaded),
		Outcome: NotProposed, Earlier: Open, Duration: Temporary, Retry: Anywhere, Cause: "overload", HTTP: overloaded,
	})
)

// Errors of objects, their tables and their streams.
var (
	ErrDuplicate = add(Row{
		Err:     errors.New("another row has this key"),
		Outcome: Unknown, Earlier: Open, Duration: ByOutcome, Retry: NoRetry, Key: Stored, Own: AsAnswer,
		Origin: Tables, Cause: Other, HTTP: byOutcome.code("duplicate"),
		Name: "group.ErrDuplicate", Advice: "No", Meaning: "Another row already has this key or unique index value",
	})
	ErrTrimmed = add(Row{
		Err: errors.New("the stream no longer has the items after this position: read the state again, and follow " +
			"from there"),
		Outcome: Unknown, Earlier: Open, Duration: ByOutcome, Retry: NoRetry, Key: Stored, Own: AsAnswer,
		Origin: Tables, Cause: Other, HTTP: byOutcome.code("trimmed"),
		Name: "group.ErrTrimmed", Advice: "No", Meaning: "The stream no longer has the next item",
	})
	ErrStreamBroken = add(Row{
		Err: errors.New("the stream does not continue this position, since its group has ended or was set back: " +
			"read the state again, and follow from there"),
		Outcome: Unknown, Earlier: Open, Duration: ByOutcome, Retry: NoRetry, Key: Stored, Own: AsAnswer,
		Origin: Tables, Cause: Other, HTTP: byOutcome.code("stream_broken"),
		Name: "group.ErrStreamBroken", Advice: "No",
		Meaning: "The stream's object has ended, or was restored or recovered",
	})
	ErrStateMismatch = add(Row{
		Err:     errors.New("the stored object does not fit this build"),
		Outcome: Unknown, Earlier: Open, Duration: UntilDeploy, Retry: NoRetry, Key: Refusal, Own: AsAnswer,
		Origin: Operation, Cause: "build", HTTP: byOutcome.code("state_mismatch"),
		Name: "group.ErrStateMismatch", Advice: "After a deploy",
		Meaning: "The stored data does not match this application version",
	})
	ErrPanicked = add(Row{
		Err:     errors.New("the operation panicked: find its stack in the log of the node that ran it"),
		Outcome: Unknown, Earlier: Open, Duration: UntilDeploy, Retry: NoRetry, Key: Refusal, Own: AsAnswer,
		Origin: Operation, Cause: bug, HTTP: byOutcome,
		Name: "group.ErrPanicked", Advice: "After a deploy", Meaning: "The command or query panicked",
	})
	ErrStateTooLarge = add(Row{
		Err: errors.New("too large for an object: split it, raise MaxStateBytes, or use group.Define for large " +
			"states"),
		Outcome: Unknown, Earlier: Open, Duration: Lasting, Retry: NoRetry, Key: Refusal, Own: AsAnswer,
		Origin: Operation, Cause: "state_size", HTTP: byOutcome,
		Name: "group.ErrStateTooLarge", Advice: "Once there is room",
		Meaning: "The state, or the output of one command, is too large",
	})
	ErrCannotEncode = add(Row{
		Err:     errors.New("the command made a value that cannot be encoded: see group.Define"),
		Outcome: Unknown, Earlier: Open, Duration: UntilDeploy, Retry: NoRetry, Key: Refusal, Own: AsAnswer,
		Origin: Operation, Cause: bug, HTTP: byOutcome,
		Name: "group.ErrCannotEncode", Advice: "After a deploy",
		Meaning: "The new state or the result cannot be encoded",
	})
	ErrTableLimit = add(Row{
		Err:     errors.New("beyond a limit of tables: see docs/tables.md"),
		Outcome: Unknown, Earlier: Open, Duration: ByOutcome, Retry: NoRetry, Key: Stored, Own: AsAnswer,
		Origin: Tables, Cause: "table_limit", HTTP: byOutcome.code("table_limit"),
		Name: "group.ErrTableLimit", Advice: "No", Meaning: "A row, key or operation exceeds a fixed limit",
	})
	ErrTablesFull = add(Row{
		Err:     fmt.Errorf("delete rows, or raise MaxTableBytes: %w", ErrTableLimit),
		Outcome: Unknown, Earlier: Open, Duration: UntilRoom, Retry: NoRetry, Key: Refusal, Own: AsAnswer,
		Origin: Tables, Cause: "table_limit", HTTP: byOutcome.code("table_limit"),
		Name: "group.ErrTablesFull", Advice: "Once there is room",
		Meaning: "The object's tables have reached `MaxTableBytes`",
	})
	ErrNoMemory = add(Row{
		Err:     errors.New("a node with a member of the group is short of memory: delete rows, or add memory or nodes"),
		Outcome: Unknown, Earlier: Open, Duration: Temporary, Retry: NoRetry, Key: Refusal, Own: AsAnswer,
		Origin: Tables, Cause: "memory", HTTP: byOutcome.code("no_memory"),
		Name: "group.ErrNoMemory", Advice: "Later",
		Meaning: "Tables cannot grow because their rows do not fit into a node's memory",
	})
	ErrNoSpace = add(Row{
		Err: errors.New("a node with a member of the group is short of disk space: delete rows, or add space or " +
			"nodes"),
		Outcome: Unknown, Earlier: Open, Duration: Temporary, Retry: NoRetry, Key: Refusal, Own: AsAnswer,
		Origin: Tables, Cause: "disk", HTTP: byOutcome.code("no_space"),
		Name: "group.ErrNoSpace", Advice: "Later", Meaning: "Tables cannot grow because a disk is nearly full",
	})
	ErrIndexNotReady = add(Row{
		Err:     errors.New("the index is not ready: try again later, and see fleetctl doctor"),
		Outcome: Unknown, Earlier: Open, Duration: Temporary, Retry: NoRetry, Key: Refusal, Own: AsAnswer,
		Origin: Tables, Cause: "index", HTTP: unavailable.code("index_not_ready").remedy("see fleetctl index ls"),
		Name: "group.ErrIndexNotReady", Advice: "Later",
		Meaning: "The index is still being built, has found duplicates, or is partly unavailable",
	})
	ErrNotFound = add(Row{
		Err:     errors.New("the object was not found: check its name, or create it first"),
		Outcome: Unknown, Earlier: Open, Duration: ByOutcome, Retry: NoRetry, Key: Stored, Own: AsAnswer,
		Origin: Operation, Cause: Other, HTTP: rejected.status(404).code("not_found"),
		Name: "group.ErrNotFound", Advice: "No", Meaning: "No command has created the object, or it has ended",
	})
	ErrExists = add(Row{
		Err:     errors.New("the object exists already: choose another name"),
		Outcome: Unknown, Earlier: Open, Duration: ByOutcome, Retry: NoRetry, Key: Stored, Own: AsAnswer,
		Origin: Operation, Cause: Other, HTTP: rejected.status(409).code("exists"),
		Name: "group.ErrExists", Advice: "No", Meaning: "A command with `CreatesNew` has found its object",
	})
	// ErrUncreated marks an ErrNotFound that comes from the library. An operation that has run may return one too.
	ErrUncreated = add(Row{
		Err:     errors.New("no command has created the object"),
		Outcome: Unknown, Earlier: Open, Duration: ByOutcome, Retry: NoRetry, Key: Absence, Own: AsText,
		Origin: Operation, Cause: Other, HTTP: byOutcome,
	})
	// ErrUnreadable likewise marks an ErrUnknownOperation or ErrInvalidArgument of a command that has not run.
	ErrUnreadable = add(Row{
		Err:     errors.New("this build cannot read the command"),
		Outcome: Unknown, Earlier: Open, Duration: ByOutcome, Retry: NoRetry, Key: Refusal, Own: AsText,
		Origin: Operation, Cause: Other, HTTP: byOutcome,
	})
)

// Errors of a group that does not serve.
var (
	ErrRemoved = addInternal(Row{
		Err: errors.New("the group is being removed, or waits for the end of a restore: check whether another " +
			"group has its name, and see fleetctl doctor"),
		Outcome: NotProposed, Earlier: Open, Duration: ByOutcome, Retry: Anywhere, Cause: Other, HTTP: byOutcome,
	})
	// ErrEnded comes from a group that has ended for good.
	ErrEnded = addInternal(Row{
		Err:     SpecialCase(ErrRemoved, "the group has ended: call its name again"),
		Outcome: NotProposed, Earlier: NeverApplied, Duration: ByOutcome, Retry: Anywhere, Cause: Other,
		HTTP: byOutcome,
	})
	// ErrEndedWithoutID is what the application gets for a command ID that its ended group has never applied.
	ErrEndedWithoutID = addInternal(Row{
		Err:     SpecialCase(ErrNoGroup, "the group has ended: call its name again, without the command ID"),
		Outcome: NotProposed, Earlier: NeverApplied, Duration: Lasting, Retry: NoRetry, Cause: Mistake,
		HTTP: notFound.remedy("it was not applied: send it again without command_id"),
	})
	// ErrDormant comes from a group that has ended and lingers, and so can still be woken.
	ErrDormant = addInternal(Row{
		Err:     fmt.Errorf("the group has ended: %w", ErrNoGroup),
		Outcome: NotProposed, Earlier: NotYetApplied, Duration: Lasting, Retry: NoRetry, Cause: Mistake,
		HTTP: notFound.remedy("see fleetctl group ls"),
	})
	// ErrCommandNotDeployed and ErrTypeNotDeployed refuse what only some nodes know.
	ErrCommandNotDeployed = addInternal(Row{
		Err:     fmt.Errorf("%w", ErrUnknownOperation),
		Outcome: NotProposed, Earlier: Open, Duration: UntilDeploy, Retry: NoRetry, Cause: "build", HTTP: notFound,
	})
	ErrTypeNotDeployed = addInternal(Row{
		Err:     fmt.Errorf("%w", ErrUnknownType),
		Outcome: NotProposed, Earlier: Open, Duration: UntilDeploy, Retry: NoRetry, Cause: "build", HTTP: notFound,
	})
)

// Errors on the way to a leader.
var (
	ErrNoLeader = addInternal(Row{
		Err:     errors.New("the group has no leader: see its status for the members that are missing"),
		Outcome: Unknown, Earlier: Open, Duration: Temporary, Retry: NoRetry, Cause: Other,
		HTTP: unavailable.remedy("fleetctl doctor shows what is missing"),
	})
	ErrNobodyToAsk = addInternal(Row{
		Err:     errors.New("no node of the fleet can do this now"),
		Outcome: Unknown, Earlier: Open, Duration: Temporary, Retry: Anywhere, Cause: Other,
		HTTP: unavailable.remedy("fleetctl doctor shows what is missing"),
	})
	ErrNotActive = addInternal(Row{
		Err:     errors.New("this node is not active in a fleet: activate it first"),
		Outcome: Unknown, Earlier: Open, Duration: Temporary, Retry: ByClient, Cause: Other, HTTP: unavailable,
	})
	ErrNodeClosed = addInternal(Row{
		Err:     errors.New("the node is closed"),
		Outcome: Unknown, Earlier: Open, Duration: Lasting, Retry: OnlyByClient, Cause: Other, HTTP: unavailable,
	})
	ErrNotLeader = addInternal(Row{
		Err:     errors.New("this member does not lead the group"),
		Outcome: NotProposed, Earlier: Open, Duration: ByOutcome, Retry: Anywhere, Cause: Other, HTTP: unavailable,
	})
	ErrTransferring = addInternal(Row{
		Err:     errors.New("the group is changing its leader"),
		Outcome: NotProposed, Earlier: Open, Duration: ByOutcome, Retry: Anywhere, Cause: Other, HTTP: unavailable,
	})
	ErrLeadershipLost = addInternal(Row{
		Err:     errors.New("the leadership was lost before the command was committed"),
		Outcome: Unknown, Earlier: Open, Duration: ByOutcome, Retry: Anywhere, Cause: Other, HTTP: byOutcome,
	})
	ErrStopped = addInternal(Row{
		Err:     errors.New("the member or its node has stopped"),
		Outcome: Unknown, Earlier: Open, Duration: ByOutcome, Retry: Anywhere, Cause: Other, HTTP: unavailable,
	})
	ErrNoSession = addInternal(Row{
		Err:     errors.New("no session is registered yet"),
		Outcome: NotProposed, Earlier: Open, Duration: ByOutcome, Retry: Anywhere, Cause: Other, HTTP: byOutcome,
	})
	// ErrNotSent proves more only where it comes straight from the transport, and not from a later step of a request.
	ErrNotSent = addInternal(Row{
		Err:     errors.New("not sent"),
		Outcome: Unknown, Earlier: Open, Duration: ByOutcome, Retry: Anywhere, Cause: Other, HTTP: byOutcome,
	})
	ErrLost = addInternal(Row{
		Err:     errors.New("sent, but no answer came"),
		Outcome: Unknown, Earlier: Open, Duration: ByOutcome, Retry: Anywhere, Cause: Other, HTTP: byOutcome,
	})
	ErrNoAnswer = addInternal(Row{
		Err:     errors.New("the node did not answer in time"),
		Outcome: Unknown, Earlier: Open, Duration: ByOutcome, Retry: Anywhere, Cause: Other, HTTP: byOutcome,
	})
	ErrNoMember = add(Row{
		Err:     errors.New("this node hosts no member of the group"),
		Outcome: Final, Earlier: Open, Duration: ByOutcome, Retry: Anywhere, Key: Stored, Own: AsText,
		Origin: Fleet, Cause: Mistake, HTTP: unavailable,
		Name: "group.ErrNoMember", Advice: "On another node", Meaning: "A `Local` query found no replica on this node",
	})
	ErrMemberFailed = add(Row{
		Err:     errors.New("the member has failed: see its reason in the status, fix the cause and restart its node"),
		Outcome: Unknown, Earlier: Open, Duration: ByOutcome, Retry: Anywhere, Key: Stored, Own: AsText,
		Origin: Process, Cause: "no_answer", HTTP: byOutcome,
		Name:    "group.ErrMemberFailed",
		Meaning: "A replica has stopped because of a panic, repeated crashes or damaged data",
	})
)

// Errors of the caller's own process.
var (
	_ = add(Row{
		Err:     context.DeadlineExceeded,
		Outcome: Unknown, Earlier: Open, Duration: ByOutcome, Retry: OnlyByClient, Key: Stored, Own: AsText,
		Origin: Process, Cause: "no_answer", HTTP: byOutcome,
	})
	_ = add(Row{
		Err:     context.Canceled,
		Outcome: Unknown, Earlier: Open, Duration: Lasting, Retry: OnlyByClient, Key: Stored, Own: AsText,
		Origin: Process, Cause: "no_answer", HTTP: byOutcome,
	})
	ErrClientClosed = add(Row{
		Err:     errors.New("the client is closed"),
		Outcome: Unknown, Earlier: Open, Duration: Lasting, Retry: NoRetry, Key: Stored, Own: AsText,
		Origin: Process, Cause: Other, HTTP: byOutcome,
		Name: "client.ErrClosed", Meaning: "The client was closed",
	})
	ErrForbidden = add(Row{
		Err:     errors.New("access denied"),
		Outcome: Unknown, Earlier: Open, Duration: Lasting, Retry: NoRetry, Key: Stored, Own: AsText,
		Origin: Process, Cause: Other, HTTP: byOutcome,
		Name: "client.ErrForbidden", Meaning: "The token is invalid, or does not allow the call",
	})
	ErrUnreachable = add(Row{
		Err:     errors.New("no node can be reached"),
		Outcome: Unknown, Earlier: Open, Duration: ByOutcome, Retry: NoRetry, Key: Stored, Own: AsText,
		Origin: Process, Cause: Other, HTTP: byOutcome,
		Name: "client.ErrUnreachable", Meaning: "The client cannot connect to any node",
	})
	ErrEraseIncomplete = addAdministrative(Row{
		Err:    errors.New("fleet: the erase is incomplete"),
		Origin: Process, HTTP: byOutcome,
		Name:    "fleet.ErrEraseIncomplete",
		Meaning: "Some nodes have not erased their files yet, and will do so when they can",
	})
	ErrIdentity = addAdministrative(Row{
		Err:    errors.New("another process has this identity, or its folder was set back"),
		Origin: Process, HTTP: byOutcome,
		Name:    "fleet.ErrIdentity",
		Meaning: "Another process has this node's identity, or its data directory was rolled back",
	})
	ErrNoFleet = addAdministrative(Row{
		Err: errors.New("no fleet was found: start more of the nodes that the join list names, and check their " +
			"addresses"),
		Origin: Process, HTTP: byOutcome,
		Name: "fleet.ErrNoFleet", Meaning: "None of the join addresses led to a fleet in time",
	})
	ErrStillNeeded = addAdministrative(Row{
		Err:    errors.New("fleet: the node has stopped, but the fleet still needs it"),
		Origin: Process, HTTP: byOutcome,
		Name: "fleet.ErrStillNeeded", Meaning: "A node could not leave the fleet in time; keep its data directory",
	})
)
