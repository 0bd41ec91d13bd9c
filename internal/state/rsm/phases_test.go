package rsm

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// TestEachPhaseDoesWhatTheDesignSays sends each kind of request to an object in each phase, and compares what happens with the table in DESIGN.md.
func TestEachPhaseDoesWhatTheDesignSays(t *testing.T) {
	design := designTable(t)
	for phase := range lifecycle.Phases {
		for name, probe := range probes {
			cell := design[name][phase.String()]
			onDemand, otherwise, differs := strings.Cut(cell, ", ")
			if !differs {
				otherwise = onDemand
			}
			for demand, want := range map[bool]string{true: onDemand, false: otherwise} {
				t.Run(fmt.Sprintf("%s/%s/on demand %t", phase, name, demand), func(t *testing.T) {
					if got := probe(albumIn(t, phase, demand)); got != want {
						t.Errorf("the object %s, and the design says that it %s", got, want)
					}
				})
			}
		}
	}
	if len(design) != int(lifecycle.Kinds) || len(probes) != int(lifecycle.Kinds) {
		t.Errorf("there are %d kinds of requests, %d rows in the design and %d probes", lifecycle.Kinds, len(design), len(probes))
	}
}

// designTable returns the cells by request and phase.
func designTable(t *testing.T) map[string]map[string]string {
	page, err := os.ReadFile("DESIGN.md")
	if err != nil {
		t.Fatal(err)
	}
	_, text, _ := strings.Cut(string(page), "| Request | ")
	text, _, _ = strings.Cut(text, "\n\n")
	lines := strings.Split(text, "\n")
	cells := func(line string) []string { return strings.Split(strings.Trim(line, "| "), " | ") }
	table := make(map[string]map[string]string)
	for _, line := range lines[2:] {
		row := cells(line)
		table[row[0]] = make(map[string]string)
		for i, phase := range cells(lines[0]) {
			table[row[0]][phase] = row[1+i]
		}
	}
	return table
}

// A subject is an object that gets one request.
type subject struct {
	*album
	onDemand bool
	commands *commandLog
}

// commandLog is a Guard that remembers which operations have begun.
type commandLog struct{ operations []string }

func (l *commandLog) After() error { return nil }

func (l *commandLog) Before(_ uint64, operation []byte) error {
	l.operations = append(l.operations, string(operation))
	return nil
}

func (l *commandLog) has(operation string) bool { return slices.Contains(l.operations, operation) }

// albumIn brings a new object into a phase.
func albumIn(t *testing.T, phase lifecycle.Phase, onDemand bool) subject {
	a := newAlbum(t, feature.Newest)
	end := func() { a.run(protocol.Item{Body: commandOf(t, endAlbum)}) }
	rewind := func(verb protocol.HistoryVerb, to int64) protocol.Answer {
		return a.request(protocol.HistoryRequest(verb, history.Rewind{Number: to, To: to}), 0)
	}
	switch phase {
	case lifecycle.New:
		a.run(protocol.Item{Kind: protocol.ItemTime})
	case lifecycle.Active:
		a.add(1)
	case lifecycle.Frozen:
		rewind(protocol.RewindFreeze, a.add(1))
	case lifecycle.Burying:
		a.add(2 * buriedRows)
		end()
	case lifecycle.Dormant, lifecycle.FrozenDormant, lifecycle.Reviving:
		alive := a.add(1)
		end()
		a.run(protocol.Item{Kind: protocol.ItemTime})
		if phase != lifecycle.Dormant {
			rewind(protocol.RewindFreeze, alive)
		}
		if phase == lifecycle.Reviving {
			a.request(protocol.Wake{Life: rewind(protocol.RewindApply, alive).Number + 1}.Request(), 0)
		}
	case lifecycle.Sealed:
		a.add(1)
		a.run(numbered(protocol.ItemSeal, 1))
	case lifecycle.Ended:
		a.leader.History = new(history.Policy) // so that it owes nothing
		a.add(1)
		end()
	}
	if a.Phase() != phase {
		t.Fatalf("the object is %s", a.Phase())
	}
	s := subject{a, onDemand, new(commandLog)}
	a.Guard = s.commands
	return s
}

func commandOf(t *testing.T, op interface {
	Call(context.Context, group.Caller, string, ...group.CallOption) (int, error)
}) []byte {
	var e encoder
	_, _ = op.Call(t.Context(), &e, "a")
	return e.command
}

func (s subject) addCommand() []byte {
	var e encoder
	_, _ = addPhoto.Call(s.t.Context(), &e, "a", 1)
	return e.command
}

func numbered(kind protocol.ItemKind, n uint64) protocol.Item {
	return protocol.Item{Kind: kind, Body: binary.LittleEndian.AppendUint64(nil, n)}
}

// An outcome is what an entry has done for an item.
type outcome struct {
	word string // from the design, if it is the same for all kinds of requests
	body []byte
	ends bool
}

// send evaluates and applies one entry.
func (s subject) send(it protocol.Item) outcome {
	s.t.Helper()
	s.now += int64(time.Second)
	e, err := s.EvaluateAs(s.leader, s.now, []protocol.Item{it}, false)
	if err != nil {
		s.t.Fatal(err)
	}
	if e.Items == 0 {
		return outcome{word: "waits"}
	}
	life := s.Ledger.Life()
	all := apply(s.t, &s.State, e.Entry)
	out := all[len(all)-1]
	if out.Refusal != nil {
		return outcome{word: wordFor(out.Refusal)}
	}
	body, err := protocol.DecodeResult(out.Answer)
	if err != nil {
		s.t.Fatal(err)
	}
	if life%2 == 1 && s.Ledger.Life() > life {
		return outcome{word: "wakes"}
	}
	return outcome{body: body, ends: out.Settings}
}

