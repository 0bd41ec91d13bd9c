package httpapi

import (
	"cmp"
	"fmt"
	"net/url"
	"strconv"

	"github.com/raftfleet/raftfleet/fleet/view"
)

// The writes for nodes. The methods of fleet.Node say in detail what each write does.
var (
	Drain = declare(Write[NothingBody, struct{}]{
		route: "POST /v1/nodes/{node}/drain", event: "drain",
		summary: "start to move everything away from a node",
	})
	Undrain = declare(Write[NothingBody, struct{}]{
		route: "POST /v1/nodes/{node}/undrain", event: "undrain",
		summary: "use a drained node again",
	})
	Scrub = declare(Write[NothingBody, struct{}]{
		route: "POST /v1/nodes/{node}/scrub", event: "scrub",
		summary: "start to read all data of a node, to find damage",
	})
	Forget = declare(Write[ForgetBody, struct{}]{
		route: "POST /v1/nodes/{node}/forget", event: "forget",
		summary: "remove a node that will not return",
	})
)

// The writes for groups.
var (
	AddGroup = declare(Write[AddBody, struct{}]{
		route: "POST /v1/groups/{name}", event: "add",
		summary: "add a group",
		check:   checkAdd,
	})
	AddGroups = declare(Write[AddGroupsBody, AddedAnswer]{
		route: "POST /v1/groups", event: "add",
		summary: "add groups that begin when they are first used; those that exist stay as they are; the others are added even if some are of another type",
		long:    true,
		check: func(_ string, b AddGroupsBody) error {
			return cmp.Or(checkAdd("", AddBody{Type: b.Type, Replicas: b.Replicas}), checkGroups(b.Groups))
		},
		audit: func(b AddGroupsBody, a AddedAnswer) audit {
			return audit{
				message: "added groups through the admin API", attrs: []any{"added", a.Added, "type", b.Type, "first", b.Groups[0]},
				detail: fmt.Sprintf("%d groups of type %s", a.Added, b.Type),
			}
		},
	})
	RemoveGroup = declare(Write[RemoveBody, struct{}]{
		route: "DELETE /v1/groups/{name}?keep&force", event: "remove",
		summary:   "remove a group",
		fromQuery: func(q *query) RemoveBody { return RemoveBody{q.flag("keep"), q.flag("force")} },
		toQuery: func(b RemoveBody) url.Values {
			return queryOf("keep", strconv.FormatBool(b.Keep), "force", ifSet(b.Force))
		},
		audit: func(b RemoveBody, _ struct{}) audit {
			if b.Force {
				return audit{attrs: []any{"keep", b.Keep, "force", true}}
			}
			return audit{attrs: []any{"keep", b.Keep}}
		},
	})
	ChangeGroups = declare(Write[ChangeGroupsBody, struct{}]{
		route: "PATCH /v1/groups", event: "change",
		summary: "change how many members groups should have, or on which nodes; those that exist are changed even if others do not",
		long:    true,
		check:   checkChangeGroups,
	})
	SetGroupConfig = declare(Write[ConfigBody, struct{}]{
		route: "POST /v1/groups/{name}/config", event: "config",
		summary: "change settings of a group; an empty value restores the default",
		check:   checkConfig,
	})
	TransferLeader = declare(Write[TransferBody, struct{}]{
		route: "POST /v1/groups/{name}/transfer", event: "transfer",
		summary: "transfer the leadership of a group to a node",
		check:   func(_ string, b TransferBody) error { return checkName("to", b.To) },
	})
	RecoverGroup = declare(Write[RecoverBody, struct{}]{
		route: "POST /v1/groups/{name}/recover", event: "recover",
		summary: "recover a group that lost its quorum; acknowledged commands can be lost",
		check:   checkRecover,
	})
	SkipCommands = declare(Write[SkipBody, struct{}]{
		route: "POST /v1/groups/{name}/skip", event: "skip",
		summary: "let a group go on without a committed command at which its members have stopped",
	})
	ReleaseGroup = declare(Write[NothingBody, struct{}]{
		route: "POST /v1/groups/{name}/release", event: "release",
		summary: "start the members of a group that were set aside because it killed their processes",
	})
	DropArchive = declare(Write[NothingBody, struct{}]{
		route: "DELETE /v1/archives/{name}", event: "remove_archive",
		summary: "delete the kept state of a removed group",
	})
)

