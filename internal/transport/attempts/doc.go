// Package attempts decides what happened to a command. A caller may send a command many times, and an attempt without
// an answer may arrive late, twice or never. The caller reports what it sees as [Event] values, and a [Command] returns
// the next [Step] or the outcome. The package knows no network and no clock. The router, the client and the node's end
// of the client stream all use it.
//
// # Invariants
//
//  1. A command is applied at most once.
//  2. After the outcome NotProposed, Final or HandBack, or an Answer that is an error, no attempt of the command has
//     been applied, and none ever will be. (The error of a state machine's command is its result, and counts as a
//     success here.)
//
// Both follow from one rule. A failure usually speaks only of the attempt that got it. So once an attempt has gone
// without an answer, the command is in doubt: it never takes a new ID, and ends as Unknown unless the doubt is
// resolved. Three things do that, because they cover all attempts:
//
//   - an answer that the group has stored for the command, and so gives to every later attempt too;
//   - a group that has ended for good without applying the command;
//   - a withdrawal, which uses up the command's ID with a request that does nothing.
//
// The last two need an ID that all attempts share, so with a Key only the first applies.
//
// # States
//
// These are the transitions of a command with an OwnID. Each [Safeguard] says how its commands differ.
//
//	          Sent             NoAnswer             NoGroup, OtherGroup
//	Clear ───────────► Sending ────────► InDoubt ─────────────────────────► AskingFormer
//	  ▲ ▲                 │                 │                                   ▲   │
//	  │ └─────────────────┘                 │ GroupLingers                      │   │
//	  │      RefusedForNow                  ▼              NoGroup, OtherGroup  │   │
//	  │                                 Withdrawing ────────────────────────────┘   │
//	  │                                                                             │
//	  └────────────────────── GroupEnded, from any state ───────────────────────────┘
//
// Every state can go to Over. The scripts in testdata walk through the common cases, and a test tries every short
// history against a model of a group.
//
// We considered letting each error say whether the command was applied. That cannot work: ErrNotFound is definite after
// a single attempt, and after many that share an ID, but not after many that share only an idempotency key.
package attempts