func wordFor(err error) string {
	switch {
	case err == nil:
		return "serves"
	case errors.Is(err, protocol.ErrAgain):
		return "again"
	case errors.Is(err, protocol.ErrDormant):
		return "absent"
	case errors.Is(err, protocol.ErrRemoved):
		return "refuses"
	}
	return "fails with " + err.Error()
}

func (s subject) ask(r protocol.Request) outcome {
	terms := protocol.TermsOf(nil, 0, 0)
	terms.OnDemand = s.onDemand
	return s.send(protocol.Item{Kind: protocol.ItemRequest, Body: terms.Item(r.Encode())})
}

// or returns the outcome's word if it has one, and otherwise one of two.
func (o outcome) or(condition bool, yes, no string) string {
	switch {
	case o.word != "":
		return o.word
	case condition:
		return yes
	}
	return no
}

func (s subject) steps(groups ...string) []byte {
	var all typedef.Steps
	for _, name := range groups {
		all = append(all, typedef.Step{Group: name, Type: "album", Body: s.addCommand()})
	}
	return typedef.StepsFormat.Append(nil, all)
}

func (s subject) deliver(isReply bool) string {
	o := s.ask(protocol.Deliver{
		IsReply: isReply, Stream: protocol.ID{1}, Stamp: math.MaxInt64, Number: 1, Sender: "b", Command: s.addCommand(),
	}.Request())
	return o.or(s.commands.has("add"), "serves", "drops")
}

// probes send one kind of request each, and return the design's word for what has happened.
var probes = map[string]func(subject) string{
	"Plain command": func(s subject) string {
		o := s.send(protocol.Item{Body: s.addCommand()})
		return o.or(s.commands.has("add"), "serves", "runs nothing")
	},
	"Discard": func(s subject) string {
		o := s.send(protocol.Item{Body: []byte(typedef.Discard)})
		return o.or(o.ends, "ends", "serves")
	},
	"Command with a key": func(s subject) string {
		o := s.ask(protocol.Command{Key: protocol.Key{ID: protocol.ID{1}}, Body: s.addCommand()}.Request())
		return o.or(s.commands.has("add"), "serves", "runs nothing")
	},
	"Message": func(s subject) string { return s.deliver(false) },
	"Reply":   func(s subject) string { return s.deliver(true) },
	"Prepare": func(s subject) string {
		o := s.ask(protocol.Prepare{Transaction: protocol.ID{1}, Coordinator: "b", Steps: s.steps("a")}.Request())
		if vote, _ := protocol.DecodeAnswer(o.body); o.word == "" {
			o = s.ask(protocol.Resolve{Transaction: protocol.ID{1}, LockToken: vote.Number}.Request())
		}
		return o.or(s.commands.has("add"), "serves", "runs nothing")
	},
	"Direct commit": func(s subject) string {
		direct, _ := transaction.NewDirect(&protocol.DirectBegin{Steps: s.steps("a", "b")}, protocol.ID{1}, "a")
		vote := transaction.Vote{Name: "b", Token: 1, Outcome: typedef.OutcomeFormat.Append(nil, typedef.Outcome{Results: [][]byte{{1}}})}
		o := s.ask(direct.Voted([]transaction.Vote{vote}, nil))
		a, _ := protocol.DecodeAnswer(o.body)
		return o.or(a.Status == protocol.StatusDeclined, "declines", "serves")
	},
	"Wake": func(s subject) string {
		return cmp.Or(s.ask(protocol.Wake{Life: s.Ledger.Life() + 1}.Request()).word, "serves")
	},
	"Bookkeeping": func(s subject) string {
		return cmp.Or(s.ask(protocol.Inquire{Transaction: protocol.ID{1}}.Request()).word, "serves")
	},
	"Register": func(s subject) string {
		o := s.send(protocol.Item{Kind: protocol.ItemRegister})
		return o.or(s.sessions.Len() == 1, "serves", "opens no session")
	},
	"End if unused": func(s subject) string {
		s.leader.DiskFull = s.Phase() == lifecycle.Burying // else a step of the burial comes first, and the item counts only at the start of an entry
		o := s.send(numbered(protocol.ItemEndUnused, s.Index))
		return o.or(o.ends, "ends", "stays")
	},
	"Control": func(s subject) string {
		o := s.send(protocol.Item{Kind: protocol.ItemConfigure, Body: EncodeConfig(group.Config{MaxSessions: 7})})
		return o.or(s.Config.MaxSessions == 7, "serves", "changes nothing")
	},
	"Timer": func(s subject) string {
		if err := s.Timers.Set(&timers.Timer{At: 1, Operation: "add", Command: s.addCommand()}); err != nil {
			s.t.Fatal(err)
		}
		o := s.send(protocol.Item{Kind: protocol.ItemTime})
		return o.or(s.commands.has("add"), "serves", "stays")
	},
	"Upkeep": func(s subject) string {
		s.Object.OpenStore()
		o := s.send(protocol.Item{Kind: protocol.ItemTime})
		return o.or(s.commands.has("upkeep of tables"), "serves", "stays")
	},
	"Query": func(s subject) string { // as the engine asks before it runs one
		if s.Sealed != 0 {
			return wordFor(s.SealedError())
		}
		return wordFor(s.Gone(feature.Newest))
	},
}