// The writes for the pending work of groups.
var (
	RetryEffects = declare(Write[view.EffectFilter, EffectsAnswer]{
		route: "POST /v1/effects/retry", event: "retry_effects",
		summary: "try effects now that wait after a failure",
		check:   checkEffects, audit: auditEffects,
	})
	CancelEffects = declare(Write[view.EffectFilter, EffectsAnswer]{
		route: "POST /v1/effects/cancel", event: "cancel_effects",
		summary: "give up pending effects; needs a group, an id, or a type and an action",
		check:   checkEffects, audit: auditEffects,
	})
	SkipItem = declare(Write[view.ConsumerItem, SkipAnswer]{
		route: "POST /v1/effects/skip", event: "skip_item",
		summary: "take one item out of the pending batch of a consumer",
		check: func(_ string, c view.ConsumerItem) error {
			return cmp.Or(checkName("group", c.Group), checkName("consumer", c.Consumer))
		},
		audit: func(c view.ConsumerItem, _ SkipAnswer) audit {
			return audit{group: c.Group, detail: fmt.Sprintf("item %s for consumer %q", c.Item, c.Consumer), attrs: withBody(c)}
		},
	})
	CancelMessages = declare(Write[view.MessageFilter, MessagesAnswer]{
		route: "POST /v1/messages/cancel", event: "cancel_messages",
		summary: "give up one message, or all from a sender to a receiver",
		check: func(_ string, f view.MessageFilter) error {
			return cmp.Or(checkName("from", f.From), checkName("to", f.To))
		},
		audit: func(f view.MessageFilter, a MessagesAnswer) audit {
			return audit{group: f.From, detail: fmt.Sprintf("%d messages to %q", a.Messages, f.To), attrs: withBody(f, "messages", a.Messages)}
		},
	})
	CancelTimers = declare(Write[view.TimerFilter, TimersAnswer]{
		route: "POST /v1/timers/cancel", event: "cancel_timers",
		summary: "give up one timer, or all of an operation that wait for a build",
		check: func(_ string, f view.TimerFilter) error {
			return cmp.Or(checkName("group", f.Group), checkName("operation", f.Operation))
		},
		audit: func(f view.TimerFilter, a TimersAnswer) audit {
			return audit{group: f.Group, detail: fmt.Sprintf("%d timers of %q", a.Timers, f.Operation), attrs: withBody(f, "timers", a.Timers)}
		},
	})
	RetryTimers = declare(Write[view.FailingTimerFilter, TimersAnswer]{
		route: "POST /v1/timers/retry", event: "retry_timers", untimed: true,
		summary: "run failed and failing timers now, with all their retries",
		audit:   auditTimers,
	})
	DiscardTimers = declare(Write[view.FailingTimerFilter, TimersAnswer]{
		route: "POST /v1/timers/discard", event: "discard_timers", untimed: true,
		summary: "give up failed timers; needs a group or a type",
		check: func(_ string, f view.FailingTimerFilter) error {
			return checkName("group or type", cmp.Or(f.Group, f.Type))
		},
		audit: auditTimers,
	})
)

func auditTimers(f view.FailingTimerFilter, a TimersAnswer) audit {
	return audit{group: f.Group, detail: fmt.Sprintf("%d timers", a.Timers), attrs: withBody(f, "timers", a.Timers)}
}

func auditEffects(f view.EffectFilter, a EffectsAnswer) audit {
	return audit{group: f.Group, detail: fmt.Sprintf("%d effects", a.Effects), attrs: withBody(f, "effects", a.Effects)}
}

// The writes for the whole fleet.
var (
	Pause = declare(Write[PauseBody, struct{}]{
		route: "POST /v1/balance/pause", event: "pause",
		summary: "let no move start",
		check:   checkPause,
	})
	Resume = declare(Write[ResumeBody, struct{}]{
		route: "POST /v1/balance/resume", event: "resume",
		summary: "end a pause",
		check:   func(_ string, b ResumeBody) error { return checkNote("by", b.By) },
	})
	SetLimits = declare(Write[LimitsBody, struct{}]{
		route: "POST /v1/balance/limits", event: "limits",
		summary: "set limits of balancing; an empty value restores the default",
		check:   checkLimits,
	})
	SetFollowRule = declare(Write[view.FollowRule, struct{}]{
		route: "POST /v1/balance/follow", event: "follow",
		summary: "say whether the groups of a type or prefix are led near their callers; the mode is on, off or reset",
		check:   checkFollowRule,
	})
	RecoverCatalog = declare(Write[RecoverCatalogBody, struct{}]{
		route: "POST /v1/catalog/recover", event: "recover",
		summary: "replace a catalog that lost the majority of its voters; the last changes of the fleet can be lost",
		check:   checkRecoverCatalog,
	})
	AcceptRestore = declare(Write[NothingBody, struct{}]{
		route: "POST /v1/restore/accept", event: "accept",
		summary: "end restores that are not complete: their groups serve without the missing ones",
	})
	ResumeEffects = declare(Write[NothingBody, struct{}]{
		route: "POST /v1/restore/resume-effects", event: "resume-effects",
		summary: "let the effects run that a restore has paused",
	})
	Erase = declare(Write[NothingBody, EraseAnswer]{
		route: "POST /v1/erase", event: "erase",
		summary: "start to remove what was deleted from the files of all nodes; that is done when completed of GET /v1/erase has reached the number",
		audit: func(_ NothingBody, a EraseAnswer) audit {
			return audit{detail: fmt.Sprintf("erase %d", a.Number), attrs: []any{"erase", a.Number}}
		},
	})
)

// The writes for the history of objects.
var (
	KeepHistory = declare(Write[KeepBody, struct{}]{
		route: "POST /v1/history/policies/{type}", event: "keep_history",
		summary: "set how much history the objects of a type keep, or with default, let the program decide again",
		check:   checkKeep,
		audit: func(b KeepBody, _ struct{}) audit {
			detail := "the program's policy"
			if !b.Default {
				detail = fmt.Sprintf("keep %v seconds, max_bytes %d", *b.Keep, b.MaxBytes)
			}
			return audit{detail: detail, attrs: []any{"policy", detail}}
		},
	})
	DropHistory = declare(Write[DropHistoryBody, DroppedAnswer]{
		route: "POST /v1/history/drop", event: "drop_history", untimed: true,
		summary: "delete the history of the objects with a prefix, or of all; an erase then removes it from the files",
		audit: func(b DropHistoryBody, a DroppedAnswer) audit {
			return audit{detail: fmt.Sprintf("%d objects with the prefix %q", a.Objects, b.Prefix), attrs: withBody(b)}
		},
	})
)
