package attempts

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
)

// The test visits every world that a command with up to four attempts can reach, and checks the package's invariants in
// each. The fleet goes on changing after the call has returned.
func TestHazard480_NoHistoryBreaksAnOutcome(t *testing.T) {
	for _, p := range []Plan{
		{Safeguard: OwnID}, {Safeguard: OwnID, Creates: true},
		{Safeguard: GivenID}, {Safeguard: GivenID, Creates: true},
		{Safeguard: ClientID}, {Safeguard: ClientID, Resumes: true}, {Safeguard: ClientID, Resumes: true, Creates: true},
		{Safeguard: Key}, {Safeguard: Key, Resumes: true},
	} {
		t.Run(fmt.Sprintf("%s,creates=%t,resumes=%t", safeguardNames[p.Safeguard], p.Creates, p.Resumes), func(t *testing.T) {
			t.Parallel()
			explore(t, p)
		})
	}
}

// Hazards 42 and 310 are special cases of the above.
func TestHazard42_AProposedCommandEndsWithItsSession(t *testing.T) {
	var c Command
	c.On(NoAnswer)
	if step := c.On(SessionExpired); step != Unknown || c.KeepsID(group.ErrSessionExpired) {
		t.Errorf("it goes on with %s, or keeps its ID", stepNames[step])
	}
}

func TestHazard310_ARefusalMustCoverAllAttempts(t *testing.T) {
	for copies, want := range map[int]Step{1: Retry, 2: Retry, 3: Answer} {
		var c Command
		c.On(NoAnswer)
		c.On(NoAnswer)
		if step := c.OnDropped(copies); step != want {
			t.Errorf("%d of 3 copies are dropped: %s", copies, stepNames[step])
		}
	}
}

type arrival struct {
	from world
	by   string
}

func explore(t *testing.T, p Plan) {
	first := world{groups: [maxGroups]phase{serving}, command: Begin(p), step: Retry}
	if p.Safeguard == GivenID || p.Safeguard == ClientID || p.Resumes {
		first.id, first.lastID = 1, 1
	}
	if p.Safeguard == GivenID || p.Resumes {
		first.network[maxAttempts] = attempt{id: 1}
	}
	seen, outcomes := map[world]arrival{first: {}}, make(map[Step]int)
	for queue := []world{first}; len(queue) > 0; queue = queue[1:] {
		w := queue[0]
		if broken := w.check(); broken != "" {
			var history []string
			for ; w != first; w = seen[w].from {
				history = append(history, seen[w].by)
			}
			slices.Reverse(history)
			t.Fatalf("%s:\n%s", broken, strings.Join(history, "\n"))
		}
		outcomes[w.step]++
		visit := func(next world, by string) {
			next.normalize()
			if _, known := seen[next]; !known {
				seen[next], queue = arrival{w, by}, append(queue, next)
			}
		}
		w.changes(visit)
		if !w.step.IsOutcome() {
			w.rounds(visit)
		}
	}
	t.Logf("%d worlds", len(seen))
	if outcomes[Answer] == 0 || outcomes[Unknown] == 0 {
		t.Errorf("the search has not reached all outcomes: %v", outcomes)
	}
}

func (w *world) check() string {
	switch {
	case w.applied > 1:
		return "the command was applied twice"
	case !w.step.IsOutcome(), w.step == Unknown:
	case w.step == Answer && w.answer == applied:
		if w.applied == 0 {
			return "the caller has a result, and the command was not applied"
		}
	case w.applied > 0:
		return fmt.Sprintf("the caller has returned %s (%v), and the command was applied", stepNames[w.step],
			errorOf[w.answer])
	}
	return ""
}

// normalize drops what cannot matter any longer, so that the search ends sooner.
func (w *world) normalize() {
	if w.step.IsOutcome() {
		w.command, w.id, w.sent = Command{safeguard: w.command.safeguard}, 0, 0
	}
	slices.SortFunc(w.network[:], func(a, b attempt) int {
		rank := func(a attempt) int {
			if a.withdrawal {
				return 100 + 10*int(a.id) + int(a.group)
			}
			return 10*int(a.id) + int(a.group)
		}
		return rank(a) - rank(b)
	})
}

