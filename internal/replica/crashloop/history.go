package crashloop

import (
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
)

// Suspect is a group whose code ran when processes of this node died.
type Suspect struct {
	Deaths int  // how many there were
	Proven int  // in how many of them the group's code was found to be the cause
	Aside  bool // the node does not run its member
	// The rest describes the proven deaths, and mostly the last one.
	Call  watchdog.Call
	At    []watchdog.Position // all commands in the log that have caused one, ascending
	Cause string
	Stack string // empty if there was no crash output
}

// history is what a node remembers between its processes, as JSON.
type history struct {
	Format      int
	Program     uint64 // the build that died
	CrashOutput string // where the runtime would describe the crash of the last process
	Suspects    map[ident.GroupID]*Suspect
}

const historyFormat = 1

// A group is set aside at a proven death, if that is the second proven one or the third of any kind.
const (
	provenDeaths = 2
	anyDeaths    = 3
)

// add records that a process has died during some calls.
func (h *history) add(calls []lastCall, c crash) {
	var causes []ident.GroupID
	culprit := slices.IndexFunc(calls, func(call lastCall) bool { _, is := c.stacks[call.token]; return is })
	// Any goroutine may be the one that finds no memory.
	growthIsToBlame := culprit < 0 || !calls[culprit].growing && c.cause == lackOfMemory
	counted := make(map[ident.GroupID]bool)
	for i, call := range calls {
		proven := i == culprit || call.growing && growthIsToBlame
		if call.Group == 0 || call.Group.IsCatalog() || c.happened && !proven {
			continue
		}
		s := h.Suspects[call.Group]
		if s == nil {
			s = new(Suspect)
			h.Suspects[call.Group] = s
		}
		if !counted[call.Group] {
			counted[call.Group] = true
			s.Deaths++
		}
		if !proven || slices.Contains(causes, call.Group) {
			continue
		}
		causes = append(causes, call.Group)
		s.Proven++
		s.Aside = s.Aside || s.Proven >= provenDeaths || s.Deaths >= anyDeaths
		s.Call, s.Cause, s.Stack = call.Call, "memory or a stack that kept growing", ""
		if i == culprit {
			s.Cause, s.Stack = c.cause, c.stacks[call.token]
		}
		if at, known := slices.BinarySearch(s.At, call.At); call.At != 0 && !known {
			s.At = slices.Insert(s.At, at, call.At)
		}
	}
}

// needsProof reports whether the next death may set a group aside, or is likely to tell more about one that is.
func (h *history) needsProof() bool {
	for _, s := range h.Suspects {
		if s.Proven > 0 || s.Deaths >= anyDeaths-1 {
			return true
		}
	}
	return false
}
