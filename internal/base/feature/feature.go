// Package feature is the one place that says what each cluster version allows. Other code asks for a feature by its name, and never
// compares versions:
//
//	if feature.Tables.In(s.Rules) { ... }
//
// An entry of the log must do the same on all replicas, also while nodes are upgraded one after another. So each group has a version,
// called its rules, as part of its replicated state. The leader raises it with an entry once all nodes know the newer one. A replica
// whose program does not know the group's version, as after a downgrade, stops.
//
// A running fleet has only nodes of this release and the previous one. A group can still be at any older version: it starts at First,
// stays behind while it is unloaded, and replays old entries from its log. So code that asks about a group keeps both behaviors for good.
// The catalog can be at any older version too: after a fleet was upgraded while it was stopped, a missing node holds
// it back. So a check of the fleet's version can go only if it merely spares old nodes a request.
//
// To change what an entry does, or to write something that the previous release cannot read:
//
//  1. add one to Newest, unless that has happened since the last release;
//  2. add a Feature with that version;
//  3. keep the old behavior and the old bytes wherever the feature is not in the group's version.
package feature

// The cluster versions. Each release has the version of its number.
const (
	First    = 1
	Release2 = 2
	Release3 = 3
	Release4 = 4
	Release5 = 5
	Release6 = 6
	Release7 = 7
	Release8 = 8
	Release9 = 9
	// Newest is the newest version that this program knows.
	Newest = Release9
	// OldestAccepted is the least version that every other node of the fleet must know.
	OldestAccepted = Release8
)

// Accepts reports whether this program runs beside a node whose program knows versions up to known. That is true from the previous
// release on.
func Accepts(known uint8) bool { return known >= OldestAccepted }

// CanRise reports whether a program that knows versions up to known lets a fleet rise above its present version.
func CanRise(present, known uint8) bool { return known > present }

// Exceeds reports whether a version is newer than another.
func Exceeds(version, other uint8) bool { return version > other }

// A Feature is a behavior or a format that came with a cluster version.
type Feature uint8

// In reports whether a version has the feature.
func (f Feature) In(version uint8) bool { return version >= uint8(f) }

// Since returns the first version that has the feature.
func (f Feature) Since() uint8 { return uint8(f) }

// Version converts a version that is given as an int, as in group.Meta.
func Version(rules int) uint8 { return uint8(min(max(rules, 0), 255)) }

// Checksums lets the replicas of a state machine compare their states.
const Checksums Feature = Release2

// The features of release 3.
const (
	Objects          Feature = Release3 // entries that hold results, and commands that reach their outbox through their Meta
	Requests         Feature = Release3 // idempotency keys, messages and transactions
	TaggedSnapshots  Feature = Release3 // snapshots with optional sections, and timers that wait for a build
	ImplicitSessions Feature = Release3 // sessions that need no registration
	Behaviors        Feature = Release3 // a group records the version of its type's behavior
	StableEffectIDs  Feature = Release3 // the ID of an effect does not depend on other effects
	StrictReplay     Feature = Release3 // a replica stops at a command that it cannot read, instead of skipping it
	Builds           Feature = Release3 // the catalog records the build of each node
	SecretLockTokens Feature = Release3 // a failed acquire of a lock does not return the holder's token
	WideCodec        Feature = Release3 // the wide form of package codec
	QuietGroups      Feature = Release3 // heartbeats between nodes replace those of an idle group
	IdleTimers       Feature = Release3 // a start can leave a replica with timers on disk
)

// The features of release 4.
const (
	Tables           Feature = Release4 // rows, indexes and streams
	Lives            Feature = Release4 // a group that lingers has ended like any other, and only the catalog wakes it
	RetryableErrors  Feature = Release4 // the errors of commands are told apart into final and retryable ones
	BriefKeys        Feature = Release4 // the keys that clients give to transactions have room of their own
	RecurringTimers  Feature = Release4 // a command can schedule a timer that repeats
	TokenNames       Feature = Release4 // a command can ask for the name of its caller's token
	LostResults      Feature = Release4 // a result that cannot be encoded or decoded is reported as ErrResultLost
	ShortenedReplies Feature = Release4 // the error in a reply is shortened by bytes instead of characters
	ReservedReceiver Feature = Release4 // no message can be sent to the name of the catalog
	WholeFloats      Feature = Release4 // package codec does not round a big.Float
	HeldTimers       Feature = Release4 // single timers wait for a build, timers recur, and effects have an age
	MessageChecksums Feature = Release4 // the checksum of a state machine covers its keys and messages
	CanceledTimers   Feature = Release4 // operators can cancel timers
	ComparedConfigs  Feature = Release4 // a configuration is changed only if it is still the one that the caller has read
	LastingDrains    Feature = Release4 // a drain outlasts a restart of its node
	ScheduledErases  Feature = Release4 // the fleet erases deleted data on a schedule
	AbandonedEffects Feature = Release4 // an effect can give up
)

