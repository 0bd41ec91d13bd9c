package scan

import (
	"context"
	"encoding/binary"
	"fmt"
	"runtime"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
)

const (
	// maxCursors is how many requests a leader serves at a time. Others are repeated.
	maxCursors = 32
	// cursorIdle is how long a cursor outlasts the node that reads it.
	cursorIdle = time.Minute
	// A page ends after pageBytes or pageTime. It shares its connection with calls, so it is small.
	pageBytes, pageTime = 256 << 10, 100 * time.Millisecond
	// pageWait is how long a request waits for a page.
	pageWait = time.Second
)

// The scans of a node share so many microseconds of work in each second: while it is idle, and for calledFor after a call.
const (
	idleRate, calledRate = 2_000_000, 160_000
	calledFor            = 200 * time.Millisecond
	// longestWork is the most that one step counts, since the process may have been paused.
	longestWork = 50 * time.Millisecond
)

var errCursorLost = fmt.Errorf("the leader has restarted, or has lost contact with the scan: %w", engine.ErrStopped)

// A request asks for the next page of a cursor. With Groups, it opens the cursor first. With Keep or Close, it gets no page.
type request struct {
	Cursor      uint64
	Parts       []relation.Part
	Groups      []target
	Keep, Close bool
	AsOf        int64
	Question    *question
	Edit        *relation.Edit `msgpack:",omitempty"` // to compare
}

// A target is a group, and the positions of the parts that select it.
type target struct {
	Name, Type string
	ID         ident.GroupID
	Parts      []int
}

// A page describes the cells before it.
//
//	answer = cells page(msgpack) length-of-cells(4)
type page struct {
	Number int // from 1; 0 says that the next page is not ready yet
	Pieces []piece
	Last   bool
}

// A piece has rows of one group and part, or ends the group.
type piece struct {
	Group, Part, Rows, Bytes int
	End                      []byte // see rpc.ReadAnswer
}

func (p *page) appendTo(cells []byte) []byte {
	return binary.LittleEndian.AppendUint32(append(cells, rpc.EncodeRequest(0, p)[1:]...), uint32(len(cells)))
}

func decodePage(answer []byte, err error) (p page, cells []byte, _ error) {
	if err != nil {
		return p, nil, err
	}
	end := len(answer) - 4
	if end < 0 || int64(binary.LittleEndian.Uint32(answer[end:])) > int64(end) {
		return p, nil, rpc.ErrMalformedRequest
	}
	cells = answer[:binary.LittleEndian.Uint32(answer[end:])]
	err = rpc.DecodeBody(answer[len(cells):end], &p)
	return p, cells, err
}

// A cursor is a goroutine that reads the groups of a request. It works ahead of its reader by at most two pages.
type cursor struct {
	*Scanner
	ready   chan []byte    // has room for one page
	room    scheduler.Lock // is taken while ready has a page
	close   func()
	stopEnd func() bool // stops its expiry; guarded by Scanner.mu

	// These belong to the goroutine.
	parts              []relation.Part
	asOf               int64
	question           *question
	edit               *relation.Edit
	compared           int      // bytes of stored rows
	readers            []reader // for the parts
	page               page
	cells              []byte
	pageBegan, resumed int64 // monotonic times
}

func (s *Scanner) serveCursor(ctx context.Context, r *request) ([]byte, error) {
	c, err := s.findCursor(r)
	if err != nil || r.Keep || r.Close {
		return nil, err
	}
	waiting, cancel := s.Exec.WithTimeout(ctx, pageWait)
	defer cancel()
	answer, err := scheduler.Await(waiting, s.Exec, c.ready)
	if err != nil {
		return new(page).appendTo(nil), nil
	}
	c.room.Unlock()
	return answer, nil
}

// findCursor opens, renews or closes a cursor.
func (s *Scanner) findCursor(r *request) (*cursor, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id := r.Cursor
	c := s.cursors[id]
	switch {
	case s.Exec.Err() != nil:
		return nil, engine.ErrStopped
	case c != nil:
		c.stopEnd()
	case len(r.Groups) == 0:
		return nil, errCursorLost
	case len(s.cursors) >= maxCursors:
		return nil, fmt.Errorf("its leader serves %d scans already: %w", maxCursors, group.ErrOverloaded)
	default:
		ctx, cancel := scheduler.WithCancel(s.Exec.Context(), s.Exec)
		c = &cursor{Scanner: s, ready: make(chan []byte, 1), room: scheduler.NewLock(), close: cancel, parts: r.Parts, asOf: r.AsOf, question: r.Question, edit: r.Edit}
		s.Exec.Background(func(context.Context) { c.run(ctx, r.Groups) }) // else the node has stopped
		if s.cursors == nil {
			s.cursors = make(map[uint64]*cursor)
		}
		s.cursors[id] = c
	}
	if r.Close {
		c.close()
		delete(s.cursors, id)
	} else {
		c.stopEnd = s.Exec.AfterFunc(cursorIdle, func() { _, _ = s.findCursor(&request{Cursor: id, Close: true}) }) // it may be gone
	}
	return c, nil
}

// Cursors returns how many cursors are open on this node.
func (s *Scanner) Cursors() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.cursors)
}

// add ends a step of work, whose cells are in c.cells already. It lets other goroutines run, and waits for the pace and for the reader.
func (c *cursor) add(ctx context.Context, p piece, extra time.Duration) error {
	if p.Rows > 0 || p.End != nil {
		c.page.Pieces = append(c.page.Pieces, p)
	}
	now, rate := c.Exec.Monotonic(), int64(idleRate)
	if c.Calls.CalledWithin(calledFor) {
		rate = calledRate
	}
	work := min(time.Duration(now-c.resumed)+extra, longestWork)
	runtime.Gosched()
	err := c.pacer.Wait(ctx, c.Exec, int(work.Microseconds()), rate, time.Millisecond)
	if err == nil && (len(c.cells) >= pageBytes || len(c.page.Pieces) > 0 && now-c.pageBegan >= int64(pageTime)) {
		err = c.endPage(ctx, false)
	}
	if c.resumed = c.Exec.Monotonic(); err != nil {
		return err
	}
	return ctx.Err()
}

func (c *cursor) endPage(ctx context.Context, last bool) error {
	if err := c.room.Lock(ctx, c.Exec); err != nil {
		return err
	}
	c.page.Number, c.page.Last = c.page.Number+1, last
	c.ready <- c.page.appendTo(c.cells)
	c.page.Pieces, c.pageBegan = c.page.Pieces[:0], c.Exec.Monotonic()
	if last || len(c.cells) < pageBytes {
		c.cells = nil
	} else {
		c.cells = make([]byte, 0, pageBytes+2*stepBytes)
	}
	return nil
}
