package attempts

import "math"

// A Safeguard is what keeps the attempts of a command from being applied twice.
type Safeguard uint8

const (
	// OwnID means that all attempts share an ID from the caller's session with one group. The caller can take another.
	OwnID Safeguard = iota
	// GivenID is the ID of an earlier call, which the application repeats. It begins in doubt. The caller does not know
	// the ID's group, and may ask any, because a group refuses the IDs of others with SessionExpired. That event
	// therefore leads to AskingFormer. Where an OwnID would be renewed, the outcome is NotProposed.
	GivenID
	// ClientID is an ID that a node sends for a client. Only the client can take another, or create the group.
	ClientID
	// Key means that the attempts share only an idempotency key, because a client sends each through a node that gives
	// it a new ID.
	Key
	// Harmless is for calls that may be carried out again at any time, such as queries. They are never in doubt, and
	// the invariants do not apply to them.
	Harmless
)

// A State is what the caller knows about its attempts so far.
type State uint8

const (
	// Clear means that no attempt has been applied or will be.
	Clear State = iota
	// Sending means that one attempt is on its way, and that no other can be applied. A command that is in doubt keeps
	// its state while it sends, because that attempt adds nothing to the doubt.
	Sending
	// InDoubt means that an earlier attempt has no answer.
	InDoubt
	// AskingFormer is InDoubt after the ID's group has lost its name. If it has ended, it still knows what it applied.
	AskingFormer
	// Withdrawing is InDoubt while the group lingers, and the command must not wake it.
	Withdrawing
	// Over means that the command has its outcome. Later events return that again.
	Over
)

// A Plan describes a command before its first event.
type Plan struct {
	Safeguard Safeguard
	// Creates says that the command wakes its group if that lingers. Unless it has a ClientID, it also creates the group
	// if there is none. With a Key, the node does both.
	Creates bool
	// Resumes says that somebody else has sent attempts that have no answer. A GivenID implies it.
	Resumes bool
}

// A Command is the state of one command. The zero value is a new command with an OwnID that creates nothing.
type Command struct {
	safeguard Safeguard
	creates   bool
	state     State
	outcome   Step // in the state Over
	// unanswered counts the attempts that may still be applied, apart from one that is on its way. It is 0 in the
	// states Clear and Sending.
	unanswered int32
}

// uncounted stands for the attempts that somebody else has sent.
const uncounted = math.MaxInt32 / 2

// Begin returns the state of a command before its first event.
func Begin(p Plan) Command {
	c := Command{safeguard: p.Safeguard, creates: p.Creates}
	if p.Safeguard == GivenID || (p.Resumes && p.Safeguard != Harmless) {
		c.state, c.unanswered = InDoubt, uncounted
	}
	return c
}

// Safeguard returns that of the plan.
func (c *Command) Safeguard() Safeguard { return c.safeguard }

// State returns the present state.
func (c *Command) State() State { return c.state }

// Doubtful reports whether an attempt that has ended may have been applied, or may still be.
func (c *Command) Doubtful() bool {
	if c.state == Over {
		return c.outcome == Unknown
	}
	return c.state != Clear && c.state != Sending
}

// On takes an event, and returns the next step.
func (c *Command) On(e Event) Step {
	if c.state == Over {
		return c.outcome
	}
	if c.state == Sending {
		c.state = Clear // the event ends that attempt, and says itself whether any doubt is left
		if e == DeadlinePassed {
			e = Failed
		}
	}
	switch e {
	case Sent:
		if c.state == Clear {
			c.state = Sending
		}
		return Wait
	case Answered:
		return c.end(Answer)
	case AnsweredWithoutKey:
		if c.safeguard == Key { // a late attempt has another ID, so the group would run it
			return c.endUnlessDoubtful(Answer)
		}
		return c.end(Answer)
	case NoAnswer:
		c.doubt()
		return Retry
	case Failed:
		c.doubt()
		return c.endUnlessDoubtful(NotProposed)
	case RefusedForNow:
		return Retry
	case Refused, DeadlinePassed:
		return c.endUnlessDoubtful(NotProposed)
	case RefusedForGood:
		return c.endUnlessDoubtful(Final)
	}
	if c.safeguard == Key { // the other events are about one ID and its group, which earlier attempts do not share
		return c.endUnlessDoubtful(NotProposed)
	}
	switch e {
	case Withdrawn:
		return c.onWithdrawn()
	case SessionExpired:
		return c.onSessionExpired()
	case GroupEnded:
		return c.onGroupEnded()
	case GroupLingers:
		return c.onGroupLingers()
	case NoGroup:
		return c.onNoGroup()
	case OtherGroup:
		return c.onOtherGroup()
	}
	panic("attempts: unknown event")
}

// OnDropped takes the answer of a leader that has declined a transaction without writing to its log. copies is how many
// attempts it has discarded, including this one. The group has not stored that answer, so it counts only if no other
// attempt is left.
func (c *Command) OnDropped(copies int) Step {
	if noneLeft := copies > int(c.unanswered); noneLeft {
		return c.On(Answered)
	}
	return c.On(RefusedForNow)
}

func (c *Command) onWithdrawn() Step {
	if c.safeguard == GivenID || c.creates { // the ID is used up, and another one would help
		return c.onGroupEnded()
	}
	return c.end(Final) // as if the first attempt had found the group lingering
}

func (c *Command) onSessionExpired() Step {
	mayBeOfFormerGroup := c.safeguard == GivenID && c.state != AskingFormer
	switch {
	case mayBeOfFormerGroup:
		return c.askFormer()
	case c.Doubtful(): // under a new ID, the command could be applied twice
		return c.end(Unknown)
	}
	return c.renew()
}

func (c *Command) onGroupEnded() Step {
	if c.safeguard == GivenID { // another call may be repeating the same ID, so only the application can drop it
		return c.end(NotProposed)
	}
	c.state, c.unanswered = Clear, 0
	return c.renew()
}

func (c *Command) onGroupLingers() Step {
	switch {
	case c.state == AskingFormer: // the replica that has answered is behind
		return Retry
	case c.creates:
		return Wake
	case c.state == InDoubt:
		c.state = Withdrawing
		return Withdraw
	}
	return c.endUnlessDoubtful(Final)
}

func (c *Command) onNoGroup() Step {
	switch {
	case c.state == AskingFormer: // the group was removed, or the fleet has forgotten it
		return c.end(Unknown)
	case c.Doubtful():
		return c.askFormer()
	case c.safeguard == ClientID:
		return c.end(HandBack)
	case c.creates:
		return Create
	}
	return c.end(Final)
}

func (c *Command) onOtherGroup() Step {
	if c.Doubtful() { // the new group cannot know whether the old one has applied the command
		return c.askFormer()
	}
	return c.renew()
}

func (c *Command) doubt() {
	if c.safeguard == Harmless {
		return
	}
	if c.state == Clear {
		c.state = InDoubt
	}
	c.unanswered++
}

func (c *Command) askFormer() Step {
	c.state = AskingFormer
	return AskFormer
}

// renew gives up the ID of a command that is not in doubt.
func (c *Command) renew() Step {
	if c.safeguard == ClientID {
		return c.end(HandBack)
	}
	return Renew
}

// endUnlessDoubtful ends the command after a failure that says nothing about earlier attempts.
func (c *Command) endUnlessDoubtful(outcome Step) Step {
	if c.Doubtful() {
		return c.end(Unknown)
	}
	return c.end(outcome)
}

func (c *Command) end(outcome Step) Step {
	c.state, c.outcome = Over, outcome
	return outcome
}
