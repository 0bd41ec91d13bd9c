package queue

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// A script drives one queue, and is its Object.
type script struct {
	Queue
	lock          Lock
	applied, last uint64
	now           int64
	names         []string // by Item.Sequence
	out           strings.Builder
}

func (s *script) Name() string                    { return "g" }
func (s *script) Lock() Lock                      { return s.lock }
func (s *script) Indexes() (applied, last uint64) { return s.applied, s.last }
func (s *script) Now() int64                      { return s.now }
func (s *script) FleetTime() int64                { return s.now }
func (s *script) Terms() protocol.Terms           { return protocol.Terms{} }
func (s *script) Dropped(*Proposal)               { s.out.WriteString("dropped ") }

// push adds a proposal for a line such as "prepare a tx=1 expires=5".
func (s *script) push(t *testing.T, line string) {
	kind, args, err := datadriven.ParseLine(line)
	if err != nil {
		t.Fatal(err)
	}
	d, name := &datadriven.TestData{CmdArgs: args}, args[0].Key
	var tx, size int
	d.MaybeScanArgs(t, "tx", &tx)
	d.MaybeScanArgs(t, "size", &size)
	p := Proposal{Item: protocol.Item{Kind: protocol.ItemCommand, Body: make([]byte, size)}}
	id := protocol.ID{byte(tx)}
	if d.HasArg("hold") {
		copy(id[len(id)-len(typedef.HoldMark):], typedef.HoldMark)
	}
	switch kind {
	case "begin":
		p = begin
	case "prepare":
		p = requestProposal(protocol.Prepare{Transaction: id, NoWait: d.HasArg("no-wait")}.Request())
	case "resolve":
		p = requestProposal(protocol.Resolve{Transaction: id}.Request())
	}
	d.MaybeScanArgs(t, "deadline", &p.Deadline)
	d.MaybeScanArgs(t, "expires", &p.Expires)
	p.HoldsOthers, p.Item.Sequence = d.HasArg("holds-others"), uint64(len(s.names))
	p.Done = func(result []byte, err error) {
		if string(result) == string(protocol.StatusResult(protocol.StatusBusy)) {
			err = errors.New("busy")
		}
		fmt.Fprintf(&s.out, "%s: %v\n", name, err)
	}
	s.names = append(s.names, name)
	s.Push(&p)
}

func (s *script) print(label string, proposals []Proposal) {
	s.out.WriteString(label + ":")
	for _, p := range proposals {
		s.out.WriteString(" " + s.names[p.Item.Sequence])
	}
	s.out.WriteString("\n")
}

// run pushes the proposals of the input, sets the state that the arguments give, and then carries out the command.
func (s *script) run(t *testing.T, d *datadriven.TestData) string {
	s.out.Reset()
	for line := range strings.Lines(d.Input) {
		s.push(t, strings.TrimSpace(line))
	}
	var holder int
	d.MaybeScanArgs(t, "holder", &holder)
	d.MaybeScanArgs(t, "now", &s.now)
	s.lock, s.applied = Lock{Holder: protocol.ID{byte(holder)}}, s.last
	switch {
	case d.Cmd == "step-aside":
		var positions []int
		d.ScanArgs(t, "at", &positions)
		s.print("aside", s.StepAside(positions, len(s.Next(s))))
	case d.Cmd != "propose":
		d.Fatalf(t, "unknown command %q", d.Cmd)
	case !s.AwaitsRelease(s) && !s.DropLate(s):
		next := s.Next(s)
		s.last++
		s.Proposing(len(next), s.last)
		s.print(map[bool]string{false: "entry", true: "entry that may lock"}[s.LockedAt() == s.last], next)
		s.Pop(len(next))
	}
	bytes := 0
	for _, p := range s.Waiting() {
		bytes += p.Size()
	}
	if bytes != s.Bytes() {
		d.Fatalf(t, "the queue counts %d bytes, and has %d", s.Bytes(), bytes)
	}
	if s.Len() > 0 {
		s.print("waiting", s.Waiting())
	}
	return s.out.String()
}

func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) { datadriven.RunTest(t, path, new(script).run) })
}
