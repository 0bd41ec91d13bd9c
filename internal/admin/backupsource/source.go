// Package backupsource shows a backup as SQL tables, at the one consistent moment of its cut. It needs no code of the application, and keeps no
// table in memory. DESIGN.md says how.
//
//	source.go   the first pass, which Open makes
//	moment.go   the transactions and messages that were in flight
//	columns.go  tables and columns, from declarations and from stored values
//	versions.go  rows and states that the program would migrate
//	rows.go     the present version of an object's rows, as a stream
//	scan.go     the pass of each scan
package backupsource

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"sync"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// ErrIncomplete is the error of a scan that needs a group which the backup lacks or cannot show, unless the scan is partial.
var ErrIncomplete = errors.New("the backup is incomplete")

// maxState limits a state that becomes one row, since that goes through memory. The entries of kv groups have no limit.
const maxState = 64 << 20

// A Source is a backup as a relation.Source. Several scans may run at once.
type Source struct {
	open     func() io.ReadCloser
	head     backup.Head
	program  backup.Program
	tables   []relation.Table
	groups   map[string]*stored // by name, without archives and unused groups
	unlisted bool               // the end of the backup is damaged, so it may have had more groups
	moment   moment
	found    *survey
	asStored bool
}

// stored is what the first pass has learned about a group.
type stored struct {
	typ      string
	nth      int     // which of the group's states in the backup is intact, from 1. The writer may have given up earlier ones halfway
	problem  error   // why none is
	versions overlay // nil unless the snapshot has more than one version of the rows
}

// Open reads a backup to its end. Each call of open must return the same files one after another, the newest first, and decrypted. Closing them must
// end a read that waits. Damage is left to the scans that it concerns.
func Open(ctx context.Context, open func() io.ReadCloser) (*Source, error) {
	s := &Source{open: open, groups: make(map[string]*stored), moment: newMoment()}
	var found *survey
	chain, err := s.read(ctx, func(head *backup.Head) error {
		program, err := s.programOf(ctx, head)
		if err != nil {
			return err
		} else if program != nil {
			s.program = *program
		}
		found = newSurvey(s.program, head.Groups)
		return nil
	}, func(g *backup.Group, nth int, state *bufio.Reader) error {
		if before := s.groups[g.Name]; len(g.Unused) == 0 && (before == nil || before.problem != nil) {
			one := &stored{typ: g.Type, nth: nth}
			one.problem = s.examine(g, state, one, found)
			s.groups[g.Name] = one
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(s.groups, func(_ string, g *stored) bool { return errors.Is(g.problem, backup.ErrVoid) }) // it may have ended meanwhile
	entries, listed := chain.Entries()
	for _, e := range entries {
		if !e.Kept && e.Place != backup.Removed && e.Place != backup.Unused && s.groups[e.Name] == nil {
			s.groups[e.Name] = &stored{typ: e.Type, problem: errors.New(cmp.Or(e.Error, "its state is damaged"))}
		}
	}
	s.head, s.unlisted, s.tables, s.found = chain.Head, !listed, found.tables(), found
	return s, nil
}

// programOf may have to look into the earlier files, since an increment repeats no program.
func (s *Source) programOf(ctx context.Context, head *backup.Head) (*backup.Program, error) {
	if head.Program != nil || !head.Sparse {
		return head.Program, nil
	}
	files := s.open()
	defer files.Close()
	defer context.AfterFunc(ctx, func() { files.Close() })()
	return backup.FindProgram(files)
}

// Schema implements relation.Source.
func (s *Source) Schema(context.Context) (relation.Schema, error) {
	return relation.Schema{Fleet: s.head.Fleet.String(), Tables: s.tables}, nil
}

// read makes one pass. It calls each for one state at a time, which it numbers for each group, and last for the unused groups. It leaves out archives.
func (s *Source) read(ctx context.Context, begin func(*backup.Head) error, each func(g *backup.Group, nth int, state *bufio.Reader) error) (*backup.Chain, error) {
	files := s.open()
	defer files.Close()
	defer context.AfterFunc(ctx, func() { files.Close() })()
	chain, err := backup.NewChain(files)
	if err == nil {
		err = begin(&chain.Head)
	}
	if err != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	var mu sync.Mutex
	copies, buffer := make(map[string]int), bufio.NewReaderSize(nil, 64<<10)
	_, err = backup.Restore(ctx, scheduler.NewScope(scheduler.System), chain, true, view.Selection{}, func(_ context.Context, g *backup.Group, state io.Reader) error {
		mu.Lock()
		defer mu.Unlock()
		if g.Kept || ctx.Err() != nil {
			return ctx.Err()
		}
		copies[g.Name]++
		buffer.Reset(state)
		return each(g, copies[g.Name], buffer)
	})
	return chain, cmp.Or(ctx.Err(), err)
}

// examine reads a group's snapshot in the first pass. Which of its locks commit is not known yet, so the columns must suit all outcomes.
func (s *Source) examine(g *backup.Group, snapshot *bufio.Reader, into *stored, found *survey) error {
	head, err := rsm.ReadStored(snapshot, g.Name)
	if err != nil {
		return err
	}
	work, gone := workOf(head), head.Gone
	before := head.Counts().Messages
	held, err := commit(head, len(work.locks), func(i int) {
		work.locks[i].messages, before = head.Counts().Messages-before, head.Counts().Messages
	})
	if err != nil {
		return err
	}
	observe := func(source string, kind relation.Kind, key, value []byte) error {
		found.table(g.Type, source, kind).observeRow(key, value)
		return nil
	}
	if into.versions, err = surveyRows(snapshot, head.HasRows, observe, held...); err != nil {
		return err
	}
	if states := found.table(g.Type, "", relation.States); states.mayHaveFields() {
		machine, err := readState(snapshot)
		if err != nil && !errors.Is(err, errTooLarge) {
			return err
		}
		if err == nil && !gone {
			states.observeState(machine, head.Whole)
		}
		versions, _ := head.Machines(machine) // a scan reports the error
		for _, committed := range versions[1:] {
			states.observeState(committed, true)
		}
	}
	if _, err := io.Copy(io.Discard, snapshot); err != nil { // only the end says that the state is intact
		return err
	}
	s.moment.add(g.Name, work)
	return nil
}

var errTooLarge = fmt.Errorf("its state has more than %d MiB, which is too much for one row", maxState>>20)

func readState(r io.Reader) ([]byte, error) {
	state, err := io.ReadAll(io.LimitReader(r, maxState+1))
	if len(state) > maxState {
		return nil, cmp.Or(err, errTooLarge)
	}
	return state, err
}