// The features of release 5.
const (
	ErrorIdentity    Feature = Release5 // an error is stored with its identity, see package errorid
	NamedStreams     Feature = Release5 // batches and positions name their stream, and one item of a batch can be skipped
	SessionOwners    Feature = Release5 // a command of an implicit session names the session's owner
	CommandTimeouts  Feature = Release5 // a forwarded command says for how long its caller waits
	BatchedMoves     Feature = Release5 // small groups move in batches, which the catalog records with one command
	EnforcedRestores Feature = Release5 // the catalog refuses to create a group whose name a running restore needs
	TimedGroupIDs    Feature = Release5 // a restored fleet takes its group IDs from the clock
	Edits            Feature = Release5 // the edits and imports of operators
	History          Feature = Release5 // the history of objects, and the commit times of transactions
	QuietLeases      Feature = Release5 // a group with leases can be quiet
)

// The features of release 6.
const (
	DerivedHistory Feature = Release6 // replicas derive the history of a large change from their own rows and timers
	RewindBarrier  Feature = Release6 // the catalog creates no object that a freezing rewind selects
	// A history that began with its object says that the object did not exist before.
	RecordedCreation Feature = Release6
	// A transaction does not lock its coordinator. Release 5 did that for two groups, with requests that are declined now.
	DirectTransactions Feature = Release6
	// The key of a client's transaction replaces that of an earlier one, whose call is over.
	KeySlots Feature = Release6
	// The steps of a transaction can require the answers that a function has seen, and objects can be held for it.
	TransactionFunctions Feature = Release6
	// The catalog records the zone of a group's callers, and nodes report where calls come from.
	Homes         Feature = Release6
	GlobalIndexes Feature = Release6 // objects keep indexes across objects, and the catalog records them
	// The lease of a group can change, because followers decline a promise that they cannot keep.
	LeaseChanges Feature = Release6
	// A key does not keep the answer to an attempt of a waiting command that was in vain.
	TentativeCommands Feature = Release6
	// The result of an edit tells whether earlier batches of its import are still there.
	EditContinuity Feature = Release6
)

// The features of release 7.
const (
	// Ended groups do not count toward MaxGroups when one of their names is used again.
	ReusedNames Feature = Release7
	Departures  Feature = Release7 // a restart ends the departure of a node that an operator has drained
	// Transactions track unique keys across their objects, probes pass locks, and a hold stops the time.
	TrackedKeys Feature = Release7
	// In a large fleet, two nodes without a vote in the catalog exchange heartbeats only if they share another group.
	FewLinks Feature = Release7
	// In a large fleet, only a few nodes hold the table of groups, and the others follow a feed.
	Subscribers Feature = Release7
	// The catalog's snapshots have packed rows, and it takes more than a million groups.
	PackedCatalog Feature = Release7
	// The catalog does not take back a move that has reached its target meanwhile.
	FinishedMoves Feature = Release7
	// Entries drop the answers that callers have received, and those of expired sessions in an idle group.
	Receipts Feature = Release7
	// Each node shares its groups with only a few others, by default in a new fleet.
	Copysets Feature = Release7
)

// The features of release 8.
const (
	// The ledger of an object says whether only edits have touched it since it was created or lost its state.
	UnsetStates Feature = Release8
	// A recovered catalog gives a name to its newest group, also if that was restored or recovered.
	NewestLives Feature = Release8
	// The entry that adopts or renames a group retires the layouts of its type's global indexes.
	AdoptedRows Feature = Release8
	// A timer of an object records its failures, and is kept after its last retry.
	FailedTimers Feature = Release8
	// Effects and streams belong to one object of their name, and follow it through rewinds.
	Identities Feature = Release8
	// A history tells a timer that was replaced from one that is retried, and records when effects await their results.
	RecordedWork Feature = Release8
	// A command can count its idempotency keys apart from those of other calls.
	KeyQuotas Feature = Release8
	// The catalog's leader visits all objects for a new consumer, and the catalog records the progress.
	ConsumerVisits Feature = Release8
	// The result of a state machine's command also has its renamed fields under their former names.
	FormerNames Feature = Release8
	// A group that lingers only for the rejections of an object that never existed can end early.
	ForgottenRejections Feature = Release8
	// The catalog names the node that backs up the fleet continuously.
	ContinuousBackups Feature = Release8
	// Nodes keep journals of the groups that change, so a backup can list only those, or be a base without a cut.
	SparseBackups Feature = Release8
	// A restore adds small groups in batches, and writes their first snapshots straight to their nodes.
	BulkRestores Feature = Release8
	// The position after a consumer's last batch waits for the next entry. Older members would stay loaded until then.
	WaitingPositions Feature = Release8
)

// The features of release 9.
const (
	// The leader of an object tells its followers when the group next needs a leader, and all of them log that time.
	Outlooks Feature = Release9
)
