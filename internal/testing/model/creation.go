package model

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/group"
)

// This file has explicit creation: its cases, and its specification as group.Operation.Creates describes it.

// A Creator says how a command may create its object. The empty one never does. Each is the name of an operation.
type Creator string

const (
	creates    Creator = "creates"
	createsNew Creator = "creates_new"
)

// The answers of a type with explicit creation. A key stores only the second.
const (
	notFound     Outcome = "not found"
	objectExists Outcome = "the object exists"
)

// inStep returns the outcome of a listed transaction in which a step has failed. The step is -1 for any other call.
func (o Outcome) inStep(step int) Outcome {
	return o + Outcome(when(step >= 0, " in step %d", step))
}

// addCreation gives a third of the finished cases explicit creation. The rule leaves out the seeds that tests had
// pinned before.
func (g *generator) addCreation(seed uint64, allowed Features) {
	chosen := seed%87 >= 7 && seed%87 <= 34
	if g.Rand = rand.New(rand.NewPCG(seed, 0x637265617465)); chosen && !g.focused {
		g.on |= allowed & Creation
	}
	if g.on&Creation == 0 {
		return
	}
	for i := range g.Types {
		g.Types[i].Explicit = !g.Types[i].Machine && g.chance(85)
	}
	g.walkScripts(func(n Name, s *Script, by Verb) {
		if !g.Types[n.kind()].Explicit || s.Edit != nil || s.Needs == newOperation {
			return
		}
		switch by {
		case called, send, ask:
			s.Creator = pick(g.Rand, "", "", "", creates, creates, creates, createsNew, createsNew)
		case schedule, finish: // these find their object, so createsNew always fails
			s.Creator = pick(g.Rand, "", "", "", "", "", "", "", creates, creates, createsNew)
		}
	})
}

// hasCreators reports whether any command of the case needs a type with explicit creation.
func (c *Case) hasCreators() (has bool) {
	c.walkScripts(func(_ Name, s *Script, _ Verb) { has = has || s.Creator != "" })
	return has
}

// created reports whether a command or an import has succeeded since the name was last free.
func (o *object) created() bool { return o.log != "" || o.edits != "" }

// uncreated reports whether a name has no object that queries and ordinary commands could use. It may have a group.
func (m *model) uncreated(w *world, n Name) bool {
	return m.types[n.kind()].Explicit && !w.groups[n].created()
}

// existence returns the error of an operation whose function does not run. A query has no script.
func (m *model) existence(w *world, n Name, s *Script) Outcome {
	switch {
	case m.uncreated(w, n) && (s == nil || s.Creator == ""):
		return notFound
	case w.groups[n].created() && s != nil && s.Creator == createsNew:
		return objectExists
	}
	return ""
}

// mayCreate reports whether a call, which may be nil, may create a group of the name. In a listed transaction, that
// depends on the first step of the name.
func (m *model) mayCreate(c *Call, n Name) bool {
	if !c.creates(n) {
		return false
	}
	if !m.types[n.kind()].Explicit || c.Function != nil || c.edits() {
		return true
	}
	s := c.Parts[c.firstStepOf(n)].Script
	// A build that lacks an operation cannot know that it needs an object.
	mayBeUnknown := s != nil && s.Needs == newOperation && (m.upgraded < Nodes || m.deploying)
	return mayBeUnknown || (s != nil && s.Creator != "")
}

func (c *Call) firstStepOf(n Name) int {
	return slices.IndexFunc(c.Parts, func(p Part) bool { return p.Name == n })
}

// existenceNote is what the log says of a reply with one of the two errors, or else nothing.
func existenceNote(missing, exists bool) string {
	return when(missing, "(%s)", notFound) + when(exists, "(%s)", objectExists)
}

// declareCreators adds the operations that create objects.
func (d *definition[S, A]) declareCreators(run func(group.Meta, *S, A) (Answer, error)) {
	d.creators = map[Creator]*group.Operation[S, A, Answer]{
		creates:    group.CommandWithMeta(d.Definition, string(creates), run).Creates(),
		createsNew: group.CommandWithMeta(d.Definition, string(createsNew), run).CreatesNew(),
	}
}

// countCreation counts what a call that has returned has reached.
func (r *runner) countCreation(c *Call, outcome Outcome) {
	if c == nil {
		return
	}
	m, kind := &r.model, "command"
	switch {
	case c.Function != nil:
		kind = "function"
	case c.transaction():
		kind = "transaction"
	case c.edits():
		kind = "edit"
	case c.Parts[0].Script == nil:
		kind = "query"
	}
	for _, answer := range []Outcome{notFound, objectExists} {
		if inReply := "(" + string(answer) + ")"; strings.Contains(string(outcome), inReply) {
			r.report.Counts["reply: "+string(answer)]++
		} else if strings.Contains(string(outcome), string(answer)) {
			r.report.Counts[fmt.Sprintf("%s%s: %s", kind, when(c.key() != "", " with a key"), answer)]++
		}
	}
	p := c.Parts[0]
	if !outcome.succeeded() || c.Function != nil || p.Script == nil || p.Script.Creator != createsNew {
		return
	}
	for what, holds := range map[string]bool{
		"in a " + kind: true, "again with its key": r.began[p.Script.ID] > 1, "after a restore": r.restored,
		"in an added group": m.types[p.Name.kind()].Added, "with an old build": m.upgraded < Nodes,
		"after an end": slices.ContainsFunc(m.worlds, func(w *world) bool { return w.groups[p.Name].ended }),
	} {
		if holds {
			r.report.Counts["created "+what]++
		}
	}
}