// rounds calls visit with each world that can follow from one round of the caller.
func (w world) rounds(visit func(world, string)) {
	tell := func(next world, e Event, by string) {
		next.follow(next.command.On(e))
		visit(next, fmt.Sprintf("%s; %s: %s", by, eventNames[e], stepNames[next.step]))
	}
	tell(w, DeadlinePassed, "the caller gives up")
	tell(w, OfPreparation(group.ErrInvalidArgument, false), "a node rejects the call")
	to, lookup := w.lookUp()
	if lookup != 0 {
		tell(w, lookup, "a lookup")
		return
	}
	if w.sent == maxAttempts {
		return
	}
	if w.id == 0 {
		w.lastID++
		w.id, w.owner[w.lastID] = w.lastID, to
	}
	a := attempt{id: w.id, group: to, withdrawal: w.command.State() == Withdrawing}
	w.sent++
	w.command.On(Sent)
	tell(w, OfAttempt(errortable.ErrNotLeader, false, true), "a follower refuses the attempt")

	lost := w
	lost.network[0] = a // it is free, since normalize sorts the free ones first
	tell(lost, OfAttempt(errortable.ErrNoAnswer, true, true), "the attempt is delayed")
	tell(lost, OfAttempt(errortable.ErrLeadershipLost, true, false), "the attempt is delayed")
	tell(lost, DeadlinePassed, "the attempt is delayed")

	for _, result := range results {
		next := w
		r := next.deliver(a, result)
		if e := next.eventOf(r); e != 0 {
			tell(next, e, fmt.Sprintf("the group replies %v", errorOf[r]))
		}
	}
	w.drops(a, visit)
}

// drops lets a leader drop this attempt of a transaction, and some earlier ones that wait there.
func (w world) drops(a attempt, visit func(world, string)) {
	if w.command.safeguard != OwnID || w.session[a.id] != none || w.groups[a.group] != serving {
		return
	}
	for copies := 1; ; copies++ {
		next := w
		next.follow(next.command.OnDropped(copies))
		visit(next, fmt.Sprintf("the leader drops %d copies: %s", copies, stepNames[next.step]))
		earlier := slices.Index(w.network[:], a)
		if earlier < 0 {
			return
		}
		w.network[earlier] = attempt{}
	}
}

// lookUp returns the group to which the caller sends its next attempt, or else an event.
func (w *world) lookUp() (to uint8, e Event) {
	switch guard := w.command.safeguard; {
	case guard == Key: // the nodes do that
		return 0, 0
	case w.command.State() == AskingFormer && w.groups[w.owner[w.id]] == ended:
		return w.owner[w.id], 0
	case w.command.State() == AskingFormer, w.groups[w.name] >= ended:
		return 0, OfLookup(group.ErrNoGroup, false)
	case w.id != 0 && w.owner[w.id] != w.name && guard != GivenID:
		return 0, OtherGroup
	}
	return w.name, 0
}

// eventOf translates a reply as the router does, or as a client does if the attempts share only a key.
func (w *world) eventOf(r reply) Event {
	err := errorOf[r]
	switch {
	case r == withdrawn:
		return Withdrawn
	case r < withdrawn:
		w.answer = r
		return OfAnswer(err)
	case w.command.safeguard == Key && (r == isLingering || r == hasEnded):
		return OfFailure(group.Final, false) // the node reports ErrNoGroup
	}
	return OfAttempt(err, group.OutcomeOf(err) == group.Unknown, errortable.RetryOf(err) == errortable.Anywhere)
}

// follow carries out a step.
func (w *world) follow(step Step) {
	switch w.step = step; {
	case step == Renew:
		w.id = 0
	case step == Create:
		w.create()
	case step == Wake && w.groups[w.name] == lingering:
		w.groups[w.name] = serving
	}
}
